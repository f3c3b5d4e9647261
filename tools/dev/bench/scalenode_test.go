package bench

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

func fatalIf(b *testing.B, err error) {
	if err != nil {
		b.Helper()
		b.Fatal(err)
	}
}

func freeAddress(b *testing.B) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	fatalIf(b, err)
	fatalIf(b, l.Close())
	return l.Addr().String()
}

// eventually repeats try until it succeeds, for at most startLimit.
func eventually(b *testing.B, try func() error) {
	b.Helper()
	deadline := time.Now().Add(startLimit)
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			b.Fatalf("got %v, want success before the deadline", err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// object is a JSON request body.
type object = map[string]any

// scaleNode is a daemon or a Vault server. Its token may use every transit key and secret.
type scaleNode struct {
	*server

	dir     string
	command []string
	logins  []object // request bodies of AppRole logins
}

// newNode describes a development node without starting it.
func (s *bench) newNode(b *testing.B, flags ...string) *scaleNode {
	dir, err := os.MkdirTemp(s.dir, "node-")
	fatalIf(b, err)
	n := &scaleNode{dir: dir, command: append([]string{s.daemon, "dev", "--vault", "--dir", dir, "--listen", freeAddress(b)}, flags...)}
	b.Cleanup(n.kill)
	return n
}

// seededNode returns a stopped node with the given number of records.
func (s *bench) seededNode(b *testing.B, p population, flags ...string) *scaleNode {
	n := s.newNode(b, flags...).start(b)
	for i := range loginRoles {
		var app wire.IssuedApplication
		fatalIf(b, n.call(n.owner, "/api/v1/applications", object{
			"name": fmt.Sprintf("role-%d", i), "keyless": true,
			"secret_grants": []object{{"store": "secret", "path": "*", "read": true, "write": true}},
		}, &app))
		var issued wire.IssuedOpaqueToken
		fatalIf(b, n.call(n.owner, "/api/v1/applications/"+app.Application.ID+"/opaque-tokens", object{"approle": true}, &issued))
		n.logins = append(n.logins, object{"role_id": issued.RoleID, "secret_id": issued.SecretID})
		fatalIf(b, n.call("", loginPath, n.logins[i], nil))
	}
	for _, op := range []scaleOperation{keyCreation, firstEncryption, secretWrite} {
		fatalIf(b, n.call(n.token, op.path+templateName, op.body, nil))
	}
	fatalIf(b, n.stop())
	seed(b, n.dir, p)
	debug.FreeOSMemory() // so that this process does not collect garbage during a measurement
	return n
}

func (n *scaleNode) start(b *testing.B) *scaleNode {
	fatalIf(b, n.launch(b))
	n.token = string(readTrimmed(b, n.dir, "vault.token"))
	return n
}

func (n *scaleNode) launch(b *testing.B) (err error) {
	n.server, err = start(b.Context(), filepath.Base(n.dir), n.dir, n.command[0], n.command[1:]...)
	return err
}

func (n *scaleNode) kill() {
	if n.server != nil {
		_ = n.Stop(syscall.SIGKILL)
	}
}

// call sends a request that is not measured: a POST, or a GET if body is nil. response may be nil.
func (s *server) call(token, path string, body object, response any) error {
	if body == nil {
		return s.send(http.MethodGet, token, path, nil, response)
	}
	return s.send(http.MethodPost, token, path, body, response)
}

// send is like call for any method.
func (s *server) send(method, token, path string, body object, response any) error {
	encoded := &bytes.Buffer{}
	if body != nil {
		if err := json.NewEncoder(encoded).Encode(body); err != nil {
			return err
		}
	}
	req, err := http.NewRequest(method, "https://"+s.address+path, encoded)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", jsonType)
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	client := http.Client{Timeout: startLimit, Transport: &http.Transport{TLSClientConfig: s.tls, DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return fmt.Errorf("%w\n%s", err, s.log)
	}
	defer resp.Body.Close()
	content, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s %s: status %d: %.300s\n%s", s.name, path, resp.StatusCode, content, s.log)
	}
	if err != nil || response == nil {
		return err
	}
	return json.Unmarshal(content, response)
}

// totalCPU returns the CPU time of the live threads of the process and its children, such as the PKCS#11 helper process.
// Unlike cpu, it is precise enough for a few hundred requests.
func (s *server) totalCPU(b *testing.B) (total time.Duration) {
	for pids := []string{fmt.Sprint(s.Cmd.Process.Pid)}; len(pids) > 0; pids = pids[1:] {
		threads, err := filepath.Glob("/proc/" + pids[0] + "/task/*")
		fatalIf(b, err)
		for _, thread := range threads {
			stat, _ := os.ReadFile(thread + "/schedstat") // the thread may have exited
			children, _ := os.ReadFile(thread + "/children")
			var used time.Duration
			_, _ = fmt.Sscan(string(stat), &used)
			total, pids = total+used, append(pids, strings.Fields(string(children))...)
		}
	}
	if total == 0 {
		b.Fatalf("%s has exited, or the kernel lacks /proc/PID/schedstat:\n%s", s.name, s.log)
	}
	return total
}

func (s *server) peakMB(b *testing.B) float64 {
	peak, err := s.memory("VmHWM")
	fatalIf(b, err)
	return float64(peak) / 1e6
}

// startupCost returns the cost of a start that has just completed.
func (s *server) startupCost(b *testing.B) metrics {
	return metrics{"ready-cpu-s": s.totalCPU(b).Seconds(), "ready-s": s.started.Seconds(), "ready-peak-MB": s.peakMB(b)}
}

// scaleOperation is a request of the Vault API. Except for a login, a record's name and the suffix follow its path.
type scaleOperation struct {
	name, path string
	body       object
	suffix     string
}

const loginPath = "/v1/auth/approle/login"

var (
	keyCreation     = scaleOperation{"create-key", "/v1/transit/keys/", object{}, ""}
	firstEncryption = scaleOperation{"first-encryption", "/v1/transit/encrypt/", object{"plaintext": plaintext(goalSize)}, ""}
	appRoleLogin    = scaleOperation{name: "login", path: loginPath}
	secretWrite     = scaleOperation{"write-secret", "/v1/secret/data/", object{"data": object{"v": strings.Repeat("x", 1016)}}, ""}
)

// each performs op once for each of count customers, starting with the given one. It excludes the TLS handshakes.
func (n *scaleNode) each(b *testing.B, op scaleOperation, first, count, connections int) slice {
	requests := make([][]byte, count)
	for i := range requests {
		if op.path == loginPath {
			requests[i] = request(b, n.server, loginPath, n.logins[i%len(n.logins)])
			requests[i] = bytes.Replace(requests[i], []byte("Authorization: Bearer "+n.token+"\r\n"), nil, 1)
		} else {
			requests[i] = request(b, n.server, op.path+customer(first+i)+op.suffix, op.body)
		}
	}
	conns, errs := make([]*conn, connections), make([]error, connections)
	for i := range conns {
		conns[i], errs[i] = dial(b.Context(), n.server)
		fatalIf(b, errs[i])
		defer conns[i].Close()
	}
	latencies := make([]time.Duration, count)
	var workers sync.WaitGroup
	before, began := n.totalCPU(b), time.Now()
	for w, c := range conns {
		workers.Go(func() {
			for i := w; i < count && errs[w] == nil; i += connections {
				sent := time.Now()
				_, errs[w] = c.do(requests[i])
				latencies[i] = time.Since(sent)
			}
		})
	}
	workers.Wait()
	if err := errors.Join(errs...); err != nil {
		b.Fatalf("%s, %s: %v", n.name, op.name, err)
	}
	return slice{elapsed: time.Since(began), cpu: n.totalCPU(b) - before, latencies: latencies}
}

// verifySeed checks that the daemon serves the seeded records. Encryption alone would create a missing key.
func (n *scaleNode) verifySeed(b *testing.B, p population) {
	if p.keys > 0 {
		fatalIf(b, n.call(n.token, keyCreation.path+customer(0), nil, nil))
	}
	if p.secrets > 0 {
		fatalIf(b, n.call(n.token, secretWrite.path+customer(0), nil, nil))
	}
}
