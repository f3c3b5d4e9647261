package signin_test

import (
	"fmt"
	"strings"
	"testing"

	"cryptoserve/api/server/signin"
	"cryptoserve/api/server/signin/signintest"
	"cryptoserve/engine/sensitive"
)

func TestProbe(t *testing.T) {
	g := signintest.NewGitHub(t)
	_, openID := newOIDCProvider(t)
	gitHub := signin.ProviderConfig{
		Name: "github", Preset: signin.GitHub, Issuer: g.URL, Tenant: "default", RootCAs: g.CA,
		ClientID: g.ClientID, ClientSecret: sensitive.New([]byte(g.ClientSecret)),
	}
	mistyped, untrusted := gitHub, openID
	mistyped.ClientSecret, untrusted.RootCAs = sensitive.New([]byte("mistyped")), nil
	for want, provider := range map[string]signin.ProviderConfig{
		"true <nil>": gitHub, "rejects the client": mistyped, "certificate": untrusted,
		"false <nil>": openID, // it checks the code before the secret
	} {
		s, err := signin.New(signin.Config{
			Key: sensitive.New(make([]byte, signin.KeyBytes)), Providers: []signin.ProviderConfig{provider},
			Callback: func(string) string { return "https://localhost/callback" },
		})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(s.Probe(t.Context(), provider.Name)); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
