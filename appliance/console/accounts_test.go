package console

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func TestDeletingAProvidersUserIsForcedOnlyOnRequest(t *testing.T) {
	for _, force := range []bool{false, true} {
		var sent []bool
		s := newProcedureSite(t)
		s.responses["id"] = wire.User{ID: "id", Name: "alice", Issuer: "ldap:corp"}
		s.console = visitWith(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodDelete {
				var body wire.DeleteUserRequest
				_ = json.NewDecoder(r.Body).Decode(&body) // an unforced request has none
				sent = append(sent, body.Force)
			}
			s.serveAPI(w, r)
		}, "/", rbac.All()...).console

		const address = "/console/do/delete-user/id"
		form := s.plan(s.open(address, nil, `name="force"`))
		form.Set("confirm", "alice")
		if force {
			form.Set("force", "on")
		}

		s.open(address, form, "")
		if len(sent) != 1 || sent[0] != force {
			t.Errorf("with force=%t, the requests have %v", force, sent)
		}
	}
}

func TestInitialPasswordLeadsToThePasswordPage(t *testing.T) {
	const alert = "Someone else has seen your password"
	openAccount := func(initial bool, passkeyNeeded, want string) string {
		s := newProcedureSite(t) // a console caches the session
		session := s.responses["session"].(*wire.WhoAmIResponse)
		session.User.InitialPassword = initial
		session.PasskeyNeeded = passkeyNeeded
		return s.open("/console/account", nil, want)
	}

	if strings.Contains(openAccount(false, "", "Account"), alert) {
		t.Error("a chosen password raises the alert")
	}
	openAccount(true, "", alert)
	openAccount(true, "add", `autocomplete="new-password"`)
}
