//go:build enterprise

package systemtest

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/server/signin/ldap/ldaptest"
	"cryptoserve/api/wire"
)

// TestLDAP follows directory users through login, removal and an outage, on a node that uses OpenLDAP.
func TestLDAP(t *testing.T) {
	slapd := ldaptest.Start(t)
	bob := slapd.AddUser("bob")
	slapd.Set(ldaptest.Admins, "member", "uid=alice,"+ldaptest.People, bob)
	dir := filepath.Join(t.TempDir(), "D")
	dev(t, dir).stop()
	raw, err := os.ReadFile(filepath.Join(dir, "config.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	// The long timeout keeps a slow host from looking like an outage.
	provider := slapd.ProviderYAML() + "    check_interval: 1s\n    timeout: 10s\n"
	d := serve(t, dir, signInSection.FindString(string(raw)), provider)
	const loginPath, me = "/api/v1/auth/login", "/api/v1/session"
	reports := func(code string) bool {
		s := requestOK[wire.State](d.as(""), http.MethodGet, "/health/state", nil)
		return slices.ContainsFunc(s.Reasons, func(r wire.Reason) bool { return r.Code == code })
	}
	unavailable := func() bool { return reports("directory-unavailable") }

	resp, text := browse(t, d, "").signIn(url.Values{"username": {"alice"}, "password": {ldaptest.Password}})
	if len(resp.Cookies()) != 1 {
		t.Fatalf("console login: %s %s", resp.Status, text)
	}
	alice := d.with(resp.Cookies()[0].Value)
	session := requestOK[wire.SessionResponse](d.as(""), http.MethodPost, loginPath,
		wire.LoginRequest{Username: "bob", Password: ldaptest.Password})
	if u := session.User; u.Name != "bob" || !slices.Equal(u.Roles, []string{"admin"}) {
		t.Errorf("logged in as %+v", u)
	}
	slapd.Hide("dn.children=" + ldaptest.People)
	waitFor(t, "the loss of all users", func() bool { return reports("directory-misconfigured") && unavailable() })
	slapd.Hide()
	waitFor(t, "the return of the users", func() bool { return !reports("directory-misconfigured") && !unavailable() })
	requestOK[wire.User](d.with(session.Token), http.MethodGet, "/api/v1/users/"+session.User.ID, nil)

	slapd.Set(bob, "pwdAccountLockedTime", "000001010000Z")
	waitFor(t, "the revocation of the disabled user's session", func() bool {
		status, _, _ := d.with(session.Token).do(http.MethodGet, me, nil)
		return status == http.StatusUnauthorized
	})
	if u := requestOK[wire.User](alice, http.MethodGet, "/api/v1/users/"+session.User.ID, nil); !u.Departed || u.Status != "active" {
		t.Errorf("the disabled user is %+v", u)
	}

	slapd.Stop()
	waitFor(t, "the finding", unavailable)
	d.as("").requireProblem(http.StatusServiceUnavailable, "unavailable", http.MethodPost, loginPath,
		wire.LoginRequest{Username: "carol", Password: ldaptest.Password})
	local := wire.CreateUserRequest{Name: "dave", Roles: []string{"viewer"}, Password: "a local password"}
	postCreated[wire.User](alice, "/api/v1/users", local)
	requestOK[wire.SessionResponse](d.as(""), http.MethodPost, loginPath,
		wire.LoginRequest{Username: local.Name, Password: local.Password})
	slapd.Resume()
	waitFor(t, "the end of the finding", func() bool { return !unavailable() })
	d.stop()
	if log := d.stderr.String(); strings.Contains(log, ldaptest.Password) || strings.Contains(log, ldaptest.ServicePassword) {
		t.Error("the node logged a password")
	}
}

// TestLDAPPreview checks a directory's settings against OpenLDAP before they are applied.
func TestLDAPPreview(t *testing.T) {
	slapd := ldaptest.Start(t)
	ca, err := os.ReadFile(slapd.CAFile)
	if err != nil {
		t.Fatal(err)
	}
	owner := dev(t, filepath.Join(t.TempDir(), "D")).as("owner.token")
	for _, c := range []struct{ password, group, want string }{
		{ldaptest.ServicePassword, ldaptest.Admins, "is valid"},
		{"mistyped", ldaptest.Admins, "Invalid Credentials"},
		{ldaptest.ServicePassword, "cn=absent," + ldaptest.Base, "does not exist"},
	} {
		change := requestOK[wire.ClusterSettingsChange](owner, http.MethodPatch, clusterSettingsPath,
			wire.ChangeClusterSettingsRequest{DryRun: true, Set: map[string]any{"sign_in.providers": []any{map[string]any{
				"name": "corp", "preset": "ldap", "tenant": "default", "urls": []string{slapd.URL}, "ca": string(ca),
				"bind_dn": ldaptest.Service, "bind_password": c.password, "base_dn": ldaptest.Base,
				"role_mapping": map[string]any{c.group: []string{"admin"}},
			}}}})
		if got := change.Summary() + strings.Join(change.FailedChecks(), " "); !strings.Contains(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

var signInSection = regexp.MustCompile(`(?m)^sign_in:.*\n(?: .*\n)*`)
