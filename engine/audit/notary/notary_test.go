package notary

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/audit/witness"
	"cryptoserve/engine/fault"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cluster is a set of nodes whose notaries are connected to each other.
type cluster struct {
	t *testing.T

	mu    sync.Mutex
	known map[string]*Signed // by origin
	nodes map[string]*node
}

type node struct {
	name   string
	config Config
	dir    string
	log    *audit.Log
	*Notary
}

func newCluster(t *testing.T, names ...string) *cluster {
	c := &cluster{t: t, known: map[string]*Signed{}, nodes: map[string]*node{}}
	for _, name := range names {
		token, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		check(t, err)
		_, memory, err := ed25519.GenerateKey(nil)
		check(t, err)
		_, cosigner, err := ed25519.GenerateKey(nil)
		check(t, err)
		n := &node{name: name, dir: t.TempDir()}
		n.config = Config{
			Cluster: "bank", Node: name, HSMKey: token, MemoryKey: memory, Cosigner: cosigner, Keys: c.keys, Record: c.record,
			Witnesses: func() []Witness { return c.others(name) }, WitnessTimeout: time.Minute,
		}
		c.nodes[name] = n
		n.open(t)
	}
	t.Cleanup(func() {
		for _, n := range c.nodes {
			n.close(t)
		}
	})
	return c
}

func (n *node) open(t *testing.T) {
	t.Helper()
	var err error
	n.log, err = audit.Open(audit.Config{Dir: filepath.Join(n.dir, "audit"), Node: n.name, SegmentBytes: 640 << 10, StatementCopy: n.statement()})
	check(t, err)
	n.config.Log, n.config.Dir = n.log, filepath.Join(n.dir, "notary")
	n.Notary, err = Open(n.config)
	check(t, err)
}

func (n *node) statement() string { return filepath.Join(n.dir, "audit-statement") }

func (n *node) close(t *testing.T) {
	t.Helper()
	check(t, n.Close())
	check(t, n.log.Close())
}

func (n *node) append(t *testing.T, count int) (last audit.Receipt) {
	t.Helper()
	for range count {
		var err error
		last, err = n.log.Append(&audit.Record{Action: "crypto.encrypt", Result: audit.Success})
		check(t, err)
	}
	return last
}

func (c *cluster) keys(origin string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.known[origin]; s != nil {
		return s.Keys
	}
	return nil
}

func (c *cluster) record(_ context.Context, s *Signed) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if before := c.known[s.Origin]; before != nil && (s.N < before.N || s.N == before.N && s.Hash != before.Hash) { // as cluster/state does
		return fault.New(fault.Conflict, "test", "the cluster knows another log")
	}
	c.known[s.Origin] = s
	return nil
}

func (c *cluster) others(name string) (list []Witness) {
	for other, n := range c.nodes {
		if other != name {
			list = append(list, Witness{Key: n.cosigner.Key(), Post: func(ctx context.Context, body []byte) (int, []byte, error) { return n.HandleAddCheckpoint(ctx, body) }})
		}
	}
	return list
}

func (c *cluster) policy() *checkpoint.Policy {
	c.t.Helper()
	var nodes []checkpoint.Node
	for _, s := range c.known {
		nodes = append(nodes, checkpoint.Node{Log: s.Keys, Witness: s.Witness})
	}
	file, err := checkpoint.ClusterPolicy(nodes, nil)
	check(c.t, err)
	p, err := checkpoint.ParsePolicy(file)
	check(c.t, err)
	return p
}

