package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"cryptoserve/appliance/test/programs"
)

// Recorder uses a released version to create and archive a node with one object of each kind.
type Recorder struct {
	Daemon  string // path to the released cryptoserved binary
	Command string // path to the released cryptoserve binary
	Work    string // an empty directory
	Legacy  string // input for import-legacy: legacy.txtar from the CLI's tests
	Log     func(format string, args ...any)
}

// Record returns the content of an archive: one of the Nodes, or ClusterArchive.
func (r Recorder) Record(ctx context.Context, archive string) ([]byte, error) {
	switch archive {
	case MainNode:
		return r.recordNode(ctx, (*populator).populate)
	case RecoveredNode:
		return r.recordNode(ctx, (*populator).populateRecovered)
	case ClusterArchive:
		return r.recordCluster(ctx)
	}
	return nil, fmt.Errorf("unknown archive; use %s, %s or %s", MainNode, RecoveredNode, ClusterArchive)
}

// recordNode creates a node and returns the archive that Unpack reads. To find the expected responses, it replays the
// recorded requests twice against the released daemon and omits the values that differ between the two runs.
func (r Recorder) recordNode(ctx context.Context, populate func(*populator, *providers)) ([]byte, error) {
	dir := filepath.Join(r.Work, "made")
	at, err := freeAddresses(recordingHost)
	if err != nil {
		return nil, err
	}
	p, err := startProviders(r.Work)
	if err != nil {
		return nil, err
	}
	defer p.stop()
	n, err := r.provision(ctx, dir, at, p)
	if err != nil {
		return nil, err
	}
	manifest := &Manifest{Tokens: map[string]string{}, Certificates: map[string]string{}, at: at}
	m := &populator{Recorder: r, ctx: ctx, node: n, dir: dir, manifest: manifest}
	m.connect()
	populate(m, p)
	if err := errors.Join(m.err, m.node.crash()); err != nil {
		return nil, err
	}
	m.manifest.MadeAt = time.Now().UTC().Truncate(time.Second)
	raw, err := pack(dir, m.manifest)
	if err != nil {
		return nil, err
	}
	var replies [2][]response
	for i := range replies {
		if replies[i], err = r.replay(ctx, raw, filepath.Join(r.Work, fmt.Sprint("copy", i))); err != nil {
			return nil, err
		}
	}
	var problems []error
	for i := range m.manifest.Requests {
		problems = append(problems, settle(&m.manifest.Requests[i], replies[0][i], replies[1][i]))
	}
	if err := errors.Join(problems...); err != nil {
		return nil, err
	}
	return pack(dir, m.manifest)
}

// initialSettings enables client certificates and passkeys. It disables audit retention, because some tests run the
// archived node at the current date.
const initialSettings = `version: 1
tls: {client_certificates: request}
sign_in: {base_url: "` + passkeyOrigin + `"}
audit: {keep: 0s, searchable: 0s}
log: {level: error}
`

// provision starts a development node that serves every protocol and has a cluster port, custodians, identity
// providers and a key store.
func (r Recorder) provision(ctx context.Context, dir string, at addresses, p *providers) (*daemonProcess, error) {
	settings := filepath.Join(r.Work, "initial.yaml")
	if err := os.WriteFile(settings, []byte(initialSettings), 0o600); err != nil {
		return nil, err
	}
	dev := []string{
		"dev", "--dir", dir, "--listen", at.api, "--cluster", at.cluster, "--name", "node-1",
		"--vault", "--kmip", at.kmip, "--log-level", "error",
	}
	n, err := r.start(ctx, append(dev, "--config", settings)...)
	if err != nil {
		return nil, err
	}
	if err := n.stop(); err != nil {
		return nil, err
	}
	ceremony := filepath.Join(dir, ceremonyDir)
	for _, args := range [][]string{
		{"custodians", "new", "--shares", "5", "--needed", "3", ceremony},
		{"custodians", "set", "--config", filepath.Join(dir, configFile), filepath.Join(ceremony, "ceremony.pem")},
	} {
		if err := r.daemon(ctx, args...); err != nil {
			return nil, err
		}
	}
	if err := errors.Join(r.createKeyStore(ctx, dir), editConfig(dir, "  providers: []\n", p.settings)); err != nil {
		return nil, err
	}
	return r.start(ctx, dev...)
}

