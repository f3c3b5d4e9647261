package console

import (
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

func TestUserPageOffersOnlyOperationsThatApply(t *testing.T) {
	t.Parallel()
	for want, u := range map[string]wire.User{
		"user-roles disable-user reset-password end-user-sessions":  {Status: "active", HasPassword: true},
		"user-roles disable-user remove-passkeys end-user-sessions": {Status: "active", Issuer: "corp", Passkeys: 1},
		"issue-credential user-roles disable-user":                  {Status: "active", Service: true},
		"user-roles enable-user":                                    {Status: "disabled", Service: true},
	} {
		want += " contain-person delete-user"
		if got := strings.Join(userActions(&u), " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestIssuerFormOpensWithItsSourceOfKeys(t *testing.T) {
	s := newProcedureSite(t)
	s.responses["issuers"] = wire.IssuersResponse{Issuers: []wire.Issuer{{Name: "ci", Discovery: true}}}

	form := s.open("/console/do/set-issuer-keys/ci", nil, "Replace keys")
	s.find(form, `name="discovery"[^>]* (checked)`)
}