func TestNodesCosignEachOther(t *testing.T) {
	c := newCluster(t, "a", "b", "c")
	for i := range 3 {
		for _, n := range c.nodes {
			receipt := n.append(t, 1+300*i)
			check(t, n.round(t.Context()))
			s := n.Newest()
			if s.Next() != receipt.Sequence+1 || n.missing > 0 || n.Forked() {
				t.Fatalf("%s: %d records after %v, %d cosignatures are missing", n.name, s.N, receipt, n.missing)
			}
		}
	}
	policy := c.policy()
	for _, n := range c.nodes {
		head, err := policy.Check(n.Newest().Text)
		check(t, err)
		receipt := n.append(t, 1)
		check(t, n.round(t.Context()))
		file, err := n.Prove(t.Context(), receipt)
		check(t, err)
		proof, err := checkpoint.ParseProof(file)
		check(t, err)
		later, err := proof.Check(receipt.Hash[:], policy)
		check(t, err)
		if later.N != head.N+1 || later.Origin != checkpoint.Origin("bank", n.name) {
			t.Errorf("%+v after %+v", later, head)
		}
		receipt.Hash[0]++
		if _, err := n.Prove(t.Context(), receipt); fault.Of(err) != fault.NotFound {
			t.Errorf("a record that was never written: %v", err)
		}
	}
}

// A node with an empty log cosigns for the others as soon as the cluster accepts its key.
func TestIdleNodeIsKnown(t *testing.T) {
	c := newCluster(t, "a")
	n := c.nodes["a"]
	n.Record = func(context.Context, *Signed) error { return fault.New(fault.Unavailable, "test", "no quorum") }
	if err := n.round(t.Context()); fault.Of(err) != fault.Unavailable {
		t.Fatalf("without a quorum: got %v, want Unavailable", err)
	}

	n.Record = c.record
	check(t, n.round(t.Context()))
	s := c.known[checkpoint.Origin("bank", "a")]
	if s == nil || s.N != 0 || s.Witness != n.cosigner.Key() {
		t.Fatalf("the cluster knows %+v", s)
	}
	receipt := n.append(t, 3)
	check(t, n.round(t.Context()))
	if s := n.Newest(); s.Next() != receipt.Sequence+1 || n.missing > 0 {
		t.Errorf("%+v after %v", s.Head, receipt)
	}
}

// TestRollbackIsDetected rolls a node's disk back to an older copy. The next checkpoint reveals the rollback.
func TestRollbackIsDetected(t *testing.T) {
	c := newCluster(t, "a", "b", "c")
	for _, n := range c.nodes {
		n.append(t, 10)
		check(t, n.round(t.Context()))
	}
	n := c.nodes["a"]
	n.close(t)
	old := filepath.Join(t.TempDir(), "old")
	check(t, os.CopyFS(old, os.DirFS(n.dir)))
	n.open(t)
	n.append(t, 5)
	check(t, n.round(t.Context()))
	n.close(t)

	n.dir = old
	n.open(t)
	n.append(t, 2)
	check(t, n.round(t.Context()))
	if !n.Forked() {
		t.Error("the node does not know that its log is shorter than it was")
	}
	n.append(t, 10)
	check(t, n.round(t.Context()))
	if !n.Forked() {
		t.Error("the node does not know any more that its log was put back, since it has grown past that")
	}
	for _, name := range []string{"b", "c"} {
		if recorded := c.nodes[name].ForkedLogs(); !slices.ContainsFunc(recorded, func(s string) bool { return strings.Contains(s, "bank/a") }) {
			t.Errorf("%s says %q", name, recorded)
		}
	}
	if _, err := c.policy().Check(n.Newest().Text); err == nil {
		t.Error("the checkpoint of the old copy satisfies the policy")
	}
}

