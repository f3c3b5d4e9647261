package systemtest

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/sdk/sdktest"
	"cryptoserve/api/server/auth"
	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

const (
	chosenToken  = "cs_token_DevelopmentOnly0000000000000000000000000000"
	seedManifest = "version: 1\ncontexts:\n  - name: orders\nsecret_stores:\n  - name: team\n"
)

// askWithToken sends a request with the header of the native or the Vault-compatible API, and verifies no certificate.
func askWithToken(t *testing.T, token, method, url, body string) (status int, response string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	if strings.Contains(url, "/api/v1/") {
		request.Header.Set("Authorization", "Bearer "+token)
	} else if token != "" {
		request.Header.Set("X-Vault-Token", token)
	}

	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}} // #nosec G402 -- as a job fetches the CA
	defer transport.CloseIdleConnections()
	answer, err := transport.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()

	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode, string(text)
}

func TestSeededNode(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	node := sdktest.New(t, sdktest.Config{Binary: binary, Manifest: seedManifest, Args: []string{"--vault"}})

	if _, err := node.App.EncryptText(t.Context(), "orders", "hello"); err != nil {
		t.Error(err)
	}
	if _, err := node.App.Client().DisableContext(t.Context(), "orders"); !errors.Is(err, client.ErrForbidden) {
		t.Errorf("administration with the chosen token: got %v, want it forbidden", err)
	}
	if _, ca := askWithToken(t, "", "GET", node.URL+"/ca.pem", ""); strings.TrimSpace(ca) != strings.TrimSpace(string(node.CA)) {
		t.Errorf("/ca.pem is %q, want %q", ca, node.CA)
	}

	for _, c := range []struct {
		path, body string
		want       int
	}{
		{"sys/mounts/transit", `{"type":"transit","options":null}`, 204},
		{"sys/mounts/secret", `{"type":"kv-v2"}`, 204},
		{"sys/mounts/team/", `{"type":"kv","options":{"version":2}}`, 204},
		{"sys/mounts/team", `{"type":"kv","options":{"version":"1"}}`, 400},
		{"sys/mounts/secret", `{"type":"transit"}`, 400},
		{"sys/mounts/missing", `{"type":"kv"}`, 400},
		{"sys/mounts/transit/tune", `{"type":"transit"}`, 400},
		{"transit/encrypt/new", `{"plaintext":"aGk="}`, 200},
		{"team/data/db", `{"data":{"password":"x"}}`, 200},
	} {
		if status, text := askWithToken(t, node.Token, "POST", node.URL+"/v1/"+c.path, c.body); status != c.want {
			t.Errorf("%s with %s: got %d %s, want %d", c.path, c.body, status, text, c.want)
		}
	}

	if err := node.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(node.Dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the directory of a stopped node: got %v, want it deleted", err)
	}
}

func TestBadManifestStopsTheNode(t *testing.T) {
	testenv.Slow(t)
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	t.Setenv("FIPS_MODE", "enabled")
	t.Setenv("CRYPTOSERVE_DEV_MANIFEST", "version: 1\ncontexts:\n  - name: orders\n    algorithm: ChaCha20-Poly1305\n")

	_, err := sdktest.Start(t.Context(), sdktest.Config{Binary: binary})
	if err == nil || !strings.Contains(err.Error(), "line 4: contexts[0].algorithm") || !strings.Contains(err.Error(), "FIPS") {
		t.Errorf("got %v, want the line and the cause", err)
	}
	if left, err := os.ReadDir(temporary); err != nil || len(left) > 0 {
		t.Errorf("the node left %v, %v", left, err)
	}
}

