//go:build enterprise

package proxytest

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"cryptoserve/appliance/test/programs"
)

// publicName is the hostname in the manual's examples.
const publicName = "keys.example.com"

// site is one node with a corporate certificate, and the files that its load balancers need.
type site struct {
	dir, daemon string
	address     string // of the node's API
	corporate   *x509.CertPool
	node        *process
}

// process is a running server.
type process struct {
	*programs.Process
	log string // path of its standard error
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return string(content)
}

// start runs a server until the test ends.
func start(t *testing.T, stdout io.Writer, program string, args ...string) *process {
	t.Helper()
	log, err := os.CreateTemp(t.TempDir(), "log")
	must(t, err)
	defer log.Close()
	cmd := exec.Command(program, args...)
	cmd.Stdout, cmd.Stderr = stdout, log
	if stdout == nil {
		cmd.Stdout = log
	}
	t.Cleanup(func() { // runs after the server has stopped
		if t.Failed() {
			t.Logf("%s:\n%s", program, read(t, log.Name()))
		}
	})
	return &process{Process: programs.StartUntilCleanup(t, cmd, syscall.SIGTERM), log: log.Name()}
}

// await polls until done returns true. It fails the test if the process exits first.
func (p *process) await(t *testing.T, what string, done func() bool) {
	t.Helper()
	if err := p.Await(2*time.Minute, done); err != nil {
		t.Fatalf("waiting for %s: %v", what, err)
	}
}

func (p *process) awaitLog(t *testing.T, text string, count int) {
	t.Helper()
	p.await(t, text, func() bool { return strings.Count(read(t, p.log), text) >= count })
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

// newSite provisions a node, and leaves it stopped.
func newSite(t *testing.T) *site {
	t.Helper()
	s := newUnprovisionedSite(t)
	dev := s.startDev(t)
	dev.awaitLog(t, "ready https://", 1)
	must(t, dev.Stop(syscall.SIGTERM))
	return s
}

func (s *site) startDev(t *testing.T, flags ...string) *process {
	t.Helper()
	return start(t, nil, s.daemon, append([]string{"dev", "--dir", s.path("node"), "--listen", s.address}, flags...)...)
}

// newUnprovisionedSite issues a node's certificate through an intermediate CA.
func newUnprovisionedSite(t *testing.T) *site {
	t.Helper()
	s := &site{dir: t.TempDir(), address: programs.FreeAddress(t), corporate: x509.NewCertPool()}
	var err error
	s.daemon, err = programs.Build(s.dir, programs.Daemon, programs.InstalledTiming)
	must(t, err)
	issue := exec.Command("sh", "-ec", `umask 077
issue() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc "$@"; }
issue -subj /CN=Root -keyout root.key -out company-ca.pem
issue -subj /CN=Issuing -keyout issuing.key -out issuing.pem -CA company-ca.pem -CAkey root.key
issue -subj /CN=Node -keyout node.key -out node.pem -CA issuing.pem -CAkey issuing.key \
	-addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:`+publicName+`
cat node.pem issuing.pem >chain.pem
cat chain.pem node.key >keys.pem`)
	issue.Dir = s.dir
	if out, err := issue.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	s.corporate.AppendCertsFromPEM([]byte(read(t, s.path("company-ca.pem"))))
	return s
}

// config returns the node's configuration file with additional settings.
func (s *site) config(t *testing.T, settings string) []byte {
	t.Helper()
	var hsm bytes.Buffer
	inside := false
	for line := range strings.Lines(read(t, s.path("node/config.yaml"))) {
		if !strings.HasPrefix(line, " ") {
			inside = strings.HasPrefix(line, "hsm:") || strings.HasPrefix(line, "data_dir:") || strings.HasPrefix(line, "cluster:")
		}
		if inside {
			hsm.WriteString(line)
		}
	}
	return []byte(hsm.String() + "version: 1\nlisten: " + s.address + "\n" +
		"tls: {allow_tls12: true, certificate_file: " + s.path("chain.pem") + ", key_file: " + s.path("node.key") + "}\n" +
		"sign_in: {base_url: 'https://Keys.example.com:443'}\n" + settings)
}

// serve starts the node under adverse conditions: it gets SIGHUP while it reads its configuration, and its standard
// output has no reader.
func (s *site) serve(t *testing.T) {
	t.Helper()
	file := s.path("config.yaml")
	must(t, syscall.Mkfifo(file, 0o600))
	reader, stdout, err := os.Pipe()
	must(t, err)
	must(t, reader.Close())
	s.node = start(t, stdout, s.daemon, "serve", "--config", file)
	must(t, stdout.Close())
	var fifo *os.File
	s.node.await(t, "the node to open its configuration", func() bool {
		fifo, err = os.OpenFile(file, os.O_WRONLY|syscall.O_NONBLOCK, 0)
		return err == nil
	})
	must(t, s.node.Cmd.Process.Signal(syscall.SIGHUP))
	must(t, os.Remove(file))
	must(t, os.WriteFile(file, s.config(t, ""), 0o600))
	_, err = fifo.Write(s.config(t, ""))
	must(t, err)
	must(t, fifo.Close())
	s.awaitStatus(t, s.node, s.client(s.address, "127.0.0.1"), "/health/ready", http.StatusOK)
}

// reload applies settings to the running node.
func (s *site) reload(t *testing.T, settings string) {
	t.Helper()
	const reloaded = "configuration reloaded"
	before := strings.Count(read(t, s.node.log), reloaded)
	must(t, os.WriteFile(s.path("config.yaml"), s.config(t, settings), 0o600))
	must(t, s.node.Cmd.Process.Signal(syscall.SIGHUP))
	s.node.awaitLog(t, reloaded, before+1)
}

// client returns a transport that trusts only the corporate CA, and connects to address from a loopback address.
func (s *site) client(address, from string) *http.Transport {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	return &http.Transport{
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return dialer.DialContext(ctx, network, address)
		},
		TLSClientConfig: &tls.Config{RootCAs: s.corporate}, DisableKeepAlives: true,
	}
}

// get requests a path at the public name. It returns the status 0 if the request fails.
func get(t *testing.T, transport http.RoundTripper, path string) (status int, body string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+publicName+path, nil)
	must(t, err)
	response, err := transport.RoundTrip(request)
	if err != nil {
		return 0, err.Error()
	}
	content, err := io.ReadAll(response.Body)
	must(t, errors.Join(err, response.Body.Close()))
	return response.StatusCode, string(content)
}

func (s *site) awaitStatus(t *testing.T, p *process, transport http.RoundTripper, path string, want int) {
	t.Helper()
	p.await(t, path, func() bool {
		status, _ := get(t, transport, path)
		return status == want
	})
}