// The documented procedure restores cosigning for a log that was rolled back.
func TestLogRestartsAfterGap(t *testing.T) {
	c := newCluster(t, "a", "b")
	for _, n := range c.nodes {
		n.append(t, 10)
		check(t, n.round(t.Context()))
	}
	n := c.nodes["a"]
	saved := n.append(t, 1)
	check(t, n.round(t.Context()))
	file, err := n.Prove(t.Context(), saved)
	check(t, err)
	former := n.Newest().Keys
	key := n.config.HSMKey
	keeper, err := audit.NewRetentionWorker(audit.RetentionConfig{Log: n.log, Key: key})
	check(t, err)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		keeper.Run(ctx)
	}()
	for _, err := os.Stat(n.statement()); err != nil; _, err = os.Stat(n.statement()) {
		time.Sleep(time.Millisecond)
	}
	stop()
	<-ended
	n.close(t)
	check(t, os.RemoveAll(filepath.Join(n.dir, "audit")))
	n.open(t)
	receipt := n.append(t, 1)
	check(t, n.round(t.Context()))
	s := n.Newest()
	if s.First != receipt.Sequence || s.N != 1 || n.missing > 0 || n.Forked() {
		t.Errorf("%+v after %v, %d cosignatures are missing", s.Head, receipt, n.missing)
	}
	if recorded := c.nodes["b"].ForkedLogs(); len(recorded) > 0 {
		t.Errorf("the other node says %q", recorded)
	}

	b := c.nodes["b"].Newest()
	policy, err := checkpoint.ClusterPolicy([]checkpoint.Node{{Log: s.Keys, Witness: s.Witness}, {Log: b.Keys, Witness: b.Witness}}, nil, former...)
	check(t, err)
	today, err := checkpoint.ParsePolicy(policy)
	check(t, err)
	proof, err := checkpoint.ParseProof(file)
	check(t, err)
	if _, err := proof.Check(saved.Hash[:], today); err != nil {
		t.Errorf("a proof from before does not hold with the policy of today: %v", err)
	}
	if _, err := today.Check(s.Text); err != nil {
		t.Errorf("the newest checkpoint: %v", err)
	}
}

func TestFilesAreThoseOfATiledLog(t *testing.T) {
	c := newCluster(t, "a")
	n := c.nodes["a"]
	n.append(t, 700)
	check(t, n.round(t.Context()))
	head := n.Newest().Head
	hashes := tlog.TileHashReader(head.Tree, files{n.Notary})
	for _, i := range []int64{0, 255, 256, 511, 699} {
		proof, err := tlog.ProveRecord(head.N, i, hashes) // which checks each tile that it reads
		check(t, err)
		entry, err := n.File("tile/entries/00" + string(rune('0'+i/256)) + map[bool]string{true: ".p/188"}[i >= 512])
		check(t, err)
		leaf := entry[i%256*34+2:][:32]
		check(t, tlog.CheckRecord(proof, head.N, head.Hash, i, tlog.RecordHash(leaf)))
	}
	for _, path := range []string{
		"", "check", "tile/entries/x072/x057/x594/x037/x927/935", "tile/0/x072/x057/x594/x037/x927/936", "checkpoint/", "tile", "tile/0/", "tile/0/003", "tile/0/002", "tile/0/002.p/189", "tile/1/000", "tile/9/000.p/1", "tile/data/000",
		"tile/entries/002", "tile/0/x000/000", "tile/-1/000", "tile/8/0/000", "tile/0/../0/000",
	} {
		if b, err := n.File(path); fault.Of(err) != fault.NotFound {
			t.Errorf("%q: %d bytes, %v", path, len(b), err)
		}
	}
}

// files reads the tiles of a notary as a public monitor does.
type files struct{ *Notary }

func (files) Height() int                     { return 8 }
func (files) SaveTiles([]tlog.Tile, [][]byte) {}

func (f files) ReadTiles(tiles []tlog.Tile) (data [][]byte, err error) {
	for _, t := range tiles {
		path := strings.Replace(t.Path(), "tile/8/", "tile/", 1)
		b, err := f.File(path)
		if err != nil {
			return nil, err
		}
		data = append(data, b)
	}
	return data, nil
}

