package console

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/credentials"
	"cryptoserve/api/wire"
)

func TestCurlExampleNeedsAGrantThatItsTokenCovers(t *testing.T) {
	for want, grants := range map[bool][]wire.Grant{false: nil, true: {{Context: "cards", Encrypt: true, Decrypt: true}}} {
		issued := &wire.IssuedApplication{}
		issued.AccessToken, issued.Application.Grants = "token", grants
		sections := exampleSections(issued, &credentials.App{})
		if got := slices.ContainsFunc(sections, func(s section) bool { return s.Title == "Encrypt and decrypt with curl" }); got != want {
			t.Errorf("grants %v: curl example shown = %t, want %t", grants, got, want)
		}
	}
}

func TestSecretCommandsKeepTheTokenOutOfArguments(t *testing.T) {
	for _, s := range secretCommands("node", &wire.SecretStore{}, &wire.SecretMetadata{Store: "secret", Path: "db"}) {
		arguments, input, _ := strings.Cut(s.Code.Text, "<<EOF\n")
		if strings.Contains(arguments, "$VAULT_TOKEN") || !strings.Contains(input, "$VAULT_TOKEN") {
			t.Errorf("%s: want the token only in a here-document: %s", s.Title, s.Code.Text)
		}
	}
}

func TestRejectedInvitationShowsTheNextStep(t *testing.T) {
	for status, want := range map[int]bool{http.StatusUnauthorized: true, http.StatusBadRequest: false} {
		v := visitWith(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(status)
			_, _ = io.WriteString(w, `{"code":"rejected","detail":"rejected"}`)
		}, "/console/invitation")
		out := httptest.NewRecorder()
		v.w, v.user = out, nil
		if _, err := acceptInvitation(v); err != nil {
			t.Fatal(err)
		}
		body := out.Body.String()
		if strings.Contains(body, "ask for a new one") != want || !strings.Contains(body, "paste the link") {
			t.Errorf("status %d: %s", status, body)
		}
	}
}

func TestBackupReportListsHSMsOnlyIfKnown(t *testing.T) {
	for tokens, want := range map[string]bool{"": false, "3 of 3": true} {
		p := &page{Sections: backupReportSections(&wire.BackupReport{Tokens: tokens})}
		if got := strings.Contains(renderedHTML(visitWith(t, http.NotFound, "/console/backups"), p), "HSMs that can decrypt"); got != want {
			t.Errorf("tokens %q: HSMs listed = %t, want %t", tokens, got, want)
		}
	}
}