// editConfig replaces a text in the configuration file of the node in dir.
func editConfig(dir, from, to string) error {
	path := filepath.Join(dir, configFile)
	config, err := os.ReadFile(path) // #nosec G304 -- the recorder's own directory
	if err != nil {
		return err
	}
	if !bytes.Contains(config, []byte(from)) {
		return fmt.Errorf("%s does not contain %q", path, from)
	}
	return os.WriteFile(path, bytes.Replace(config, []byte(from), []byte(to), 1), 0o600) // #nosec G703 -- as above
}

// settle sets the expected response of q to the parts that the responses a and b have in common. It fails if those
// parts lack anything that q already expects.
func settle(q *Request, a, b response) error {
	if a.status != b.status {
		return fmt.Errorf("%s %s: status %d, then %d", q.Kind, q.Name, a.status, b.status)
	}
	if q.Status != 0 && q.Status != a.status {
		return fmt.Errorf("%s %s: status %d, want %d", q.Kind, q.Name, a.status, q.Status)
	}
	q.Status = a.status
	if q.Answer == nil {
		if !bytes.Equal(a.answer, q.Bytes) || !bytes.Equal(b.answer, q.Bytes) {
			return fmt.Errorf("%s %s: the response body differs from the expected bytes", q.Kind, q.Name)
		}
		return nil
	}
	var x, y any
	if err := errors.Join(json.Unmarshal(a.answer, &x), json.Unmarshal(b.answer, &y)); err != nil {
		return fmt.Errorf("%s %s: %w", q.Kind, q.Name, err)
	}
	both, _ := commonFields(x, y)
	all, err := json.Marshal(both)
	if err != nil {
		return err
	}
	lacks, err := MissingFields(all, q.Answer)
	if err != nil {
		return err
	}
	if len(lacks) > 0 {
		return fmt.Errorf("%s %s: %s", q.Kind, q.Name, strings.Join(lacks, "; "))
	}
	if !q.partial {
		q.Answer = all
	}
	return nil
}

type response struct {
	status int
	answer []byte
}

// replay unpacks a copy of the node, starts the released daemon on it, and returns the responses to the recorded
// requests.
func (r Recorder) replay(ctx context.Context, raw []byte, dir string) (replies []response, err error) {
	m, err := unpack(raw, dir)
	if err != nil {
		return nil, err
	}
	n, err := r.start(ctx, "serve", "--config", filepath.Join(dir, configFile))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, n.stop()) }()
	if err := n.trust(dir); err != nil {
		return nil, err
	}
	for i := range m.Requests {
		q := &m.Requests[i]
		status, answer, err := m.Send(ctx, n.client, n.url, q)
		if err != nil || status >= http.StatusMultipleChoices && status != q.Status {
			return nil, fmt.Errorf("%s %s: %s %s: status %d: %.500s %w", q.Kind, q.Name, q.Method, q.Path, status, answer, err)
		}
		replies = append(replies, response{status, answer})
	}
	return replies, nil
}

// daemonProcess is a running daemon.
type daemonProcess struct {
	*programs.Process
	url    string
	client *http.Client
}

func (r Recorder) start(ctx context.Context, args ...string) (*daemonProcess, error) {
	cmd := exec.CommandContext(ctx, r.Daemon, args...) // #nosec G204 -- developer-supplied arguments
	cmd.Stdout, cmd.Stderr = programs.ToLines(), os.Stderr
	p, err := programs.Start(cmd)
	if err != nil {
		return nil, err
	}
	first, err := p.AwaitLine(0, "")
	if err != nil {
		return nil, err
	}
	return &daemonProcess{Process: p, url: strings.TrimPrefix(first, "ready ")}, nil
}

func (n *daemonProcess) stop() error { return errors.Join(n.Stop(syscall.SIGTERM), n.Wait()) }

// crash kills the daemon, so that its directory is archived as a power failure would leave it.
func (n *daemonProcess) crash() error { return n.Stop(syscall.SIGKILL) }

func (n *daemonProcess) trust(dir string) (err error) {
	n.client, err = Client(dir, time.Now)
	return err
}