func TestProofWaitsForACheckpoint(t *testing.T) {
	c := newCluster(t, "a")
	n := c.nodes["a"]
	receipt := n.append(t, 3)
	proved := make(chan error, 1)
	go func() {
		_, err := n.Prove(t.Context(), receipt)
		proved <- err
	}()
	check(t, n.round(t.Context()))
	check(t, <-proved)
	receipt.Sequence += 100
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := n.Prove(ctx, receipt); fault.Of(err) != fault.NotFound {
		t.Errorf("got %v, want NotFound", err)
	}
}

// outside is an external witness served over HTTP. Tests can override its responses.
type outside struct {
	Witness
	dir      string
	response http.HandlerFunc // instead of the witness
}

func newOutside(t *testing.T, keys func(origin string) []note.Verifier) *outside {
	t.Helper()
	_, key, err := ed25519.GenerateKey(nil)
	check(t, err)
	cosigner, err := checkpoint.NewCosigner("witness.example/w", key)
	check(t, err)
	o := &outside{dir: t.TempDir()}
	w, err := witness.Open(witness.Config{Dir: o.dir, Cosigner: cosigner, Keys: keys})
	check(t, err)
	t.Cleanup(w.Close)
	handler := w.Handler(func(err error) { t.Error(err) })
	server := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if o.response != nil {
			o.response(rw, r)
			return
		}
		handler.ServeHTTP(rw, r)
	}))
	t.Cleanup(server.Close)
	o.Witness = Witness{Key: cosigner.Key(), Post: witness.PostTo(server.Client(), server.URL), Latest: witness.LatestFrom(server.Client(), server.URL)}
	return o
}

// An external witness must back its rejection with a checkpoint that the log signed.
func TestOutsideWitnessHasToProveItsClaim(t *testing.T) {
	c := newCluster(t, "a")
	n := c.nodes["a"]
	o := newOutside(t, func(origin string) []note.Verifier { return n.keysOf(origin) })
	witnesses := func() []Witness { return []Witness{o.Witness} }
	n.close(t)
	n.config.Witnesses = witnesses
	n.open(t)
	n.append(t, 10)
	check(t, n.round(t.Context()))
	if n.missing > 0 {
		t.Fatal("the witness did not cosign")
	}
	genuine := n.Newest().Text
	n.close(t)
	old := filepath.Join(t.TempDir(), "old")
	check(t, os.CopyFS(old, os.DirFS(n.dir)))
	n.open(t)

	round := func(what string, broken bool) {
		t.Helper()
		n.append(t, 1)
		check(t, n.round(t.Context()))
		if n.Forked() != broken {
			t.Errorf("%s: broken is %v", what, n.Forked())
		}
	}
	refuse := func(status int, text string) http.HandlerFunc {
		return func(rw http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				http.Error(rw, text, status)
				return
			}
			_, _ = rw.Write(genuine)
		}
	}
	o.response = refuse(http.StatusConflict, "1000000")
	round("a number alone", false)
	o.response = refuse(http.StatusUnprocessableEntity, "no")
	round("a refusal alone", false)
	o.response = func(rw http.ResponseWriter, _ *http.Request) { http.Error(rw, "1000000", http.StatusConflict) }
	round("no checkpoint", false)
	o.response = nil
	round("a good witness", false)

	n.close(t)
	n.dir = old
	n.open(t)
	round("an old copy", true)
	o.response = func(rw http.ResponseWriter, _ *http.Request) { rw.WriteHeader(http.StatusServiceUnavailable) }
	round("an old copy, while the witness is unreachable", true)
	o.response = nil
	n.append(t, 20)
	round("an old copy that has grown past what the witness knows", true)

	// The witness operator resets its state for this log.
	kept, err := filepath.Glob(filepath.Join(o.dir, "*.checkpoint"))
	check(t, err)
	for _, file := range kept {
		check(t, os.Remove(file))
	}
	round("cosigned again", false)
}

