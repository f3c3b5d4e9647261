package signin_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/server/signin"
	"cryptoserve/api/server/signin/signintest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/sensitive"
)

// githubUser returns a GitHub account with every field that sign-in uses.
func githubUser() signintest.GitHubUser {
	return signintest.GitHubUser{
		ID: 583231, Login: "octo", Password: password, Name: "Octo Cat",
		Emails: []signintest.GitHubEmail{
			{Email: "octo@private.example", Verified: true},
			{Email: "octo@corp.example", Primary: true, Verified: true},
		},
		Organisations: []string{"Acme", "Other"},
	}
}

func githubNode(t *testing.T, u signintest.GitHubUser, edit func(*signin.ProviderConfig)) (*node, *signintest.GitHub) {
	t.Helper()
	g := signintest.NewGitHub(t)
	g.AddUser(u)
	c := signin.ProviderConfig{
		Name: "hub", Preset: signin.GitHub, ClientID: g.ClientID, ClientSecret: sensitive.Copy([]byte(g.ClientSecret)), Tenant: "acme",
		RootCAs: g.CA, GitHubEndpoints: signin.GitHubEndpoints{
			Authorize: g.URL + "/login/oauth/authorize", Token: g.URL + "/login/oauth/access_token", API: g.API,
		},
	}
	if edit != nil {
		edit(&c)
	}
	n := newNode(t, c)
	g.AllowRedirect(n.callback("hub"))
	return n, g
}

// TestGitHubSignIn runs the full flow through a browser with cookies.
func TestGitHubSignIn(t *testing.T) {
	n, g := githubNode(t, githubUser(), func(c *signin.ProviderConfig) {
		c.GitHubOrganizations = []string{"ACME"}
		c.RoleMapping = map[string][]string{"Acme": {"admin"}}
		c.AllowedDomains = []string{"corp.example"}
	})
	got, cause := n.signIn(t, "/login/hub?redirect=/console&invitation=inv-2", "octo")
	want := callbackResult{
		Who: signin.Identity{
			Provider: "hub", Tenant: "acme", Issuer: g.URL, Subject: "583231", Email: "octo@corp.example", EmailVerified: true,
			Name: "Octo Cat", Groups: []string{"acme", "other"}, Roles: []string{"admin"}, Invitation: "inv-2",
		},
		Redirect: "/console",
	}
	if cause != "" || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v (refused because of %q)\nwant %+v", got, cause, want)
	}
	if g.Exchanges() != 1 {
		t.Errorf("%d codes were traded", g.Exchanges())
	}
}

func TestGitHubAdmission(t *testing.T) {
	domain := func(c *signin.ProviderConfig) { c.AllowedDomains = []string{"corp.example"} }
	acme := func(c *signin.ProviderConfig) { c.GitHubOrganizations = []string{"acme"} }
	tests := []struct {
		name   string
		user   func(*signintest.GitHubUser)
		config func(*signin.ProviderConfig)
		cause  fault.Cause
		email  string
	}{
		{"without demands", func(*signintest.GitHubUser) {}, nil, "", "octo@corp.example"},
		{"primary not verified", func(u *signintest.GitHubUser) { u.Emails[1].Verified = false }, domain, signin.CauseEmail, ""},
		{"primary not verified, no demand", func(u *signintest.GitHubUser) { u.Emails[1].Verified = false }, nil, "", ""},
		{"allowed domain not the primary", func(u *signintest.GitHubUser) {
			u.Emails[0].Primary, u.Emails[1].Primary = true, false
		}, domain, signin.CauseDomain, ""},
		{"no address", func(u *signintest.GitHubUser) { u.Emails = nil }, domain, signin.CauseEmail, ""},
		{"member in other letters", func(u *signintest.GitHubUser) { u.Organisations = []string{"aCME"} }, acme, "", "octo@corp.example"},
		{"no member", func(u *signintest.GitHubUser) { u.Organisations = []string{"acme-fans"} }, acme, signin.CauseOrganization, ""},
		{"no organisation", func(u *signintest.GitHubUser) { u.Organisations = nil }, acme, signin.CauseOrganization, ""},
		{"no id", func(u *signintest.GitHubUser) { u.ID = 0 }, nil, signin.CauseClaims, ""},
		{"member on the second page", func(u *signintest.GitHubUser) {
			u.Organisations = nil
			for i := range 150 {
				u.Organisations = append(u.Organisations, fmt.Sprintf("org-%d", i))
			}
			u.Organisations = append(u.Organisations, "acme")
		}, acme, "", "octo@corp.example"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			u := githubUser()
			tt.user(&u)
			n, _ := githubNode(t, u, tt.config)
			a := n.attempt(t, "hub", "octo")
			who, _, err := n.finish(t, "hub", a)
			if tt.cause != "" {
				wantDenied(t, who, err, tt.cause, a)
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if who.Email != tt.email || who.EmailVerified != (tt.email != "") {
				t.Errorf("the address is %q (verified %v), want %q", who.Email, who.EmailVerified, tt.email)
			}
		})
	}
}

