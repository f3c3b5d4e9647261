package server_test

import (
	"net/http"
	"strings"
	"testing"
)

const (
	opaqueTokensPath = applicationPath + "/opaque-tokens"
	issueOpaqueToken = "POST " + opaqueTokensPath + ` {"name":"db","ttl_seconds":60,"lifetime_seconds":120}`
	revokeOpaque     = "POST " + opaqueTokensPath + `/revoke {"token_id":"<.id>"}`
)

var opaqueTokenOperations = map[string]operation{
	"listOpaqueTokens": {setup: []string{issueOpaqueToken}, request: "GET " + opaqueTokensPath},
	"issueOpaqueToken": {
		request: issueOpaqueToken, extraFields: `"approle":true,"short":true`, random: []string{"token", "secret_id"},
		then: []string{"POST " + opaqueTokensPath + ` {"approle":true}`},
	},
	"revokeOpaqueToken": {setup: []string{issueOpaqueToken}, request: revokeOpaque, then: []string{"GET " + opaqueTokensPath}},
}

// An opaque token works on the native API, and each revocation also invalidates the cached authorization.
func TestOpaqueTokenRevocation(t *testing.T) {
	t.Parallel()
	const incident = `POST /api/v1/incidents/application {"application":"<app>"`
	for name, revoke := range map[string][]string{
		"by ID":         {revokeOpaque},
		"by possession": {`POST /api/v1/auth/revoke {"token":"<.token>"}`},
		"all tokens":    {"POST " + applicationPath + "/tokens/revoke"},
		"incident":      {incident + "}", incident + `,"plan":"<.plan>"}`},
	} {
		f := newFixture(t)
		f.mustRun("POST " + opaqueTokensPath + " {}")
		token, id := f.vars[".token"], f.vars[".id"]
		if status, _ := f.encryptAs(token); status != http.StatusOK {
			t.Fatalf("%s: status %d before the revocation", name, status)
		}
		if plan := f.run(incident + "}"); !strings.Contains(string(plan.body), id) {
			t.Errorf("the incident plan does not list the token: %s", plan.body)
		}
		f.vars[".id"] = id
		f.mustRun(revoke...)
		if status, _ := f.encryptAs(token); status != http.StatusUnauthorized {
			t.Errorf("%s: status %d after the revocation", name, status)
		}
	}
}

func TestShortToken(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustRun("POST " + opaqueTokensPath + ` {"short":true}`)
	token := f.vars[".token"]
	if status, _ := f.encryptAs(token); status != http.StatusOK || len(token) != 30 {
		t.Fatalf("got status %d with %d characters, want 200 with 30", status, len(token))
	}

	f.mustRun(`POST /api/v1/auth/revoke {"token":"<.token>"}`)
	if status, _ := f.encryptAs(token); status != http.StatusUnauthorized {
		t.Errorf("got status %d after the revocation, want 401", status)
	}

	if a := f.run("POST " + opaqueTokensPath + ` {"short":true,"approle":true}`); a.StatusCode != http.StatusBadRequest {
		t.Errorf("got %s for a short secret ID, want 400", a.Status)
	}
}

func TestOpaqueTokenBadLifetimes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, body := range []string{`{"approle":true,"ttl_seconds":1}`, `{"ttl_seconds":2,"lifetime_seconds":1}`} {
		a := f.run("POST " + opaqueTokensPath + " " + body)
		if a.StatusCode != http.StatusBadRequest || !strings.Contains(string(a.body), "ttl_seconds") {
			t.Errorf("%s: got %s: %s, want 400 naming ttl_seconds", body, a.Status, a.body)
		}
	}
}
