//go:build !race

package systemtest

import (
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// TestConsoleEdits checks that a form changes what its user has changed, and nothing else.
func TestConsoleEdits(t *testing.T) {
	testenv.Slow(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed")
	owner, b := d.as("owner.token"), browse(t, d, d.file("owner.token"))
	accepted := func(path string, changes ...string) string {
		t.Helper()
		text, rejection := b.submit("/console/do/"+path, changes...)
		if rejection != "" {
			t.Fatalf("%s: got rejection %q, want success", path, rejection)
		}
		return text
	}

	accepted("create-context/", "name", "cards", "after", "1000000")
	accepted("create-service-user/", "name", "deploy", "roles", "admin")
	users := requestOK[wire.UsersResponse](owner, http.MethodGet, "/api/v1/users", nil).Users
	deploy := users[slices.IndexFunc(users, func(u wire.User) bool { return u.Name == "deploy" })]

	// A form that was opened before another edit is rejected.
	for path, edit := range map[string][]string{
		"change-context/cards":    {"description", "edited"},
		"change-settings/":        {"wait", "90", "subject", "1000", "subject-burst", "1000"},
		"user-roles/" + deploy.ID: {"roles", "viewer"},
	} {
		outdated := b.plan("/console/do/" + path)
		accepted(path, edit...)
		if _, text := b.open("/console/do/"+path, outdated); !strings.Contains(text, "changed after you opened") {
			t.Errorf("%s: an outdated form is not rejected: %s", path, text)
		}
	}

	// A form clears a protection.
	accepted("change-context/cards", "after", "0")
	if c := requestOK[wire.ContextDetail](owner, http.MethodGet, "/api/v1/contexts/cards", nil); c.RotateAfter != 0 || c.Description != "edited" {
		t.Errorf("got %+v, want the edited context without a usage limit", c.Context)
	}
	accepted("change-settings/", "subject", "0", "subject-burst", "0")
	if s := requestOK[wire.Settings](owner, http.MethodGet, "/api/v1/settings", nil); s.SubjectRate.PerSecond != 0 || s.DestroyWaitDays != 90 {
		t.Errorf("got %+v, want a wait of 90 days and no rate limit", s)
	}

	// Only a repeated grant extends to named keys.
	app := regexp.MustCompile(`app_till_[0-9a-f]{16}`).FindString(accepted("create-application/", "name", "till", "keyless", "yes"))
	requestOK[wire.Application](owner, http.MethodPut, "/api/v1/applications/"+app, wire.ChangeApplicationRequest{
		Grants: []wire.Grant{{Context: "cards", Encrypt: true, Decrypt: true, NamedKeys: "none"}},
	})
	for _, wantExtended := range []bool{false, true} {
		text := accepted("grant/"+app, "context", "cards", "may", "encrypt")
		stored := requestOK[wire.Application](owner, http.MethodGet, "/api/v1/applications/"+app, nil).Grants[0]

		extended := stored.NamedKeys != "none"
		reported := strings.Contains(text, "now allows encrypt")
		if extended != wantExtended || reported != wantExtended {
			t.Errorf("got the coverage %q and the report %t, want an extension to be %t", stored.NamedKeys, reported, wantExtended)
		}
	}
}