func TestChosenTokenStaysInItsProcess(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	expect := func(d *daemon, path, body string, want int) {
		t.Helper()
		if status, text := askWithToken(t, chosenToken, "POST", d.url+path, body); status != want {
			t.Fatalf("%s: got %d %s, want %d", path, status, text, want)
		}
	}
	const encrypt, plaintext = "/api/v1/crypto/encrypt", `{"context":"default","plaintext":"aGk="}`

	d := dev(t, dir, "--token", chosenToken)
	expect(d, encrypt, plaintext, 200)
	d.stop()

	d = dev(t, dir, "--vault", "--token", chosenToken, "--manifest", seedManifest)
	expect(d, "/v1/team/data/db", `{"data":{"password":"x"}}`, 200)
	_, created := askWithToken(t, chosenToken, "POST", d.url+"/v1/auth/token/create", `{}`)
	child := regexp.MustCompile(`cs_token_[\w-]+`).FindString(created)
	d.stop()

	d = dev(t, dir)
	if status, _ := askWithToken(t, child, "POST", d.url+encrypt, plaintext); child == "" || status != 401 {
		t.Errorf("the child token %q after a restart: got status %d, want 401", child, status)
	}
	d.stop()
	requireNoTraceOf(t, dir, chosenToken)

	d = serve(t, dir)
	expect(d, encrypt, plaintext, 401)
	if status, _ := askWithToken(t, "", "GET", d.url+"/ca.pem", ""); status != 404 {
		t.Errorf("/ca.pem of a production node: got status %d, want 404", status)
	}
	d.stop()

	seeded := []string{"dev", "--dir", dir, "--listen", "127.0.0.1:0", "--token"}
	requireStartFailsWith(t, 2, append(seeded[:6:6], chosenToken, "--join", "code"), "--join")
	requireStartFailsWith(t, 2, append(seeded[:6:6], "root"), "cs_token_", "42 letters")
	edit(t, filepath.Join(dir, "node.json"), `"development": true`, `"development": false`)
	requireStartFails(t, append(seeded[:6:6], chosenToken), "use a new directory")
}

func TestDevNodeJoinsInTheClustersFIPSMode(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "node-1")
	config := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(config, []byte("version: 1\nfips: {mode: enabled}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	first := start(t, dir, append(memberArgs(t, dir), "--config", config)...)
	token := first.file("owner.token")
	changeSettings(first.retrying(token), map[string]any{"fips.mode": "enabled"})

	second := joinNode(t, first.retrying(token), "node-2")

	if got := requestOK[wire.FIPSResponse](second.retrying(token), http.MethodGet, "/api/v1/system/fips", nil); got.Mode != "enabled" {
		t.Errorf("the new node is ready in mode %s, want enabled", got.Mode)
	}
	second.stop()
	first.stop()
}

// requireNoTraceOf checks that no file in dir holds an opaque token or its hash.
func requireNoTraceOf(t *testing.T, dir, token string) {
	t.Helper()
	hash, _ := auth.HashOpaqueToken(token)
	files := os.DirFS(dir)
	err := fs.WalkDir(files, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}

		content, err := fs.ReadFile(files, path)
		if bytes.Contains(content, []byte(token)) || bytes.Contains(content, hash[:]) {
			t.Errorf("%s holds the token", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestGoExampleOfTheManual runs the example outside the checkout, with only the SDK's module.
func TestGoExampleOfTheManual(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	page, err := os.ReadFile("../../docs/develop/ci.md")
	if err != nil {
		t.Fatal(err)
	}
	block := func(language string) string {
		_, rest, _ := strings.Cut(string(page), "```"+language+"\n")
		code, _, _ := strings.Cut(rest, "```")
		return code
	}

	project := t.TempDir()
	for name, content := range map[string]string{"shop_test.go": block("go"), "tenant.yaml": block("yaml")} {
		if err := os.WriteFile(filepath.Join(project, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	cmd := exec.Command("bash", "-ec", `../../../tools/package/gomodule.sh "$0/sdk"
cd "$0"
go mod init shop
go mod edit -require cryptoserve@v0.0.0 -replace cryptoserve=./sdk
PATH=$1:$PATH go test -trimpath -vet=off -v .`, project, filepath.Dir(binary))
	if out, err := cmd.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("--- PASS: TestShopEncrypts")) {
		t.Errorf("%v\n%s", err, out)
	}
}

// BenchmarkSeededStart reports the CPU time of a node and its HSM helper, from start to exit.
func BenchmarkSeededStart(b *testing.B) {
	b.Setenv("LD_PRELOAD", "") // generate the RSA keys
	var used time.Duration
	for b.Loop() {
		d := start(b, "", "dev", "--listen", "127.0.0.1:0", "--vault", "--token", chosenToken, "--manifest", seedManifest)
		if err := errors.Join(d.process.Stop(syscall.SIGTERM), d.process.Wait()); err != nil {
			b.Fatal(err)
		}
		used += d.cmd.ProcessState.UserTime() + d.cmd.ProcessState.SystemTime()
	}
	b.ReportMetric(used.Seconds()/float64(b.N), "cpu-s/op")
}
