package clustertest

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"cryptoserve/softhsm/softhsmtest"
	"cryptoserve/tools/dev/testenv"
)

// TestMain runs the test binary as a toy node if its first argument is "toy".
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "toy" {
		fmt.Fprintln(os.Stderr, "toy:", runToy(os.Args[2:]))
		os.Exit(1)
	}
	if len(os.Args) > 2 && os.Args[1] == "behind" {
		fmt.Fprintln(os.Stderr, "behind:", runLeakCheckChild(os.Args[2]))
		os.Exit(1)
	}
	code, err := withQuickPairs(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func withQuickPairs(m *testing.M) (code int, err error) {
	dir, err := os.MkdirTemp("", "clustertest")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := softhsmtest.PreloadRSAKeys(dir); err != nil {
		return 0, err
	}
	return m.Run(), nil
}

// toy is a node of a minimal replicated service that offers the same guarantees as the real one and can be made to
// violate them. The first node is always the leader. Followers poll it for the state and may serve for one lease from
// the start of each poll.
type toy struct {
	name, dir string
	leader    string // the leader's address; empty on the leader
	lease     time.Duration
	bug       string
	client    *http.Client

	mu    sync.Mutex
	state toyState
	until time.Time                 // expiry of a follower's lease
	seen  map[string]followerStatus // follower status, tracked by the leader
}

// These are the deliberate bugs. A stale lease never expires, as if heartbeats renewed it. A lazy leader responds
// before a write is durable. A double leader creates two versions for one slow rotation. A false denial comes from a
// follower that does not ask the leader whether a grant was restored. A local read of the secret skips the leader.
const (
	bugStaleLease = "stale lease"
	bugLazy       = "lazy"
	bugDouble     = "double"
	bugDiverge    = "diverge"
	bugFalseNo    = "false no"
	bugLocalRead  = "local read"
)

type toyState struct {
	Index  uint64
	Rights map[string]bool
	Keys   map[string]uint64
}

type followerStatus struct {
	At    time.Time
	Index uint64
}

type toyRequest struct {
	Op, Object string
	Data       []byte
	Index      uint64
}

type toyResponse struct {
	Value uint64
	Data  []byte
	State *toyState
}

func runToy(args []string) error {
	f := flag.NewFlagSet("toy", flag.ContinueOnError)
	t := &toy{client: &http.Client{Timeout: 300 * time.Millisecond}, seen: map[string]followerStatus{}}
	var listen, followers string
	f.StringVar(&t.name, "name", "", "")
	f.StringVar(&t.dir, "dir", "", "")
	f.StringVar(&listen, "listen", "", "")
	f.StringVar(&t.leader, "leader", "", "")
	f.StringVar(&followers, "followers", "[]", "")
	f.StringVar(&t.bug, "bug", "", "")
	f.DurationVar(&t.lease, "lease", 0, "")
	if err := f.Parse(args); err != nil {
		return err
	}
	t.state = toyState{Rights: map[string]bool{}, Keys: map[string]uint64{}}
	if t.leader == "" {
		var list []string
		if err := json.Unmarshal([]byte(followers), &list); err != nil {
			return err
		}
		for _, name := range list {
			t.seen[name] = followerStatus{At: time.Now()}
		}
		if raw, err := os.ReadFile(t.file()); err == nil {
			if err := json.Unmarshal(raw, &t.state); err != nil {
				return err
			}
		}
	}
	l, err := net.Listen("tcp", listen)
	if err != nil {
		return err
	}
	if t.leader != "" {
		go t.follow()
	} else if t.bug == bugLazy {
		go func() {
			for range time.Tick(300 * time.Millisecond) {
				t.mu.Lock()
				_ = t.persist()
				t.mu.Unlock()
			}
		}()
	}
	terminate := make(chan os.Signal, 1)
	signal.Notify(terminate, syscall.SIGTERM)
	go func() {
		<-terminate
		os.Exit(0)
	}()
	fmt.Printf("ready http://%s\n", l.Addr())
	return http.Serve(l, t)
}

func (t *toy) file() string { return filepath.Join(t.dir, "state.json") }

// persist replaces the state on disk.
func (t *toy) persist() error {
	raw, err := json.Marshal(t.state)
	if err != nil {
		return err
	}
	f, err := os.Create(t.file() + ".new")
	if err != nil {
		return err
	}
	_, err = f.Write(raw)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(t.file()+".new", t.file())
}

func (t *toy) follow() {
	for {
		t.mu.Lock()
		index := t.state.Index
		t.mu.Unlock()
		asked := time.Now()
		if answer, status := t.ask(toyRequest{Op: "poll", Object: t.name, Index: index}); status == http.StatusOK {
			t.mu.Lock()
			if answer.State.Index >= t.state.Index {
				t.state = *answer.State
				t.until = asked.Add(t.lease)
			}
			if t.bug == bugDiverge && t.name == "n3" && t.state.Index > 20 {
				t.state.Rights["n3 only"] = true
			}
			t.mu.Unlock()
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// ask sends a request to the leader. Status 0 means that there was no response.
func (t *toy) ask(q toyRequest) (a toyResponse, status int) {
	raw, _ := json.Marshal(q)
	r, err := t.client.Post(t.leader, "application/json", bytes.NewReader(raw))
	if err != nil {
		return a, 0
	}
	defer r.Body.Close()
	if json.NewDecoder(r.Body).Decode(&a) != nil {
		return a, 0
	}
	return a, r.StatusCode
}

func (t *toy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var q toyRequest
	if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	a, status := t.handle(q)
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(a)
}

func (t *toy) handle(q toyRequest) (toyResponse, int) {
	switch q.Op {
	case "encrypt", "decrypt":
		return t.use(q)
	case "open", "digest":
		return t.look(q)
	case "poll":
		t.mu.Lock()
		defer t.mu.Unlock()
		t.seen[q.Object] = followerStatus{At: time.Now(), Index: q.Index}
		state := toyState{t.state.Index, maps.Clone(t.state.Rights), maps.Clone(t.state.Keys)}
		return toyResponse{State: &state}, http.StatusOK
	}
	local := t.bug == bugLocalRead && q.Op == "read version" && q.Object == secretName
	if t.leader != "" && !local {
		a, status := t.ask(q)
		if status == 0 {
			status = http.StatusServiceUnavailable
		}
		return a, status
	}
	return t.change(q)
}

// allowed authorizes a use of a grant by checking the lease, the state and the clock, in that order.
func (t *toy) allowed(right string) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	given := t.state.Rights[right]
	switch {
	case t.leader != "" && (t.until.IsZero() || t.bug != bugStaleLease && time.Now().After(t.until)):
		return http.StatusServiceUnavailable
	case !given:
		return http.StatusForbidden
	}
	return http.StatusOK
}

// allowedByLeader is like allowed but uses the leader's state. If the follower has not replicated the grant yet, the
// client must retry.
func (t *toy) allowedByLeader(right string) int {
	switch a, status := t.ask(toyRequest{Op: "read right", Object: right}); {
	case status != http.StatusOK || a.Value == 1:
		return http.StatusServiceUnavailable
	default:
		return http.StatusForbidden
	}
}

func (t *toy) use(q toyRequest) (a toyResponse, status int) {
	if status = t.allowed(q.Object); status == http.StatusForbidden && t.leader != "" && t.bug != bugFalseNo {
		status = t.allowedByLeader(q.Object)
	}
	if status != http.StatusOK {
		return a, status
	}
	if _, err := os.Stat(filepath.Join(t.dir, "token")); err != nil {
		return a, http.StatusServiceUnavailable
	}
	time.Sleep(time.Millisecond)
	if q.Op == "encrypt" {
		a.Data = append([]byte(q.Object+"\x00"), q.Data...)
	} else if _, plain, ok := bytes.Cut(q.Data, []byte{0}); ok {
		a.Data = plain
	}
	return a, t.allowed(q.Object)
}

func (t *toy) look(q toyRequest) (a toyResponse, status int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if q.Op == "open" {
		if _, known := t.state.Rights[q.Object]; !known {
			return a, http.StatusNotFound
		}
		_, a.Data, _ = bytes.Cut(q.Data, []byte{0})
		return a, http.StatusOK
	}
	raw, _ := json.Marshal(t.state)
	return toyResponse{Value: t.state.Index, Data: fmt.Appendf(nil, "%x", sha256.Sum256(raw))}, http.StatusOK
}

func (t *toy) change(q toyRequest) (a toyResponse, status int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := toyState{t.state.Index, maps.Clone(t.state.Rights), maps.Clone(t.state.Keys)}
	given, known := t.state.Rights[q.Object]
	switch q.Op {
	case "read right":
		if given {
			a.Value = 1
		}
		return a, http.StatusOK
	case "read version":
		return toyResponse{Value: t.state.Keys[q.Object]}, http.StatusOK
	case "create":
		t.state.Rights[q.Object] = true
	case "key":
		t.state.Keys[q.Object], t.state.Rights[q.Object] = 1, true
	case "rotate":
		t.state.Keys[q.Object]++
		if t.bug == bugDouble && t.state.Keys[q.Object]%5 == 0 {
			t.state.Keys[q.Object]++
		}
		a.Value = t.state.Keys[q.Object]
	case "revoke", "re-grant":
		if !known {
			return a, http.StatusNotFound
		}
		t.state.Rights[q.Object] = q.Op == "re-grant"
	default:
		return a, http.StatusBadRequest
	}
	t.state.Index++
	if t.bug != bugLazy {
		if err := t.persist(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			t.state = old
			return a, http.StatusServiceUnavailable
		}
	}
	if q.Op == "revoke" {
		t.fence(t.state.Index)
	}
	return a, http.StatusOK
}

// fence waits until every follower has reached index or its lease has expired. The caller must hold the lock, which is
// released while waiting.
func (t *toy) fence(index uint64) {
	for name := range t.seen {
		for {
			s := t.seen[name]
			if s.Index >= index || time.Since(s.At) > t.lease+20*time.Millisecond {
				break
			}
			t.mu.Unlock()
			time.Sleep(time.Millisecond)
			t.mu.Lock()
		}
	}
}

// toyCluster runs three toy nodes in network namespaces, with fault injection.
type toyCluster struct {
	caller *Caller
	nodes  []*Node
}

const toyLease = 250 * time.Millisecond

func startToys(t *testing.T, bug string) *toyCluster {
	t.Helper()
	requireNetwork(t)
	names := []string{"n1", "n2", "n3"}
	network := NewNetwork(t, names...)
	c := &toyCluster{caller: NewCaller(nil, time.Second)}
	t.Cleanup(c.caller.Close)
	logs := t.TempDir()
	for i, h := range network.Hosts() {
		dir := filepath.Join(t.TempDir(), "node")
		small, err := NewSmallDisk(dir, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := small.Remove(); err != nil {
				t.Error(err)
			}
		})
		token := filepath.Join(dir, "token")
		if err := os.Mkdir(token, 0o700); err != nil {
			t.Fatal(err)
		}
		args := []string{"toy", "--name", h.Name, "--dir", dir, "--listen", h.Addr.String() + ":7000", "--lease", toyLease.String(), "--bug", bug}
		if i > 0 {
			args = append(args, "--leader", "http://"+network.Hosts()[0].Addr.String()+":7000/")
		} else {
			args = append(args, "--followers", `["n2","n3"]`)
		}
		n := &Node{Name: h.Name, Network: network, Host: h, Disk: &Disk{}, Small: small, TokenDir: token}
		n.Process = NewProcess(t, Spec{Name: h.Name, Path: testBinary(t), Args: args, Host: h, Disk: n.Disk, Logs: logs, Restarts: 3})
		c.nodes = append(c.nodes, n)
		if err := n.Process.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// requireNetwork checks the requirements of a Network and of the SmallDisks that its nodes use.
func requireNetwork(t testing.TB) {
	t.Helper()
	testenv.Require(t, errors.Join(Available(), testenv.CanMount()))
}

func testBinary(t *testing.T) string {
	t.Helper()
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func (c *toyCluster) do(ctx context.Context, n *Node, q toyRequest) (toyResponse, Result) {
	url := n.URL()
	if url == "" {
		return toyResponse{}, Result{Outcome: Refused, Detail: "down"}
	}
	reply := c.caller.Do(ctx, http.MethodPost, url, "", q)
	known := reply.Result()
	a, err := Read[toyResponse](reply)
	if err == nil {
		known.Value = a.Value
	}
	return a, known
}

func (c *toyCluster) Nodes() []*Node                        { return c.nodes }
func (c *toyCluster) Leader(context.Context) (*Node, error) { return c.nodes[0], nil }
func (c *toyCluster) VerifyAudit(context.Context) error     { return nil }
func (c *toyCluster) NewKey(ctx context.Context, n *Node) (string, error) {
	name := fmt.Sprintf("key-%d", time.Now().UnixNano())
	if _, a := c.do(ctx, n, toyRequest{Op: "key", Object: name}); a.Outcome != OK {
		return "", fmt.Errorf("make a key: %v", a)
	}
	return name, nil
}

func (c *toyCluster) Settle(ctx context.Context) error {
	for _, n := range c.nodes {
		for {
			if _, a := c.do(ctx, n, toyRequest{Op: "encrypt", Object: "nothing"}); a.Detail == "403" {
				break
			}
			if err := sleep(ctx, 10*time.Millisecond); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *toyCluster) Digests(ctx context.Context) (list []Digest, err error) {
	for _, n := range c.nodes {
		d, a := c.do(ctx, n, toyRequest{Op: "digest"})
		if a.Outcome != OK {
			return list, fmt.Errorf("digest of %s: %v", n.Name, a)
		}
		list = append(list, Digest{Node: n.Name, Index: d.Value, Sum: string(d.Data)})
	}
	return list, nil
}

func (c *toyCluster) object(ctx context.Context, n *Node, op, object string) Result {
	_, a := c.do(ctx, n, toyRequest{Op: op, Object: object})
	return a
}

func (c *toyCluster) Create(ctx context.Context, n *Node, name string) Result {
	return c.object(ctx, n, "create", name)
}
func (c *toyCluster) Revoke(ctx context.Context, n *Node, right string) Result {
	return c.object(ctx, n, "revoke", right)
}
func (c *toyCluster) Grant(ctx context.Context, n *Node, right string) Result {
	return c.object(ctx, n, "re-grant", right)
}
func (c *toyCluster) Rotate(ctx context.Context, n *Node, key string) Result {
	return c.object(ctx, n, "rotate", key)
}
func (c *toyCluster) ReadGrant(ctx context.Context, n *Node, right string) Result {
	return c.object(ctx, n, "read right", right)
}
func (c *toyCluster) ReadVersion(ctx context.Context, n *Node, key string) Result {
	return c.object(ctx, n, "read version", key)
}

func (c *toyCluster) WriteSecret(ctx context.Context, n *Node) Result {
	return c.Rotate(ctx, n, secretName)
}

func (c *toyCluster) ReadSecret(ctx context.Context, n *Node) Result {
	return c.ReadVersion(ctx, n, secretName)
}

func (c *toyCluster) NewRevocable(ctx context.Context, n *Node, name string) (Revocable, error) {
	if a := c.Create(ctx, n, name); a.Outcome != OK {
		return Revocable{}, errors.New(a.Detail)
	}
	return revocableGrant(c, name), nil
}

func (c *toyCluster) Encrypt(ctx context.Context, n *Node, right string) (Ciphertext, Result) {
	plain := []byte("plaintext of " + n.Name)
	out, a := c.do(ctx, n, toyRequest{Op: "encrypt", Object: right, Data: plain})
	return Ciphertext{Right: right, Plaintext: plain, Frame: out.Data}, a
}

func (c *toyCluster) Decrypt(ctx context.Context, n *Node, right string, sealed Ciphertext) Result {
	out, a := c.do(ctx, n, toyRequest{Op: "decrypt", Object: right, Data: sealed.Frame})
	if a.Outcome == OK && !bytes.Equal(out.Data, sealed.Plaintext) {
		a.Detail = WrongPlaintext
	}
	return a
}

func (c *toyCluster) Unreadable(ctx context.Context, n *Node, list []Ciphertext) (bad []Ciphertext, err error) {
	for _, sealed := range list {
		out, a := c.do(ctx, n, toyRequest{Op: "open", Object: sealed.Right, Data: sealed.Frame})
		if a.Outcome == Unknown {
			return bad, errors.New(a.Detail)
		}
		if a.Outcome != OK || !bytes.Equal(out.Data, sealed.Plaintext) {
			bad = append(bad, sealed)
		}
	}
	return bad, nil
}

func (c *toyCluster) Missing(ctx context.Context, n *Node, names []string) (missing []string, err error) {
	for _, name := range names {
		switch _, a := c.do(ctx, n, toyRequest{Op: "open", Object: name}); a.Outcome {
		case OK:
		case Refused:
			missing = append(missing, name)
		default:
			return missing, errors.New(a.Detail)
		}
	}
	return missing, nil
}
