package vault_test

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"cryptoserve/api/server"
	"cryptoserve/api/server/vault"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
)

func TestNoKindOfFailedWriteLooksSuccessful(t *testing.T) {
	q := httptest.NewRequest("POST", "/v1/secret/data/a", nil)
	for _, kind := range fault.Kinds() {
		for _, action := range []rbac.Action{rbac.WriteSecret, rbac.DeleteSecret, rbac.DestroySecret} {
			_, status := vault.AppendError(nil, q, action, fault.New(kind, "test", "rejected"))
			if status != 403 && status != 500 && status != 503 {
				t.Errorf("%s, %s: castellan takes status %d for success", action, kind.Code(), status)
			}
		}
	}
}

func TestRejectedWritesAreNotInternalErrors(t *testing.T) {
	t.Parallel()
	f := newKVFixture(t)
	f.putSecret("a", `{"a":"`+strings.Repeat("x", 70_000)+`"}`).want(500, "split it")
	f.putSecret("a", `{"a":"`+strings.Repeat("x", 4<<20)+`"}`).want(500, "exceeds the limit")
	f.putSecret("a", `{"a":"\ud800"}`).want(500, "valid JSON")
	f.putSecret(strings.Repeat("a", 2000), `{}`).want(500, "path must be at most")
	f.do("POST", "secret/data/a", `{"data":{}}`, withHeader("X-Vault-Wrap-TTL", "1m")).want(500, "not supported")
	f.do("POST", "secret/data/a", `{"data":{}}`, withHeader("X-Padding", strings.Repeat("x", 1<<17))).want(500, "headers")
	var counted string
	for _, traffic := range f.server.Traffic() {
		counted += fmt.Sprint(traffic.Refused)
	}
	if strings.Contains(counted, fault.Internal.Code()) || !strings.Contains(counted, fault.TooLarge.Code()) {
		t.Errorf("counted errors: %s", counted)
	}
}

func TestInvalidUnicodeInVersion1DoesNotLookSuccessful(t *testing.T) {
	t.Parallel()
	f := newFixture(t).addStores()
	for _, text := range []string{`\ud800`, "\xff"} {
		f.do("POST", "old/a", `{"name":"`+text+`"}`).want(500, "valid JSON")
	}
}

func TestWritesFailWhileDisabled(t *testing.T) {
	f := newFixture(t, func(c *server.Config) { c.Vault = nil })
	f.login("app")
	f.putSecret("a", `{}`).want(503, "vault.enabled")
	f.do("POST", "keys/a", `{"a":"b"}`).want(503, "vault.enabled") // also a native path
}

func TestMisconfiguredCastellanSeesItsWritesFail(t *testing.T) {
	t.Parallel()
	const id = "3f2b8c1e9a7d4e06b5c4d3e2f1a09876"
	f := newKVFixture(t)
	for _, mount := range []string{"secret", "transit", "transit/data", "sys/data", "auth"} {
		f.do("POST", mount+"/"+id, `{"value":"00"}`).want(500, "support")
		f.do("DELETE", mount+"/"+id, "").want(500, "support")
	}
	f.do("POST", "secret/data/"+id, `{"value":"00"}`).want(500, "data must be")
	f.do("POST", "secret/metadata/"+id, `{"cas_required":true}`).want(204)
	f.putSecret(id, `{}`).want(500, "check-and-set parameter required")

	// These are not castellan's requests, so they keep Vault's statuses.
	f.do("POST", "secret/data/"+id, `{"data":{},"options":{"cas":7}}`).want(400, "did not match")
	f.do("POST", "secret/other", `{"value":"00"}`).want(404)
	f.do("GET", "secret/"+id, "").want(404)
}
