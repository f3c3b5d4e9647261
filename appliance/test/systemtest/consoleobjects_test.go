//go:build !race

package systemtest

import (
	"html"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// TestConsoleObjectPages compares what the pages of objects state with what applications can do and did.
func TestConsoleObjectPages(t *testing.T) {
	testenv.Slow(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--vault")
	owner, b := d.as("owner.token"), browse(t, d, d.file("owner.token"))
	postCreated[wire.Context](owner, "/api/v1/contexts", wire.CreateContextRequest{Name: "pay-cards"})
	postCreated[wire.Key](owner, "/api/v1/keys", wire.CreateKeyRequest{Name: "receipts", Context: "pay-cards", Algorithm: "Ed25519"})
	apps, ids := map[string]*caller{}, map[string]string{}
	for _, spec := range []wire.CreateApplicationRequest{
		{Name: "writer", Grants: []wire.Grant{{Context: "pay-cards", Encrypt: true}}, SecretGrants: []wire.SecretGrant{{Store: "secret", Path: "pay/db", Write: true}}},
		{Name: "reader", PrefixGrants: []wire.PrefixGrant{{Pattern: "pay-*", Decrypt: true}}, SecretGrants: []wire.SecretGrant{{Store: "secret", Path: "pay/*", Read: true}}},
		{Name: "other", PrefixGrants: []wire.PrefixGrant{{Pattern: "pay-cards-*", Encrypt: true}}, SecretGrants: []wire.SecretGrant{{Store: "secret", Path: "pay/d", Read: true}}},
		{Name: "manager", PrefixGrants: []wire.PrefixGrant{{Pattern: "pay-*", Manage: true, MaxKeys: 2}}},
		{Name: "off", Grants: []wire.Grant{{Context: "pay-cards", Encrypt: true}}},
	} {
		a := postCreated[wire.IssuedApplication](owner, "/api/v1/applications", spec)
		apps[spec.Name], ids[spec.Name] = d.with(a.AccessToken), a.Application.ID
		apps[spec.Name].http.Transport = b.client.Transport // the OpenAPI document does not describe the Vault-compatible API
	}
	requestOK[any](owner, http.MethodPost, "/api/v1/applications/"+ids["off"]+"/disable", "{}")
	requestOK[any](apps["manager"], http.MethodPost, "/v1/transit/keys/pay-aes", "{}")
	requestOK[any](apps["manager"], http.MethodPost, "/v1/transit/keys/pay-ed", `{"type":"ed25519"}`)
	postCreated[wire.Key](owner, "/api/v1/keys", wire.CreateKeyRequest{Name: "pay-native", Context: "pay-ed", Algorithm: "Ed25519"})
	ciphertext := apps["writer"].encrypt("pay-cards", "hello").Ciphertext
	for _, c := range []struct {
		query, permission, method, path string
		body                            any
	}{
		{"context=pay-cards", "encrypt", "POST", "/v1/transit/encrypt/pay-cards", `{"plaintext":"aGk="}`},
		{"context=pay-cards", "decrypt", "POST", "/api/v1/crypto/batch/decrypt", wire.BatchDecryptRequest{
			Context: "pay-cards", Items: []wire.BatchDecryptItem{{Ciphertext: ciphertext}},
		}},
		{"context=pay-cards", "manage", "POST", "/v1/transit/keys/pay-cards/rotate", "{}"},
		{"context=pay-aes", "manage", "POST", "/v1/transit/keys/pay-aes/rotate", "{}"},
		{"key=pay-ed", "manage", "POST", "/v1/transit/keys/pay-ed/rotate", "{}"},
		{"key=pay-native", "manage", "POST", "/v1/transit/keys/pay-native/rotate", "{}"},
		{"key=receipts", "sign", "POST", "/v1/transit/sign/receipts", `{"input":"aGk="}`},
		{"secret=secret/pay/db", "write", "POST", "/v1/secret/data/pay/db", `{"data":{"a":"b"}}`},
		{"secret=secret/pay/db", "read", "GET", "/v1/secret/data/pay/db", nil},
	} {
		review := requestOK[wire.AccessReview](owner, http.MethodGet, "/api/v1/access?"+c.query, nil)
		for name, app := range apps {
			listed := slices.ContainsFunc(review.Entries, func(e wire.AccessEntry) bool {
				return e.Name == name && e.Status == "active" && slices.Contains(e.Permissions, c.permission)
			})
			if status, _, body := app.do(c.method, c.path, c.body); listed != (status == http.StatusOK) {
				t.Errorf("%s may %s: %t, but the response is %d %s", name, c.permission, listed, status, body)
			}
		}
	}
	transit := requestOK[struct{ Data struct{ Ciphertext string } }](apps["writer"], "POST", "/v1/transit/encrypt/pay-cards", `{"plaintext":"aGk="}`)
	requestOK[any](apps["reader"], "POST", "/v1/transit/decrypt/pay-cards", map[string]string{"ciphertext": transit.Data.Ciphertext})

	const decryptions = "/console/audit?category=decrypt&object=context%3Apay-cards"
	me := requestOK[wire.Application](owner, http.MethodGet, "/api/v1/applications/"+ids["reader"], nil).CreatedBy
	for path, want := range map[string]string{
		"/console/contexts/pay-cards": `Who can use.*>admin, owner<.*>off<.*none now.*>reader<.*pay-\*.*Who used.*<rect.*>reader<.*` +
			regexp.QuoteMeta(html.EscapeString(decryptions)) + `.*would break.*/console/keys/receipts`,
		"/console/keys/receipts":                 `>reader<.*>verify<.*>sign, verify<.*Who used.*>writer<.*crypto.sign`,
		"/console/secret-stores/secret/pay/db":   `secret/pay/\*.*Who used.*secret.read`,
		"/console/applications/" + ids["reader"]: `grants cover.*/console/contexts/pay-cards.*secret-stores/secret\?.* did<.*secret/pay/db.*would break.*127.0.0.1`,
		"/console/users/" + me:                   `every context.* did<.*application.disable.*would break.*>reader<`,
		decryptions:                              `">crypto.decrypt<.*">crypto.decrypt-batch<`,
	} {
		var text string
		for range 10 { // on a stalled host, the page gives up on the audit search
			if _, text = b.open(path, nil); !strings.Contains(text, "be searched") {
				break
			}
		}
		if !regexp.MustCompile("(?s)" + want).MatchString(text) {
			t.Errorf("%s does not match %s: %s", path, want, text)
		}
	}
	if _, text := b.open(decryptions, nil); strings.Contains(text, `">crypto.encrypt`) {
		t.Errorf("the decryptions include encryptions: %s", text)
	}
	if _, text := b.open("/console/audit?result=success", nil); regexp.MustCompile(`">[\w-]+\.(list|metadata)<|category=use`).MatchString(text) {
		t.Errorf("browsing added to the audit view: %s", text)
	}
	for _, query := range []string{"category=typo", "category=use&action=crypto.sign"} {
		if status, _, body := owner.do(http.MethodGet, "/api/v1/audit?"+query, nil); status != http.StatusBadRequest {
			t.Errorf("audit query %s: got status %d, want 400: %s", query, status, body)
		}
	}
	requireSecretCommandsWork(t, b)
}

// requireSecretCommandsWork runs the commands on the page of a secret in each kind of store.
func requireSecretCommandsWork(t *testing.T, b *browser) {
	t.Helper()
	owner, dir, path := b.d.as("owner.token"), t.TempDir(), url.PathEscape("it's $x ?[1]")
	postCreated[wire.SecretStore](owner, "/api/v1/secret-stores", `{"name":"team/kv","kv_version":1}`)
	token := postCreated[wire.IssuedApplication](owner, "/api/v1/applications", wire.CreateApplicationRequest{Name: "shell", SecretGrants: []wire.SecretGrant{
		{Store: "secret", Path: "*", Read: true, Write: true}, {Store: "team/kv", Path: "*", Read: true, Write: true},
	}}).AccessToken
	app := b.d.with(token)
	app.http.Transport = b.client.Transport
	if err := os.WriteFile(filepath.Join(dir, "value.json"), []byte(`{"password":"100%s new"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for store, mount := range map[string]string{"secret": "/v1/secret/data/", "team/kv": "/v1/team/kv/"} {
		app.do(http.MethodPost, mount+path, `{"data":{"password":"old"}}`)
		_, text := b.open("/console/secret-stores/"+store+"/"+path, nil)
		commands := regexp.MustCompile(`<pre[^>]*><code>([^<]*)`).FindAllStringSubmatch(text, -1)
		if len(commands) != 2 {
			t.Fatalf("%s: want a read and a write command: %s", store, text)
		}
		c := exec.CommandContext(t.Context(), "sh", "-ec", html.UnescapeString(commands[1][1]+"\n"+commands[0][1]))
		c.Dir, c.Env = dir, append(os.Environ(), "VAULT_TOKEN="+token, "VAULT_CACERT="+filepath.Join(b.d.dir, "ca.pem"))
		if out, err := c.CombinedOutput(); err != nil || !strings.Contains(string(out), `"data":{"password":"100%s new"}`) {
			t.Errorf("%s: got %v, %s, want success and the new secret value", store, err, out)
		}
	}
}
