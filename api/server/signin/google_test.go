package signin_test

import (
	"testing"

	"cryptoserve/api/server/signin"
	"cryptoserve/api/server/signin/signintest"
	"cryptoserve/engine/fault"
)

func TestGoogleDomainsRequireAManagedAccount(t *testing.T) {
	n, p := newOIDCNode(t, func(c *signin.ProviderConfig) {
		c.Preset, c.GroupsClaim, c.RoleMapping = signin.Google, "", nil
		c.AllowedDomains, c.DefaultRoles = []string{"corp.example"}, []string{"developer"}
	})

	for name, tc := range map[string]struct {
		claims map[string]any
		cause  fault.Cause
	}{
		"managed":  {map[string]any{"hd": "corp.example"}, ""},
		"foreign":  {map[string]any{"hd": "other.example"}, signin.CauseUnmanaged},
		"personal": {nil, signin.CauseUnmanaged},
	} {
		p.AddUser(signintest.User{
			Subject: name, Password: password, Email: name + "@corp.example", EmailVerified: true, Claims: tc.claims,
		})

		who, _, err := n.finish(t, "corp", n.attempt(t, "corp", name))
		if fault.CauseOf(err) != tc.cause || (err == nil) != (tc.cause == "") || who.Subject != name {
			t.Errorf("%s: got %+v, %v, want the identity and the cause %q", name, who, err, tc.cause)
		}
	}
}
