package systemtest

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/tools/dev/testenv"
)

func (f *freshHost) read(path string) string {
	f.t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		f.t.Fatal(err)
	}
	return string(text)
}

// expect runs the command line and requires an exit code and a text in its output.
func (f *freshHost) expect(code int, text, stdin string, args ...string) string {
	f.t.Helper()
	out, got := f.run(stdin, args...)
	if got != code || !strings.Contains(out, text) {
		f.t.Fatalf("%v exited with %d, want %d and %q:\n%s", args, got, code, text, out)
	}
	return out
}

// TestSetupOnCorporateHost sets up a node whose public name does not resolve, with a corporate certificate, a proxy
// that rejects everything, an identity provider, and a separate volume for each directory.
func TestSetupOnCorporateHost(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	f, ca := newFreshHost(t), newTestCA(t)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
	}))
	defer proxy.Close()
	t.Setenv("HTTPS_PROXY", proxy.URL)
	t.Setenv("NO_PROXY", "example.com")
	t.Setenv("CRYPTOSERVE_SETUP", f.dir+"/data/setup.json")
	for _, volume := range []string{"token", "raft", "audit", "backups", "../out"} {
		ca.must(os.MkdirAll(filepath.Join(f.dir, "data", volume, "lost+found"), 0o700))
	}
	const name = "keys.invalid"
	key, err := x509.MarshalPKCS8PrivateKey(ca.key)
	ca.must(err)
	leaf := ca.sign(&x509.Certificate{DNSNames: []string{name}, NotAfter: time.Now().AddDate(1, 0, 0)}, ca.issuer, ca.key.Public())
	f.write(f.dir+"/tls.pem", string(encodePEM(leaf))+string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	f.write(f.dir+"/secret", "client-secret\n")
	f.write(f.config, f.read(f.config)+fmt.Sprintf(`names: [%[1]s]
tls: {certificate_file: %[2]s/tls.pem, key_file: %[2]s/tls.pem}
sign_in:
  base_url: https://%[1]s
  providers: [{name: corp, preset: oidc, issuer: "https://%[3]s", client_id: c, client_secret_file: %[2]s/secret, tenant: default}]
`, name, f.dir, proxy.Listener.Addr()))
	edit(t, f.answers, "none, I accept the loss", "2 of 3")
	edit(t, f.answers, "config:", "config:\n  audit: {keep: 800d}")
	d, lines := f.serve("unprovisioned")
	listen := d.url
	f.expect(4, "unprovisioned", "", "status")

	out := f.dir + "/out"
	printed := f.expect(0, "share-3.txt", "", "init", "--file", f.answers, "--out-dir", out)
	f.awaitState(d, lines, "ready")
	if !strings.Contains(printed, "WARNING: The check of sign_in.providers[corp] failed") {
		t.Errorf("init does not warn of the unusable provider:\n%s", printed)
	}
	record, password := f.read(out+"/record.txt"), strings.TrimSpace(f.read(out+"/password-bob.txt"))
	if !strings.Contains(record, "800 days") || !strings.Contains(record, "force-new.credential") ||
		strings.Contains(record+printed, password) || strings.Contains(f.read(out+"/ca.pem"), "PRIVATE") {
		t.Errorf("init printed\n%s\nand recorded\n%s", printed, record)
	}
	c, err := client.New(client.Config{Server: listen, CA: []byte(f.read(out + "/ca.pem"))})
	ca.must(err)
	if got, err := c.Providers(t.Context()); err != nil || len(got) != 1 {
		t.Errorf("sign-in before the first restart: %+v, %v", got, err)
	}
	f.expect(4, "proxy", "", "status", "--server", strings.Replace(listen, "127.0.0.1", name, 1), "--ca", out+"/ca.pem")

	f.expect(0, "logged in", password, "login", "--user", "bob", "--password-stdin")
	f.expect(0, "sealed", "", "seal", "--yes")
	f.awaitState(d, lines, "sealed")
	f.expect(4, "sealed", "", "status")
	f.expect(4, "sealed", "", "doctor")
	if report, _ := run(t, "doctor", "--config", f.config); !strings.Contains(report, "is running version") {
		t.Errorf("doctor does not reach the sealed node:\n%s", report)
	}
	f.expect(0, "", "", "unseal")
	f.awaitState(d, lines, "ready")
	f.expect(0, "bob", "", "whoami")
	d.stop()
}

// TestSetupRecordStaysOutOfCredentials uses the whole record as a CA file, and as the CA of saved credentials.
func TestSetupRecordStaysOutOfCredentials(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	f := newFreshHost(t)
	d, lines := f.serve("unprovisioned")
	f.expect(0, "", "", "init", "--file", f.answers, "--setup", d.dir+"/setup.json", "-o", f.out)
	f.awaitState(d, lines, "ready")
	record := f.read(f.out)
	_, password, _ := strings.Cut(record, "first password ")
	password, _, _ = strings.Cut(password, "\n")
	f.expect(0, "logged in", password, "login", "--user", "alice", "--password-stdin", "--server", d.url, "--ca", f.out)
	f.expect(0, "", "", "app", "create", "shop", "--grant", "general", "--out-dir", f.dir+"/apps", "--ca", f.out)
	apps, err := filepath.Glob(f.dir + "/apps/app_*.json")
	if err != nil || len(apps) != 1 {
		t.Fatalf("got application files %v, %v, want one", apps, err)
	}
	for path, use := range map[string][]string{
		f.home + "/credentials.json": {"whoami"},
		apps[0]:                      {"encrypt", "--context", "general", "--token-file", apps[0]},
	} {
		if strings.Contains(f.read(path), password) {
			t.Errorf("%s holds the record", path)
		}
		var members map[string]any
		err := json.Unmarshal([]byte(f.read(path)), &members)
		members["ca"] = record // as a previous version stored it
		text, err2 := json.Marshal(members)
		if err := errors.Join(err, err2); err != nil {
			t.Fatal(err)
		}
		f.write(path, string(text))
		if f.expect(0, "custodian ceremony", "data", use...); strings.Contains(f.read(path), password) {
			t.Errorf("%s was not scrubbed", path)
		}
	}
	d.stop()
}
