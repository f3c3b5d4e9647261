//go:build !race

package systemtest

import (
	"strings"

	"cryptoserve/api/wire"
)

// repeatForms submits forms, and repeats each on the same node and on another, whose process has never seen it.
func (b *browser) repeatForms(owner *caller, other *browser) {
	app := postCreated[wire.IssuedApplication](owner, "/api/v1/applications", wire.CreateApplicationRequest{Name: "till"}).Application.ID
	approver := postCreated[wire.InvitationResponse](owner, "/api/v1/invitations", wire.CreateInvitationRequest{Roles: []string{"admin"}})
	acceptInvitation(b.t, b.d, approver.Code, "vera")
	if _, rejection := b.submit("/console/do/change-settings/", "approvers-settings.change", "1"); rejection != "" {
		b.t.Fatal(rejection)
	}

	for _, c := range []struct {
		operation     string
		changes       []string
		first, repeat string
	}{
		{"issue-opaque-token/" + app, nil, "cs_", "already done"},
		{"invite-user/", []string{"roles", "viewer"}, "invitation#code=", "already done"},
		{"rotate-tokens/" + app, []string{"confirm", "till"}, "eyJ", "already done"},
		{"change-settings/", []string{"wait", "8"}, "Approval required", "already requested"},
	} {
		path := "/console/do/" + c.operation
		form := b.fill(path, c.changes...)
		if _, text := b.open(path, form); !strings.Contains(text, c.first) {
			b.t.Fatalf("%s: want %q: %s", path, c.first, text)
		}

		for _, again := range []*browser{b, other} {
			if _, text := again.open(path, form); !strings.Contains(text, c.repeat) || strings.Contains(text, c.first) {
				b.t.Errorf("%s, repeated on %s: want %q without %q: %s", path, again.d.url, c.repeat, c.first, text)
			}
		}
	}
}

// repeatAfterRestart submits a form, restarts the node with its arguments, and repeats the form.
func (b *browser) repeatAfterRestart(args []string) {
	const path, secret = "/console/do/invite-user/", "invitation#code="
	form := b.fill(path, "roles", "viewer")
	if _, text := b.open(path, form); !strings.Contains(text, secret) {
		b.t.Fatalf("want an invitation: %s", text)
	}

	b.d.stop()
	restarted := browse(b.t, start(b.t, b.d.dir, args...), b.token)

	waitFor(b.t, "the report of a repeat", func() bool { // the form fails until there is a leader
		_, text := restarted.open(path, form)
		if strings.Contains(text, secret) {
			b.t.Fatal("the repeat created another invitation")
		}
		return strings.Contains(text, "already done")
	})
}
