package vault_test

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cryptoserve/api/server"
	"cryptoserve/api/server/bootstrap"
	"cryptoserve/api/wire"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/users"
)

const hello = `{"plaintext":"aGVsbG8="}`

// newTransitFixture returns a fixture whose application may manage and use the keys whose names start with "app".
func newTransitFixture(tb testing.TB, edit ...func(*server.Config)) *fixture {
	tb.Helper()
	f := newFixture(tb, edit...)
	f.loginWithPrefix("manager", entity.PrefixGrant{Prefix: "app", Encrypt: true, Decrypt: true, Manage: true, MaxKeys: 100})
	return f
}

func (f *fixture) loginWithPrefix(name string, grant entity.PrefixGrant) {
	f.tb.Helper()
	app, err := f.Engine.Applications.CreateApplication(f.tb.Context(), f.Call(),
		applications.ApplicationSpec{Name: name, PrefixGrants: []entity.PrefixGrant{grant}})
	f.Check(err)
	f.token, _, err = f.issuer.IssueAccess(f.tb.Context(), app)
	f.Check(err)
}

func asBearer(q *http.Request) {
	q.Header.Set("Authorization", "Bearer "+q.Header.Get("X-Vault-Token"))
	q.Header.Del("X-Vault-Token")
}

func TestRouting(t *testing.T) {
	f := newTransitFixture(t)
	f.do("LIST", "transit/keys", "").want(404, `{"errors":[]}`)
	f.do("PUT", "transit/keys/app", "null").want(200).is("lease_duration", "0").is("renewable", "false").text("request_id")
	f.do("POST", "/transit//encrypt/app/", hello, withHeader("Content-Type", "text/plain")).want(200)
	f.do("POST", "team/keys/encrypt/app", hello, asBearer).want(200)
	f.do("LIST", "transit/keys/", "").want(200).is("data.keys", "[app]")
	f.do("GET", "transit/keys?list=true", "").want(200).is("data.keys", "[app]")
	f.do("GET", "transit/keys/app2", "").want(404, `{"errors":[]}`)
	f.do("GET", "transit/encrypt/app", "").want(405, "unsupported operation")
	f.do("POST", "transit2/encrypt/app", hello).want(403, "permission denied")
	f.do("POST", "{transit}/encrypt/app", hello).want(403, "permission denied")
	f.do("GET", "", "").want(404, "unsupported path")
}

// TestNativeRoutesUnderV1 checks that upstream CryptoServe clients, which omit /api, work with or without the adapter.
func TestNativeRoutesUnderV1(t *testing.T) {
	for _, enabled := range []bool{true, false} {
		f := newFixture(t, func(c *server.Config) {
			if c.Vault.TransitMounts = []string{"crypto", "keys"}; !enabled {
				c.Vault = nil
			}
		})
		_, err := f.Engine.Contexts.CreateContext(t.Context(), f.Call(), contexts.DefaultContexts()[0])
		f.Check(err)
		name := contexts.DefaultContexts()[0].Name
		f.login("native", entity.Grant{Context: name, Encrypt: true})
		f.do("POST", "crypto/encrypt", `{"plaintext":"","context":"`+name+`"}`, asBearer).want(200).text("key_id")
		if enabled {
			f.do("POST", "crypto/encrypt/"+name, hello).want(200, "vault:v1:")
			f.do("POST", "crypto/encrypt/"+name, hello, asBearer).want(200, "vault:v1:")
			f.do("LIST", "keys/keys", "", asBearer).want(200, name) // the native API has GET for this path
			f.do("PATCH", "crypto/encrypt", "", asBearer).want(405)
			continue
		}
		f.do("POST", "transit/encrypt/a", hello).want(503, `{"errors":["`, "vault.enabled")
		f.do("GET", "transit/keys/a", "").want(400, "vault.enabled")
		f.do("POST", "transit/encrypt/a", hello, asBearer).want(404).is("detail", "there is no such route")
	}
}

