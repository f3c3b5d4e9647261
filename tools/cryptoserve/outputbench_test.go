package main

import (
	"encoding/json"
	"encoding/pem"
	"io"
	"io/fs"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"cryptoserve/api/wire"
)

// outputNode extends fakeNode with the routes that the other tests leave to a real node.
type outputNode struct {
	fakeNode

	hook    sync.Mutex
	writes  int    // POST requests
	onWrite func() // runs during each of them
}

func newOutputNode(t *testing.T) *outputNode {
	n := &outputNode{fakeNode: fakeNode{state: "operational"}}
	n.server = httptest.NewUnstartedServer(n)
	n.server.Config.ErrorLog = log.New(io.Discard, "", 0)
	n.server.StartTLS()
	t.Cleanup(n.close)
	return n
}

func (n *outputNode) ca() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: n.server.Certificate().Raw}))
}

func (n *outputNode) countWrites() int {
	n.hook.Lock()
	defer n.hook.Unlock()
	return n.writes
}

func (n *outputNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.hook.Lock()
	if r.Method == http.MethodPost {
		n.writes++
		if n.onWrite != nil {
			n.onWrite()
		}
	}
	n.hook.Unlock()

	respond := func(body any) { writeResponse(w, http.StatusOK, "application/json", body) }
	switch path := strings.TrimPrefix(r.URL.Path, "/api/v1/"); {
	case path == "setup":
		respond(wire.FirstRunRecord{
			Server: n.server.URL, CA: n.ca(), Owners: []wire.FirstOwner{{Name: "alice", Password: "initial"}},
		})
	case strings.HasPrefix(path, "setup/"), path == "secret-stores", path == "issuers":
		respond(struct{}{})
	case path == "users":
		respond(json.RawMessage(`{"users":[` + cannedUser + `,{"id":"user_2","name":"bob"}]}`))
	case path == "users/user_2/credentials":
		respond(wire.IssuedCredential{Token: "cs_session_bob"})
	case strings.HasSuffix(path, "certificate-request"):
		respond(wire.CertificateRequestResponse{PEM: "request"})
	case strings.HasSuffix(path, "certificate/request"):
		respond(wire.NodeCertificateRequest{Request: "request"})
	case path == "audit/policy", strings.HasPrefix(path, "audit/proofs/"):
		w.Header().Set("Content-Type", "text/plain")
		_, _ = io.WriteString(w, "text")
	case path == "backups/backup_1":
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("Trailer", "X-Stream-Status")
		_, _ = io.WriteString(w, "backup")
		w.Header().Set("X-Stream-Status", "complete")
	default:
		n.fakeNode.ServeHTTP(w, r)
	}
}

// outputBench runs command lines in a working directory of its own.
type outputBench struct {
	*testing.T
	node *outputNode
}

func newOutputBench(t *testing.T, node *outputNode, data string) *outputBench {
	t.Chdir(t.TempDir())
	b := &outputBench{t, node}

	if data == "" {
		data = "AAECAAECAAECAAEC"
	}
	for _, name := range []string{"DATA", "IN1", "IN2"} {
		b.write(name, data)
	}

	setup, err := json.Marshal(wire.SetupAccess{
		Server: node.server.URL, Address: node.server.Listener.Addr().String(), Certificate: node.ca(), Code: "code",
	})
	b.must(err)
	b.write("setup.json", string(setup))
	b.write("ca.pem", node.ca())
	b.write("app.token", goodToken)
	b.must(os.Chmod("app.token", secretMode))
	return b
}

func (b *outputBench) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// write creates or overwrites a file that everyone can read.
func (b *outputBench) write(name, content string) {
	b.must(os.MkdirAll(filepath.Dir(name), 0o700))
	b.must(os.WriteFile(name, []byte(content), secretMode))
	b.must(os.Chmod(name, publicMode))
}

// read returns "" for a missing file.
func (b *outputBench) read(name string) string {
	content, _ := os.ReadFile(name)
	return string(content)
}

// namesOf returns an absolute path, a symbolic link and a hard link for a file.
func (b *outputBench) namesOf(name string) []string {
	absolute, err := filepath.Abs(name)
	b.must(err)
	b.must(os.Symlink(name, name+".symlink"))
	b.must(os.Link(name, name+".link"))
	return []string{absolute, name + ".symlink", name + ".link"}
}

// run executes a command line, which can end in "< FILE" or ">> FILE".
func (b *outputBench) run(line string) (code int, stderr string) {
	var stdin io.Reader = strings.NewReader("")
	stdout := io.Discard

	args := strings.Fields(line)
	if i := slices.IndexFunc(args, func(arg string) bool { return arg == "<" || arg == ">>" }); i >= 0 {
		f, err := os.OpenFile(args[i+1], os.O_RDWR|os.O_APPEND, 0)
		b.must(err)
		defer func() { b.must(f.Close()) }()

		if args[i] == "<" {
			stdin = f
		} else {
			stdout = f
		}
		args = args[:i]
	}

	env := map[string]string{
		"CRYPTOSERVE_SERVER": b.node.server.URL, "CRYPTOSERVE_CA": "ca.pem", "CRYPTOSERVE_TOKEN_FILE": "app.token",
		"CRYPTOSERVE_HOME": "HOME", "CRYPTOSERVE_SETUP": "setup.json",
	}
	var errOut strings.Builder
	code = run(b.Context(), args, func(name string) string { return env[name] }, stdin, stdout, &errOut)
	return code, errOut.String()
}

func (b *outputBench) expectOK(line string) {
	b.Helper()
	if code, stderr := b.run(line); code != exitOK {
		b.Fatalf("%s: exit code %d: %s", line, code, stderr)
	}
}

func (b *outputBench) expectReplaced(name, line string) {
	b.Helper()
	before := b.read(name)
	b.expectOK(line)
	if b.read(name) == before {
		b.Errorf("%s did not replace %s", line, name)
	}
}

// expectKept expects a command to fail without changing a file, and returns its error output.
func (b *outputBench) expectKept(name, line string) string {
	b.Helper()
	before := b.read(name)
	code, stderr := b.run(line)
	if changed := b.read(name) != before; changed || code != exitError {
		b.Fatalf("%s: exit code %d, %s changed: %t: %s", line, code, name, changed, stderr)
	}
	return stderr
}

// expectRefused is like expectKept, for a command that must give a reason and send no request.
func (b *outputBench) expectRefused(name, line, reason string) {
	b.Helper()
	before := b.node.countWrites()
	stderr := b.expectKept(name, line)
	if sent := b.node.countWrites() - before; sent > 0 || !strings.Contains(stderr, reason) {
		b.Errorf("%s sent %d requests and reported %q, want none and %q", line, sent, stderr, reason)
	}
}

func (b *outputBench) expectMode(name string, want fs.FileMode) {
	b.Helper()
	info, err := os.Stat(name)
	b.must(err)
	if got := info.Mode().Perm(); got != want {
		b.Errorf("%s has mode %o, want %o", name, got, want)
	}
}
