package systemtest

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"cryptoserve/api/apitest"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
	"cryptoserve/softhsm/softhsmtest"
	"cryptoserve/tools/dev/testenv"
)

// binary is the path of the daemon, which is built once for all tests.
var binary string

func TestMain(m *testing.M) {
	testenv.SelectFlag("longlog", TestNodeOutlivesItsAuditDisk)
	flag.Parse()
	dir, err := os.MkdirTemp("", "cryptoserved")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	if err := os.Chmod(dir, 0o755); err != nil { // #nosec G302 -- a daemon of another user runs from it
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := 1
	// Build the daemon as the test was built, so that the race detector watches both.
	if binary, err = programs.Build(dir, programs.Daemon, fmt.Sprint("-race=", testenv.Race())); err != nil {
		fmt.Fprintln(os.Stderr, err)
	} else if err = softhsmtest.PreloadRSAKeys(dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
	} else {
		code = m.Run()
	}
	if err := os.RemoveAll(dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

// startTimeout is much longer than startup takes. It only keeps a test from hanging.
const startTimeout = 5 * time.Minute

// daemon is a running cryptoserved process.
type daemon struct {
	t       testing.TB
	dir     string
	url     string
	cmd     *exec.Cmd
	process *programs.Process
	stderr  *programs.Buffer
}

// launch starts the daemon without waiting for it to be ready. The channel delivers its standard output line by line.
func launch(t testing.TB, args ...string) (*daemon, <-chan string) {
	t.Helper()
	return launchAs(t, nil, args...)
}

// launchAs is like launch but runs the daemon as user. A nil user means the current user.
func launchAs(t testing.TB, user *syscall.Credential, args ...string) (*daemon, <-chan string) {
	t.Helper()
	return launchProgram(t, binary, user, args...)
}

// launchProgram is like launchAs but runs the given executable.
func launchProgram(t testing.TB, program string, user *syscall.Credential, args ...string) (*daemon, <-chan string) {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Stdout = programs.ToLines()
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user}
	p := programs.StartUntilCleanup(t, cmd, syscall.SIGKILL)
	d := &daemon{t: t, cmd: cmd, process: p, stderr: p.Output}
	t.Cleanup(func() {
		if t.Failed() {
			d.kill() // completes the log
			t.Logf("log of %v:\n%s", args, d.stderr)
		}
	})
	return d, p.Lines
}

// awaitLine returns the rest of the next line that starts with prefix.
func (d *daemon) awaitLine(prefix string) string {
	d.t.Helper()
	rest, err := d.process.AwaitLine(startTimeout, prefix)
	if err != nil {
		d.t.Fatal(err)
	}
	return rest
}

// start starts the daemon and waits until it is ready.
func start(t testing.TB, dir string, args ...string) *daemon {
	t.Helper()
	return startAs(t, nil, dir, args...)
}

func startAs(t testing.TB, user *syscall.Credential, dir string, args ...string) *daemon {
	t.Helper()
	d, _ := launchAs(t, user, args...)
	d.dir = dir
	first := d.awaitLine("")
	url, ready := strings.CutPrefix(first, "ready ")
	if !ready {
		t.Fatalf("%v printed %q, want the ready line", args, first)
	}
	d.url = url
	return d
}

func dev(t testing.TB, dir string, more ...string) *daemon {
	t.Helper()
	return start(t, dir, append([]string{"dev", "--dir", dir, "--listen", "127.0.0.1:0"}, more...)...)
}

// nobody is the ID of an unprivileged user. It is needed because file permissions do not apply when the tests run as
// root.
const nobody = 65534

// startUnprivileged runs the node in a development directory from its configuration file, as an unprivileged user.
func startUnprivileged(t *testing.T, dir string) *daemon {
	t.Helper()
	var user *syscall.Credential
	if os.Geteuid() == 0 {
		testenv.Require(t, testenv.CanSwitchUser())
		user = &syscall.Credential{Uid: nobody, Gid: nobody}
		for parent := filepath.Dir(dir); parent != os.TempDir() && parent != "/"; parent = filepath.Dir(parent) {
			if err := os.Chmod(parent, 0o711); err != nil { // #nosec G302 -- to be passed through
				t.Fatal(err)
			}
		}
		err := filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
			return errors.Join(err, os.Lchown(path, nobody, nobody))
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return startAs(t, user, dir, "serve", "--config", filepath.Join(dir, "config.yaml"))
}

// edit replaces text in a file.
func edit(t *testing.T, path, from, to string) {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Contains(raw, []byte(from)) {
		t.Fatalf("%q is not in %s:\n%s", from, path, raw)
	}
	if err := os.WriteFile(path, bytes.ReplaceAll(raw, []byte(from), []byte(to)), 0o600); err != nil {
		t.Fatal(err)
	}
}

// serve runs the node in a development directory from its configuration file, after applying edits given as old, new
// pairs.
func serve(t *testing.T, dir string, edits ...string) *daemon {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(dir, "config.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(edits); i += 2 {
		if !bytes.Contains(raw, []byte(edits[i])) {
			t.Fatalf("%q is not in the config:\n%s", edits[i], raw)
		}
		raw = bytes.Replace(raw, []byte(edits[i]), []byte(edits[i+1]), 1)
	}
	file := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(file, raw, 0o600); err != nil {
		t.Fatal(err)
	}
	return start(t, dir, "serve", "--config", file)
}

// requireStartFails checks that the daemon exits with an error that contains each of texts.
func requireStartFails(t *testing.T, args []string, texts ...string) {
	t.Helper()
	requireStartFailsWith(t, 1, args, texts...)
}

func requireStartFailsWith(t *testing.T, code int, args []string, texts ...string) {
	t.Helper()
	d, lines := launch(t, args...)
	select {
	case <-d.process.Done():
	case <-time.After(startTimeout):
		t.Fatalf("%v did not end:\n%s", args, d.stderr)
	}
	for line := range lines {
		if strings.HasPrefix(line, "ready") {
			t.Fatalf("%v became ready", args)
		}
	}
	var exit *exec.ExitError
	if err := d.process.Wait(); !errors.As(err, &exit) || exit.ExitCode() != code {
		t.Errorf("%v ended with %v, want exit code %d", args, err, code)
	}
	for _, text := range texts {
		if !strings.Contains(d.stderr.String(), text) {
			t.Errorf("%v does not say %q:\n%s", args, text, d.stderr)
		}
	}
	if strings.Contains(d.stderr.String(), "goroutine ") {
		t.Errorf("%v panicked:\n%s", args, d.stderr)
	}
}

// stop sends SIGTERM and checks that the daemon exits cleanly.
func (d *daemon) stop() {
	d.t.Helper()
	if err := d.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		d.t.Fatal(err)
	}
	select {
	case <-d.process.Done():
	case <-time.After(startTimeout):
		d.t.Fatalf("the daemon does not stop:\n%s", d.stderr)
	}
	if err := d.process.Wait(); err != nil {
		d.t.Fatalf("the daemon ended with %v:\n%s", err, d.stderr)
	}
}

// kill sends SIGKILL to simulate a crash.
func (d *daemon) kill() {
	if err := d.process.Stop(syscall.SIGKILL); err != nil {
		d.t.Error(err)
	}
}

func (d *daemon) file(name string) string {
	d.t.Helper()
	raw, err := os.ReadFile(filepath.Join(d.dir, name))
	if err != nil {
		d.t.Fatal(err)
	}
	return strings.TrimSpace(string(raw))
}

// memory returns a field of the process status in MiB: VmRSS for the current resident size, or VmHWM for the peak.
func (d *daemon) memory(field string) float64 {
	d.t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", d.cmd.Process.Pid))
	if err != nil {
		d.t.Fatal(err)
	}
	_, after, _ := strings.Cut(string(text), field+":")
	kib, err := strconv.Atoi(strings.Fields(after)[0])
	if err != nil {
		d.t.Fatal(err)
	}
	return float64(kib) / 1024
}

// caller sends requests with one token and validates every response against the OpenAPI document.
type caller struct {
	d     *daemon
	token string
	http  *http.Client
}

func (d *daemon) transport() *http.Transport {
	d.t.Helper()
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM([]byte(d.file("ca.pem"))) {
		d.t.Fatal("ca.pem holds no certificate")
	}
	return &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS13}, MaxIdleConnsPerHost: 64}
}