func TestRejectedRequestsAreAudited(t *testing.T) {
	f := newTransitFixture(t)
	const path = "transit/encrypt/app"
	for _, tt := range []struct {
		path, body, header, value string
		status                    int
		message                   string
	}{
		{path, hello, "X-Vault-Token", "wrong", 403, "permission denied: invalid token"},
		{path, hello, "X-Vault-Token", "", 403, "permission denied: invalid token"},
		{path, hello, "X-Vault-Namespace", "other", 403, "X-Vault-Namespace"},
		{path, hello, "X-Vault-Wrap-TTL", "60s", 400, "X-Vault-Wrap-TTL is not supported"},
		{path, hello, "Content-Encoding", "gzip", 415, "content encoding"},
		{path, `{"plaintext":`, "A", "", 400, "valid JSON"},
		{path, `{}`, "A", "", 400, "plaintext is required"},
		{path, `{"plaintext":"secret!"}`, "A", "", 400, "plaintext must be standard base64"},
		{path, `{"plaintext":"","nonce":"AAAA"}`, "A", "", 400, "nonce is not supported"},
		{path, `{"plaintext":"","padding_scheme":"pkcs1v15"}`, "A", "", 400, "padding_scheme is not supported"},
		{path, `{"batch_input":[]}`, "A", "", 400, "batch_input must be"},
		{path, `{"batch_input":[{}]}`, "A", "", 400, "plaintext is required"},
		{path, `{"batch_input":[` + strings.Repeat("{},", 10_000) + `{}]}`, "A", "", 400, "more than 10000 items"},
		{path, `{"associated_data":"AA==","batch_input":[` + hello + `]}`, "A", "", 400, "associated_data is not supported"},
		{"transit/encrypt/other", hello, "A", "", 403, "permission denied"},
		{"transit/decrypt/app", `{"ciphertext":"vault:v1:AAAA"}`, "A", "", 400, `"errors":["`},
		{"transit/keys/app", `{"exportable":"true"}`, "A", "", 400, "exportable is not supported"},
		{"transit/keys/app", `{"x":"` + strings.Repeat("a", 64<<10) + `"}`, "A", "", 413, "exceeds the limit"},
		{"transit/keys/app/config", `{"min_encryption_version":-1}`, "A", "", 400, "min_encryption_version"},
		{"transit/keys/app/trim", `{}`, "A", "", 400, "min_available_version"},
		{"transit/export/encryption-key/app", "", "A", "", 400, "keys never leave"},
		{"transit/sign/app/md5", `{"input":""}`, "A", "", 400, "sha1"},
		{"transit/sign/app", `{"input":"","salt_length":-2}`, "A", "", 400, "salt_length"},
		{"transit/verify/app", `{"input":""}`, "A", "", 400, "signature or hmac"},
		{"auth/token/create-orphan", "{}", "A", "", 400, "an administrator issues"},
	} {
		before := f.Audit.Count(audit.Denied, audit.Failed)
		r := f.do("POST", tt.path, tt.body, withHeader(tt.header, tt.value)).want(tt.status, `{"errors":["`, tt.message)
		if n := f.Audit.Count(audit.Denied, audit.Failed) - before; n != 1 || strings.Contains(r.Body.String(), "secret!") {
			t.Errorf("%s: %d audit records: %s", tt.message, n, r.Body)
		}
	}
	f.do("LIST", "transit/keys", "").want(404)
	for _, namespace := range []string{users.DefaultTenant + "/", enginetest.TenantID, "", "root", "root/"} {
		f.do("POST", path, hello, withHeader("X-Vault-Namespace", namespace)).want(200)
	}
}

