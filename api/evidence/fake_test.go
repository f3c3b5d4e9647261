package evidence

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/audit/notary"
	"cryptoserve/engine/fault"
)

// startTime is the time of the first record in each log. Records are one minute apart.
var startTime = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fakeAppliance is a set of in-process nodes with real audit logs and notaries.
type fakeAppliance struct {
	nodes  map[string]*node
	tenant string // the caller's tenant; empty sees all tenants
	away   string // name of an unreachable node
	calls  int
	failAt int // number of the call that fails; 0 for none

	fingerprintsSince *time.Time // as attested

	keys sync.Map // keys of each signed log, by origin
}

type node struct {
	log  *audit.Log
	size int // target number of records
	// expired is the number of records that attestations treat as removed by retention.
	expired uint64
	note    string // as attested for a removed node, whose log gets no more tallies
	token   *ecdsa.PrivateKey
	config  notary.Config
	notary  *notary.Notary
}

// newFakeAppliance creates one node per entry of sizes, which maps node names to record counts.
func newFakeAppliance(t testing.TB, sizes map[string]int) *fakeAppliance {
	t.Helper()
	a := &fakeAppliance{nodes: map[string]*node{}}
	for name, size := range sizes {
		n := &node{size: size}
		a.nodes[name] = n
		dir := t.TempDir()
		var err error
		config := audit.Config{Dir: filepath.Join(dir, "audit"), Node: name, Durability: audit.Relaxed, Tallies: true, Unmarked: true}
		if size <= 100_000 {
			config.SegmentBytes = 640 << 10 // force multiple segments
		}
		n.log, err = audit.Open(config)
		check(t, err)
		n.token, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		check(t, err)
		n.config = notary.Config{Log: n.log, Dir: filepath.Join(dir, "notary"), Cluster: "bank", Node: name, HSMKey: n.token}
		n.config.WitnessTimeout = time.Minute
		_, n.config.MemoryKey, err = ed25519.GenerateKey(nil)
		check(t, err)
		_, n.config.Cosigner, err = ed25519.GenerateKey(nil)
		check(t, err)
		n.config.Keys = func(origin string) []string {
			keys, _ := a.keys.Load(origin)
			list, _ := keys.([]string)
			return list
		}
		n.config.Record = func(_ context.Context, s *notary.Signed) error {
			a.keys.Store(s.Origin, s.Keys)
			return nil
		}
		n.append(t, size-1)
		t.Cleanup(func() { check(t, n.log.Close()) })
	}
	return a
}

// witnesses returns all nodes other than n as witnesses.
func (a *fakeAppliance) witnesses(t testing.TB, n *node) (list []notary.Witness) {
	for name, other := range a.nodes {
		if other != n {
			cosigner, err := checkpoint.NewCosigner(checkpoint.Origin("bank", name)+"/witness", other.config.Cosigner)
			check(t, err)
			list = append(list, notary.Witness{Key: cosigner.Key(), Post: other.notary.HandleAddCheckpoint})
		}
	}
	return list
}

func (n *node) append(t testing.TB, count int) {
	t.Helper()
	for range count {
		i := n.log.Status().Sequence
		_, err := n.log.Append(&audit.Record{
			Time: startTime.Add(time.Duration(i) * time.Minute), Tenant: fmt.Sprint("tenant-", i%3), Subject: "app_1", Action: "crypto.encrypt",
			Context: "user-pii", In: int(i), Result: audit.Success,
		})
		check(t, err)
		if n.size > 100_000 && i%8192 == 0 { // a benchmark
			check(t, n.log.Tally(t.Context(), startTime))
		}
	}
}

// sign makes each notary sign its whole log and cosign the other logs.
func (a *fakeAppliance) sign(t testing.TB) {
	t.Helper()
	for _, n := range a.nodes {
		if n.notary == nil {
			n.config.Witnesses = func() []notary.Witness { return a.witnesses(t, n) }
			var err error
			n.notary, err = notary.Open(n.config)
			check(t, err)
			t.Cleanup(func() { check(t, n.notary.Close()) })
		}
	}
	for _, n := range a.nodes {
		n.append(t, n.size-int(n.log.Status().Sequence))
		ctx, stop := context.WithCancel(context.Background())
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			n.notary.Run(ctx)
		}()
		for s := n.notary.Newest(); s == nil || s.Next() <= uint64(n.size); s = n.notary.Newest() {
			time.Sleep(time.Millisecond)
		}
		stop()
		<-ended
	}
}

var errUnreachable = errors.New("the connection is gone")

func (a *fakeAppliance) asked() error {
	if a.calls++; a.calls == a.failAt {
		return errUnreachable
	}
	return nil
}

func (a *fakeAppliance) AuditLogs(ctx context.Context, from, to time.Time) (answer wire.AuditLogsResponse, err error) {
	for _, name := range slices.Sorted(maps.Keys(a.nodes)) {
		if name == a.away {
			answer.Missing = append(answer.Missing, wire.AuditMissing{Node: name, Reason: "it does not answer"})
			continue
		}
		e, err := a.nodes[name].log.Extent(ctx, from, to)
		if err != nil {
			return answer, err
		}
		answer.Logs = append(answer.Logs, wire.AuditLog{Node: name, First: e.First, Last: e.Last})
	}
	return answer, a.asked()
}

func (a *fakeAppliance) AuditLines(ctx context.Context, q wire.AuditLinesQuery) ([]byte, error) {
	lines, err := a.nodes[q.Node].log.Lines(ctx, audit.LinesQuery{After: q.After, Last: q.Last, Tenant: a.tenant})
	return lines, cmp.Or(a.asked(), err)
}

// answerOf converts a not-found error to its API form.
func answerOf(file []byte, err error) ([]byte, error) {
	if fault.Of(err) == fault.NotFound {
		err = &client.Error{Status: http.StatusNotFound}
	}
	return file, err
}

func (a *fakeAppliance) AuditFile(_ context.Context, name, path string) ([]byte, error) {
	if err := a.asked(); err != nil {
		return nil, err
	}
	return answerOf(a.nodes[name].notary.File(path))
}

func (a *fakeAppliance) ProveRecord(ctx context.Context, receipt string) ([]byte, error) {
	of, err := audit.ParseReceipt(receipt)
	if err != nil {
		return nil, err
	}
	return answerOf(a.nodes[of.Node].notary.Prove(ctx, of))
}

func (a *fakeAppliance) AuditPolicy(context.Context) ([]byte, error) {
	var nodes []checkpoint.Node
	for _, name := range slices.Sorted(maps.Keys(a.nodes)) {
		if a.nodes[name].notary == nil {
			return nil, &client.Error{Status: http.StatusServiceUnavailable}
		}
		s := a.nodes[name].notary.Newest()
		nodes = append(nodes, checkpoint.Node{Log: s.Keys, Witness: s.Witness})
	}
	return checkpoint.ClusterPolicy(nodes, nil)
}

// runRetention runs the retention worker briefly.
func runRetention(t testing.TB, k *audit.RetentionWorker) {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer stop()
	k.Run(ctx)
}