func (d *daemon) as(tokenFile string) *caller {
	d.t.Helper()
	c := d.with("")
	if tokenFile != "" {
		c.token = d.file(tokenFile)
	}
	return c
}

func (d *daemon) with(token string) *caller {
	d.t.Helper()
	transport := d.transport()
	d.t.Cleanup(transport.CloseIdleConnections)
	return &caller{d: d, token: token, http: &http.Client{Transport: apitest.NewTransport(d.t, transport), Timeout: startTimeout}}
}

// do sends a request and returns the status, headers and body. A body other than a string or byte slice is encoded as
// JSON.
func (c *caller) do(method, path string, body any) (int, http.Header, []byte) {
	c.d.t.Helper()
	status, header, answer, err := c.try(method, path, body)
	if err != nil {
		c.d.t.Fatal(err)
	}
	return status, header, answer
}

func (c *caller) try(method, path string, body any) (int, http.Header, []byte, error) {
	return c.tryAs("", method, path, body)
}

// tryAs sends a request with the given media type, or with none if mediaType is empty.
func (c *caller) tryAs(mediaType, method, path string, body any) (int, http.Header, []byte, error) {
	var raw []byte
	switch b := body.(type) {
	case nil:
	case string:
		raw = []byte(b)
	case []byte:
		raw = b
	default:
		var err error
		if raw, err = json.Marshal(b); err != nil {
			return 0, nil, nil, err
		}
	}
	r, err := http.NewRequest(method, c.d.url+path, bytes.NewReader(raw))
	if err != nil {
		return 0, nil, nil, err
	}
	if mediaType != "" {
		r.Header.Set("Content-Type", mediaType)
	}
	if c.token != "" {
		r.Header.Set("Authorization", "Bearer "+c.token)
	}
	answer, err := c.http.Do(r)
	if err != nil {
		return 0, nil, nil, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	return answer.StatusCode, answer.Header, text, err
}

// requestOK sends a request that must return 200 and decodes the response.
func requestOK[T any](c *caller, method, path string, body any) T {
	c.d.t.Helper()
	var out T
	status, _, raw := c.do(method, path, body)
	if status != http.StatusOK {
		c.d.t.Fatalf("%s %s: got status %d, want 200: %s", method, path, status, raw)
	}
	if err := json.Unmarshal(raw, &out); err != nil {
		c.d.t.Fatal(err)
	}
	return out
}

// postCreated is requestOK for a POST that must return 201.
func postCreated[T any](c *caller, path string, body any) T {
	c.d.t.Helper()
	var out T
	status, _, raw := c.do(http.MethodPost, path, body)
	if status != http.StatusCreated {
		c.d.t.Fatalf("POST %s: %d %s", path, status, raw)
	}
	if err := json.Unmarshal(raw, &out); err != nil {
		c.d.t.Fatal(err)
	}
	return out
}

// stream sends data of any size to a streaming route and returns the complete response.
func (c *caller) stream(path string, data []byte) (int, []byte) {
	c.d.t.Helper()
	status, _, answer, err := c.tryAs("application/octet-stream", http.MethodPost, path, data)
	if err != nil {
		c.d.t.Fatal(err)
	}
	return status, answer
}

// requireProblem sends a request that must fail with the given status and code, and returns the problem document.
func (c *caller) requireProblem(status int, code, method, path string, body any) wire.Problem {
	c.d.t.Helper()
	got, header, raw := c.do(method, path, body)
	var p wire.Problem
	if err := json.Unmarshal(raw, &p); err != nil || got != status || p.Code != code || header.Get("Content-Type") != "application/problem+json" {
		c.d.t.Errorf("%s %s: %d %s, want %d %s", method, path, got, raw, status, code)
	}
	if p.RequestID == "" || p.RequestID != header.Get("X-Request-ID") {
		c.d.t.Errorf("%s %s: request id %q in the problem, %q in the header", method, path, p.RequestID, header.Get("X-Request-ID"))
	}
	return p
}

const (
	encryptPath = "/api/v1/crypto/encrypt"
	decryptPath = "/api/v1/crypto/decrypt"
	refreshPath = "/api/v1/auth/refresh"
)

func (c *caller) encrypt(context, plaintext string) wire.EncryptResponse {
	c.d.t.Helper()
	return requestOK[wire.EncryptResponse](c, http.MethodPost, encryptPath, wire.EncryptRequest{Context: context, Plaintext: []byte(plaintext)})
}

func (c *caller) requireDecrypts(context string, ciphertext []byte, want string) {
	c.d.t.Helper()
	got := requestOK[wire.DecryptResponse](c, http.MethodPost, decryptPath, wire.DecryptRequest{Context: context, Ciphertext: ciphertext})
	if string(got.Plaintext) != want {
		c.d.t.Errorf("decrypted %q, want %q", got.Plaintext, want)
	}
}

// verifyAudit verifies the audit log in dir and fails the test on any finding.
func verifyAudit(t *testing.T, dir string) {
	t.Helper()
	out, err := exec.Command(binary, "audit", "verify", filepath.Join(dir, "audit")).CombinedOutput()
	if err != nil {
		t.Errorf("audit verify: %v\n%s", err, out)
	}
}

// copyTree copies a node's data directory and updates the paths in the copied configuration.
func copyTree(t *testing.T, from string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	// CopyFS does not preserve modes, so restore those that the daemon checks.
	for _, name := range []string{"token.pin", "token.so-pin"} {
		if err := os.Chmod(filepath.Join(to, name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	edit(t, filepath.Join(to, "config.yaml"), from, to)
	return to
}
