package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"cryptoserve/api/wire"
)

const sourceToken = "hvs.source"

// fakeSource serves the lines "URI DATA" or "URI STATUS" of a text. The last line for a URI applies.
func fakeSource(text string) http.HandlerFunc {
	responses := map[string]string{}
	for line := range strings.Lines(text) {
		uri, data, _ := strings.Cut(strings.TrimSpace(line), " ")
		responses["/v1/"+uri] = data
	}
	return func(w http.ResponseWriter, r *http.Request) {
		status, data := http.StatusNotFound, responses[r.URL.RequestURI()]
		_, _ = fmt.Sscan(data, &status) // data is not a number
		switch {
		case r.Method != http.MethodGet, r.Header.Get("X-Vault-Token") != sourceToken,
			r.Header.Get("Authorization") != "":
			w.WriteHeader(http.StatusForbidden)
		case strings.HasPrefix(data, "{"):
			_, _ = io.WriteString(w, `{"data":`+data+"}")
		default:
			w.WriteHeader(status)
		}
	}
}

// scriptSourceKey is the key of a script's *atomic.Value that holds its current fakeSource.
type scriptSourceKey struct{}

// serveVaultSource implements `vault-source FILE...`, which starts a fakeSource. FILE.backup is a key's backup.
// Later calls change its responses, and keep its address. $VAULT_ALIAS is another address of the same source.
func serveVaultSource(ts *testscript.TestScript, _ bool, args []string) {
	var text strings.Builder
	for _, name := range args {
		if key, ok := strings.CutSuffix(name, ".backup"); ok {
			fmt.Fprintf(&text, "transit/backup/%s {\"backup\":%q}\n", key, ts.ReadFile(name))
		} else {
			text.WriteString(ts.ReadFile(name))
		}
	}

	current := ts.Value(scriptSourceKey{}).(*atomic.Value)
	if current.Swap(fakeSource(text.String())) != nil {
		return
	}
	for _, variable := range []string{"VAULT_ADDR", "VAULT_ALIAS"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			current.Load().(http.HandlerFunc)(w, r)
		}))
		ts.Defer(server.Close)
		ts.Setenv(variable, server.URL)
	}
	ts.Setenv("VAULT_TOKEN", sourceToken)
	ts.Setenv("VAULT_MAX_RETRIES", "0")
}

// callVaultAPI implements `vault-api TOKENFILE METHOD PATH [BODY]`, which calls the node as a Vault client.
func callVaultAPI(ts *testscript.TestScript, neg bool, args []string) {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ts.ReadFile(ts.Getenv("CRYPTOSERVE_CA"))))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS13}}
	defer transport.CloseIdleConnections()

	address := ts.Getenv("CRYPTOSERVE_SERVER") + "/v1/" + args[2]
	request, err := http.NewRequest(args[1], address, strings.NewReader(strings.Join(args[3:], " ")))
	ts.Check(err)
	request.Header.Set("X-Vault-Token", strings.TrimSpace(ts.ReadFile(args[0])))

	response, err := transport.RoundTrip(request)
	ts.Check(err)
	_, err = io.Copy(ts.Stdout(), response.Body)
	ts.Check(errors.Join(err, response.Body.Close()))
	if failed := response.StatusCode >= http.StatusBadRequest; failed != neg {
		ts.Fatalf("unexpected status %d", response.StatusCode)
	}
}

// The current version of kv/db is deleted, and version 2 expires.
const oneSecret = `sys/mounts {"kv/":{"type":"kv","options":{"version":"2"}},"sys/":{"type":"system"}}
	kv/config {}
	kv/metadata/?list=true {"keys":["db"]}
	kv/metadata/db {"current_version":3,"versions":{"1":{},"2":{},"3":{}}}
	kv/data/db?version=1 {"data":{"p":"first"}}
	kv/data/db?version=2 {"data":{"p":"second"},"metadata":{"deletion_time":"2099-01-01T00:00:00Z"}}
`

// migrationBench runs 'vault migrate' between a source and a fake node.
type migrationBench struct {
	env map[string]string

	mu      sync.Mutex
	written []string
	loses   bool // the node forgets what it has accepted
}

func newMigrationBench(t *testing.T, source http.Handler) *migrationBench {
	b, dir := new(migrationBench), t.TempDir()
	from := httptest.NewTLSServer(source)
	t.Cleanup(from.Close)
	to := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		headers := fmt.Sprint(r.Header)
		if strings.Contains(headers, sourceToken) || strings.Contains(headers, "X-Vault") {
			t.Errorf("the node received the source's headers")
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, b.respond(r))
	}))
	t.Cleanup(to.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: from.Certificate().Raw})
	bundle := filepath.Join(dir, "bundle.pem")
	if err := os.WriteFile(bundle, fmt.Appendf(nil, "# first\n%s# second\n%[1]s", ca), 0o600); err != nil {
		t.Fatal(err)
	}
	b.env = map[string]string{
		"CRYPTOSERVE_HOME": dir, "CRYPTOSERVE_SERVER": to.URL, "CRYPTOSERVE_CA": bundle, "CRYPTOSERVE_TOKEN": goodToken,
		"VAULT_ADDR": from.URL, "VAULT_CACERT": bundle, "VAULT_TOKEN": sourceToken, "VAULT_NAMESPACE": "team",
		"VAULT_MAX_RETRIES": "0",
	}
	return b
}