// TestGitHubScopes checks that organizations are requested only when the configuration uses them.
func TestGitHubScopes(t *testing.T) {
	n, _ := githubNode(t, githubUser(), nil)
	who, _, err := n.finish(t, "hub", n.attempt(t, "hub", "octo"))
	if err != nil {
		t.Fatal(err)
	}
	if len(who.Groups) != 0 {
		t.Errorf("the groups %v were asked for without need", who.Groups)
	}
}

// TestGitHubNameFallsBack checks that the login is used when the account has no name.
func TestGitHubNameFallsBack(t *testing.T) {
	u := githubUser()
	u.Name = ""
	n, _ := githubNode(t, u, nil)
	who, _, err := n.finish(t, "hub", n.attempt(t, "hub", "octo"))
	if err != nil || who.Name != "octo" {
		t.Fatalf("the name is %q, %v", who.Name, err)
	}
}

func TestGitHubAttacks(t *testing.T) {
	n, g := githubNode(t, githubUser(), nil)
	t.Run("code replayed", func(t *testing.T) {
		a := n.attempt(t, "hub", "octo")
		if _, _, err := n.finish(t, "hub", a); err != nil {
			t.Fatal(err)
		}
		who, _, err := n.finish(t, "hub", a)
		wantDenied(t, who, err, signin.CauseReplay, a)
		// Replay the code in another sign-in. GitHub has already redeemed it, and it is bound to a different PKCE
		// verifier.
		b := n.attempt(t, "hub", "octo")
		b.query.Set("code", a.query.Get("code"))
		who, _, err = n.finish(t, "hub", b)
		wantDenied(t, who, err, signin.CauseCode, b)
	})
	t.Run("code of another sign-in", func(t *testing.T) {
		a, b := n.attempt(t, "hub", "octo"), n.attempt(t, "hub", "octo")
		b.query.Set("code", a.query.Get("code"))
		who, _, err := n.finish(t, "hub", b)
		wantDenied(t, who, err, signin.CauseCode, b)
	})
	t.Run("wrong client secret", func(t *testing.T) {
		n, _ := githubNode(t, githubUser(), func(c *signin.ProviderConfig) { c.ClientSecret = sensitive.Copy([]byte("wrong")) })
		a := n.attempt(t, "hub", "octo")
		who, _, err := n.finish(t, "hub", a)
		wantDenied(t, who, err, signin.CauseClient, a)
	})
	for issuer, cause := range map[string]fault.Cause{
		g.URL: "", g.URL + "/login/oauth": "", "https://github.com": signin.CauseIssuer, "https://evil.example": signin.CauseIssuer,
	} {
		t.Run("issuer "+string(cause), func(t *testing.T) {
			a := n.attempt(t, "hub", "octo")
			a.query.Set("iss", issuer)
			who, _, err := n.finish(t, "hub", a)
			if cause != "" {
				wantDenied(t, who, err, cause, a)
			} else if err != nil {
				t.Fatal(err)
			}
		})
	}
}

// TestGitHubDefaults checks that the preset defaults to github.com.
func TestGitHubDefaults(t *testing.T) {
	n := newNode(t, signin.ProviderConfig{
		Name: "hub", Preset: signin.GitHub, ClientID: "id", ClientSecret: sensitive.Copy([]byte("s")), Tenant: "acme",
	})
	target, _, err := n.Begin(t.Context(), "hub", signin.BeginOptions{})
	if err != nil {
		t.Fatal(err)
	}
	const want = "https://github.com/login/oauth/authorize?"
	if len(target) < len(want) || target[:len(want)] != want {
		t.Error("the browser does not go to github.com")
	}
	if got := n.Providers(); !slices.Equal(got, []signin.Info{{Name: "hub", Preset: signin.GitHub, DisplayName: "GitHub"}}) {
		t.Errorf("the list is %+v", got)
	}
}

// TestGitHubEnterprise checks that the issuer selects a GitHub Enterprise server instead of github.com.
func TestGitHubEnterprise(t *testing.T) {
	for issuer, want := range map[string]string{
		"":                          "https://github.com/login/oauth/authorize?",
		"https://ghe.corp.example":  "https://ghe.corp.example/login/oauth/authorize?",
		"https://ghe.corp.example/": "https://ghe.corp.example/login/oauth/authorize?",
		"https://octo.ghe.com":      "https://octo.ghe.com/login/oauth/authorize?",
	} {
		n := newNode(t, signin.ProviderConfig{
			Name: "github", Preset: signin.GitHub, Issuer: issuer, ClientID: "id", ClientSecret: sensitive.Copy([]byte("secret")), Tenant: "acme",
		})
		if target, _, err := n.Begin(t.Context(), "github", signin.BeginOptions{}); err != nil || !strings.HasPrefix(target, want) {
			t.Errorf("%q sends people to %s, %v", issuer, target, err)
		}
	}
}