// An idle log is resubmitted, so that an old checkpoint replayed to an external witness is not mistaken for a rollback.
func TestIdleLogIsShownAgain(t *testing.T) {
	c := newCluster(t, "a")
	n := c.nodes["a"]
	o := newOutside(t, func(origin string) []note.Verifier { return n.keysOf(origin) })
	posted, post := 0, o.Post
	o.Post = func(ctx context.Context, body []byte) (int, []byte, error) {
		posted++
		return post(ctx, body)
	}
	n.Witnesses = func() []Witness { return []Witness{o.Witness} }
	n.append(t, 10)
	for _, tt := range []struct {
		idle time.Duration
		want int
	}{{0, 1}, {witnessRetryInterval / 2, 1}, {witnessRetryInterval, 2}, {0, 2}} {
		if s := n.Newest(); s != nil {
			earlier := *s
			earlier.At = earlier.At.Add(-tt.idle)
			n.newest.Store(&earlier)
		}
		check(t, n.round(t.Context()))
		if posted != tt.want {
			t.Errorf("after %v the witness was asked %d times, not %d", tt.idle, posted, tt.want)
		}
	}
	o.response = func(rw http.ResponseWriter, _ *http.Request) { rw.WriteHeader(http.StatusServiceUnavailable) }
	n.resubmittedAt = time.Time{}
	check(t, n.round(t.Context()))
	if n.missing == 0 {
		t.Error("nobody will say that the witness does not answer")
	}
}

// A node reports how long its log has been cosigned by fewer than half of the nodes.
func TestTooFewCosignatures(t *testing.T) {
	c := newCluster(t, "a", "b", "c")
	n := c.nodes["a"]
	all, away := n.Witnesses(), Witness{Post: func(context.Context, []byte) (int, []byte, error) { return 0, nil, errors.New("away") }}
	for i, noQuorumSince := range []bool{false, false, true, true, false} {
		now := slices.Clone(all)
		for j := range []int{0, 1, 2, 2, 0}[i] {
			now[j].Post = away.Post
		}
		n.Witnesses, n.feeders = func() []Witness { return now }, map[string]*witness.Feeder{}
		n.append(t, 1)
		check(t, n.round(t.Context()))
		if (n.Uncosigned() > 0) != noQuorumSince {
			t.Errorf("round %d: uncosigned for %v", i, n.Uncosigned())
		}
	}
}

// unavailableHSM simulates an HSM outage and recovery.
type unavailableHSM struct {
	crypto.Signer

	away bool
}

func (s *unavailableHSM) Sign(r io.Reader, digest []byte, o crypto.SignerOpts) ([]byte, error) {
	if s.away {
		return nil, errors.New("the HSM is unavailable")
	}
	return s.Signer.Sign(r, digest, o)
}

// A node without its HSM signs no checkpoints but still cosigns for others. It catches up with a single checkpoint.
func TestHSMUnavailable(t *testing.T) {
	c := newCluster(t, "a", "b")
	a, b := c.nodes["a"], c.nodes["b"]
	token := &unavailableHSM{Signer: a.HSMKey}
	a.HSMKey = token
	before := a.append(t, 3)
	check(t, a.round(t.Context()))
	token.away = true
	for range 3 {
		a.append(t, 300)
		b.append(t, 1)
		if err := a.round(t.Context()); err == nil {
			t.Fatal("signed without a token")
		}
		check(t, b.round(t.Context()))
		if a.Newest().Next() != before.Sequence+1 || b.missing > 0 {
			t.Fatalf("a signed up to %d; %d cosignatures of b are missing", a.Newest().Next()-1, b.missing)
		}
	}
	token.away = false
	last := a.append(t, 1)
	check(t, a.round(t.Context()))
	if s := a.Newest(); s.Next() != last.Sequence+1 || a.missing > 0 || a.Forked() {
		t.Errorf("%+v after %v, %d cosignatures are missing", s.Head, last, a.missing)
	}
	_, err := c.policy().Check(a.Newest().Text)
	check(t, err)
}
