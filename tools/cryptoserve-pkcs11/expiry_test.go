package main

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// checkLogins checks which tokens of a real node can log in, and that exactly those with an expiry cause a warning.
func checkLogins(t *testing.T, dir string, n *node) {
	s := &site{t: t, dir: dir}
	k := s.open()
	owner := must(client.New(client.Config{
		Server: n.url, CA: []byte(n.file("ca.pem")), Token: client.StaticToken(n.file("owner.token")),
	}))
	app := must(owner.VerifyToken(t.Context(), n.file("vault.token"))).AppID

	for _, request := range []wire.IssueOpaqueTokenRequest{{}, {TTLSeconds: 3600}, {LifetimeSeconds: 90 * 24 * 3600}} {
		issued := must(owner.IssueOpaqueToken(t.Context(), app, request))
		s.write("log", "")
		noError(t, k.Login(k.session, pkcs11.CKU_USER, issued.Token))
		noError(t, k.Logout(k.session))

		log := string(must(os.ReadFile(s.path("log"))))
		if request != (wire.IssueOpaqueTokenRequest{}) {
			s.wantLog("C_Login: warning: the PIN is a token that expires at " + issued.ExpiresAt)
		} else if log != "" {
			t.Errorf("want no warning about a token without an expiry, got %s", log)
		}
		if strings.Contains(log, issued.Token) {
			t.Error("the log contains the token")
		}
	}

	wantCode(t, k.Login(k.session, pkcs11.CKU_USER, "\xff"), pkcs11.CKR_PIN_INCORRECT)
}

func TestLoginProbesUnlistedContext(t *testing.T) {
	s := newSite(t, releaseLibrary, "")
	s.write("config.yaml", strings.Replace(string(must(os.ReadFile(s.path("config.yaml")))), "general", "other", 1))
	k := s.login()
	noError(t, k.Logout(k.session))

	s.intercept(func(r *http.Request) int {
		if r.Method == http.MethodGet {
			return http.StatusForbidden
		}
		return 0
	})
	wantCode(t, k.Login(k.session, pkcs11.CKU_USER, testPIN), pkcs11.CKR_PIN_INCORRECT)
}
