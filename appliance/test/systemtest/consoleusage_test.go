//go:build !race

package systemtest

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

func TestConsoleShowsUsageToViewersAndDevelopers(t *testing.T) {
	testenv.Slow(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"))
	owner := d.as("owner.token")
	tokens := map[string]string{"owner": d.file("owner.token")}
	for _, role := range []string{"viewer", "developer"} {
		invitation := postCreated[wire.InvitationResponse](owner, "/api/v1/invitations", wire.CreateInvitationRequest{Roles: []string{role}})
		tokens[role] = acceptInvitation(t, d, invitation.Code, role)
	}
	for _, creator := range []string{"owner", "developer"} {
		request := wire.CreateApplicationRequest{Name: "made-by-" + creator}
		app := postCreated[wire.IssuedApplication](d.with(tokens[creator]), "/api/v1/applications", request)

		// The application has no grant, so this counts as a rejected request.
		d.with(app.AccessToken).do(http.MethodPost, "/api/v1/crypto/encrypt", wire.EncryptRequest{Plaintext: []byte("x"), Context: "general"})
	}

	export := "/console/usage/" + time.Now().UTC().Format("2006-01") + ".csv"
	for role, seesAll := range map[string]bool{"viewer": true, "developer": false} {
		b := browse(t, d, tokens[role])
		for _, path := range []string{"/console/usage", export} {
			_, text := b.open(path, nil)
			if !strings.Contains(text, "made-by-developer") || strings.Contains(text, "made-by-owner") != seesAll {
				t.Errorf("%s: %s must show the developer's application, and the owner's only to a viewer:\n%s", role, path, text)
			}
		}

		if _, text := b.open("/console/", nil); !strings.Contains(text, `href="/console/usage"`) {
			t.Errorf("%s: the navigation lacks the usage page", role)
		}
		if resp, _ := b.open("/console/audit", nil); resp.StatusCode != http.StatusForbidden {
			t.Errorf("%s: the audit log returns %s, want 403", role, resp.Status)
		}
	}
}