func TestRepeatedHeaders(t *testing.T) {
	f := newTransitFixture(t)
	token, bearer := f.token, "Bearer "+f.token
	f.login("other")
	other := f.token
	for _, tt := range []struct {
		header http.Header
		status int
	}{
		{http.Header{"X-Vault-Token": {token, token}}, 200},
		{http.Header{"Authorization": {bearer, bearer}}, 200},
		{http.Header{"X-Vault-Token": {token}, "X-Vault-Namespace": {users.DefaultTenant, users.DefaultTenant}}, 200},
		{http.Header{"X-Vault-Token": {token, token, other}}, 403},
		{http.Header{"X-Vault-Token": {other, token}, "Authorization": {bearer}}, 403},
		{http.Header{"X-Vault-Token": {"", token}}, 403},
		{http.Header{"Authorization": {bearer, "Bearer " + other}}, 403},
		{http.Header{"X-Vault-Token": {token}, "X-Vault-Namespace": {"root", "other"}}, 403},
	} {
		f.do("POST", "transit/encrypt/app", hello, func(q *http.Request) { q.Header = tt.header }).want(tt.status)
	}
}

func TestStatus(t *testing.T) {
	var notReady error
	standby := false
	f := newTransitFixture(t, func(c *server.Config) {
		c.Ready, c.Standby = func() error { return notReady }, func() bool { return standby }
	})
	f.do("GET", "sys/health?sealedcode=299", "").want(200).is("sealed", "false").is("initialized", "true")
	f.do("HEAD", "sys/health", "").want(200)
	f.do("GET", "sys/leader", "").want(200).is("ha_enabled", "false")

	notReady = errors.New("no quorum")
	f.do("GET", "sys/health", "").want(503).is("sealed", "true")
	f.do("GET", "sys/health?sealedcode=299", "").want(299).is("sealed", "true")
	f.do("GET", "sys/health?sealedcode=1", "").want(400, "sealedcode")
	f.do("GET", "sys/seal-status", "").want(200).is("sealed", "true")

	standby = true
	f.do("GET", "sys/health?standbyok=true", "").want(472).is("standby", "true")
	if r := f.do("POST", "transit/encrypt/app", hello).want(503, `{"errors":["`, "standby"); r.Header().Get("Retry-After") == "" {
		t.Error("no Retry-After header")
	}
}

func TestStatusBeforeTheNodeIsOpen(t *testing.T) {
	for state, health := range map[string]int{wire.StateSealed: 503, wire.StateUnprovisioned: 501} {
		server, err := bootstrap.New(bootstrap.Config{
			State: wire.State{State: state, Reasons: []wire.Reason{{Detail: "the node is " + state}}},
			Log:   slog.New(slog.DiscardHandler), Vault: true,
		})
		if err != nil {
			t.Fatal(err)
		}
		get := func(path string) response {
			w := httptest.NewRecorder()
			server.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/v1/"+path, nil))
			return response{w, t, path}
		}
		get("/sys/health").want(health).is("sealed", "true")
		get("sys/seal-status").want(200).is("sealed", "true")
		get("transit/keys/a").want(503).is("errors.0", "the node is "+state)
		if got := get("sys/init").want(200).get("initialized"); got != (state == wire.StateSealed) {
			t.Errorf("%s: initialized is %v", state, got)
		}
	}
}

func TestTraffic(t *testing.T) {
	f := newTransitFixture(t)
	f.do("POST", "transit/encrypt/app-private", hello).want(200)
	f.do("POST", "transit/encrypt/app-private", `{"batch_input":[`+hello+`,{}]}`).want(400)
	f.do("POST", "transit/encrypt/private", hello).want(403)
	seen := map[string]server.Traffic{}
	for _, traffic := range f.server.Traffic() {
		for _, label := range []string{traffic.Route, traffic.Operation} {
			if _, ok := seen[label]; ok && label != "" || strings.Contains(label, "private") {
				t.Errorf("the label %q is repeated or names a key", label)
			}
			seen[label] = traffic
		}
	}
	if got := seen["transit/encrypt"]; got.Answered != 2 || len(got.Refused) != 1 || len(got.FailedItems) != 1 {
		t.Errorf("got %+v, want Answered = 2 and one entry each in Refused and FailedItems", got)
	}
}