func (b *migrationBench) respond(r *http.Request) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	var in wire.SecretImportRequest
	err := json.NewDecoder(r.Body).Decode(&in)
	if err != nil || in.Path == "" {
		return `{"stores":[{"name":"kv","kv_version":2}]}`
	}
	write := fmt.Sprint("current ", in.CurrentVersion)
	if v := in.Version; v != nil {
		write = fmt.Sprintf("%d %s %s", v.Version, v.Value, v.ExpiresAt)
	}
	changed := b.loses || !slices.Contains(b.written, write)
	if changed && !in.DryRun {
		b.written = append(b.written, write)
	}
	return fmt.Sprintf(`{"changed":%t}`, changed)
}

// run expects an exit code and a text in the output, and returns the node's writes so far.
func (b *migrationBench) run(t *testing.T, wantCode int, wantText string, args ...string) string {
	t.Helper()
	var out strings.Builder
	getenv := func(name string) string { return b.env[name] }
	code := run(t.Context(), append([]string{"vault", "migrate"}, args...), getenv, strings.NewReader(""), &out, &out)
	if code != wantCode || !strings.Contains(out.String(), wantText) {
		t.Errorf("got exit code %d, want %d and %q:\n%s", code, wantCode, wantText, &out)
	}
	for _, secret := range []string{sourceToken, goodToken, "first", `"second`} {
		if strings.Contains(out.String(), secret) {
			t.Errorf("the output shows %s", secret)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Join(b.written, "; ")
}

func TestMigrationStartsWithTheCurrentVersion(t *testing.T) {
	b := newMigrationBench(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Vault-Namespace") == "team" {
			fakeSource(oneSecret)(w, r)
		}
	}))
	if written := b.run(t, exitIncomplete, "vault kv undelete -mount=kv -versions=3 db", "--dry-run"); written != "" {
		t.Errorf("the dry run wrote %s", written)
	}
	const want = `current 3; 2 {"p":"second"} 2099-01-01T00:00:00Z; 1 {"p":"first"} `
	for range 2 {
		if written := b.run(t, exitIncomplete, "kv/db version 3: deleted"); written != want {
			t.Errorf("wrote %s, want %s", written, want)
		}
	}
	b.loses = true
	b.run(t, exitIncomplete, errNotVerified.Error())
}

func TestMigrationSkipsASecretWithoutItsCurrentVersion(t *testing.T) {
	for status, code := range map[string]int{"403": exitIncomplete, "503": exitError} {
		b := newMigrationBench(t, fakeSource(oneSecret+"kv/data/db?version=3 "+status))
		if written := b.run(t, code, "status "+status); written != "" {
			t.Errorf("status %s: wrote %s", status, written)
		}
	}
}

func TestMigrationKeepsTheSourceTokenAtTheSource(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("another server received a request")
	}))
	defer other.Close()
	b := newMigrationBench(t, http.RedirectHandler(other.URL, http.StatusTemporaryRedirect))
	b.run(t, exitError, "active node")
	b.env["BAO_ADDR"] = other.URL
	b.run(t, exitUsage, "different servers")

	b = newMigrationBench(t, fakeSource(oneSecret))
	b.env["BAO_ADDR"], b.env["BAO_CACERT"], b.env["VAULT_ADDR"] = b.env["VAULT_ADDR"], b.env["VAULT_CACERT"], ""
	b.run(t, exitError, "status 403")
	delete(b.env, "BAO_CACERT") // the appliance's CA does not apply
	b.run(t, exitError, "certificate")
}

func TestMigrationRenames(t *testing.T) {
	b := newMigrationBench(t, fakeSource(oneSecret+`kv/metadata/?list=true {"keys":["db","old-db"]}`))
	for _, rule := range []string{"kv", "other=x", "kv/db=db", "kv/d*=kv/x"} {
		b.run(t, exitUsage, "--rename", "--rename", rule)
	}
	if written := b.run(t, exitIncomplete, "kv/old-db: kv/db gets the same name", "--rename", "kv/old-*=kv/*"); written != "" {
		t.Errorf("one of two secrets with the same name was copied: %s", written)
	}
	b.run(t, exitIncomplete, "kv/typo: this --rename matches nothing", "--dry-run", "--rename", "kv/typo=kv/x")
	b.run(t, exitIncomplete, "overlaps", "--dry-run", "--rename", "kv=kv/inner")
}

func TestMigrationRenamesNothingIntoAnUnlistedDirectory(t *testing.T) {
	b := newMigrationBench(t, fakeSource(oneSecret+`kv/metadata/?list=true {"keys":["db","b/"]}
		kv/metadata/b/?list=true 403`))
	if written := b.run(t, exitIncomplete, "kv/: is not copied", "--rename", "kv/db=kv/b/db"); written != "" {
		t.Errorf("a secret was copied to a name that may be another's: %s", written)
	}
}

func TestMigrationCopiesNeitherOfTwoKeysWithOneName(t *testing.T) {
	const source = `sys/mounts {"transit/":{"type":"transit"},"transit-eu/":{"type":"transit"}}
		transit/keys?list=true {"keys":["orders"]}
		transit-eu/keys?list=true `
	newMigrationBench(t, fakeSource(source+"403")).run(t, exitIncomplete, "transit/: is not copied")
	b := newMigrationBench(t, fakeSource(source+`{"keys":["orders"]}`))
	b.run(t, exitIncomplete, "transit-eu/orders: transit/orders gets the same name")
	b.run(t, exitIncomplete, "transit/orders: transit-eu/orders gets the same name")
}
