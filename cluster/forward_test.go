package cluster

import (
	"bytes"
	"context"
	"errors"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/tools/dev/testenv"
)

func leasedMessages(n *Node) uint64 {
	return n.View().Tenant("ten-a").Version(statetest.KeyID("apple", 3)).Leased
}

// forwardedEntry returns c encrypted as a member would forward it.
func forwardedEntry(t testing.TB, n *Node, c command.Command) []byte {
	t.Helper()
	data, err := n.fsm.keys.SealCommand(statetest.Encoded(c))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// TestForwards checks how the leader handles invalid and duplicate forwarded proposals.
func TestForwards(t *testing.T) { synctest.Test(t, testForwards) }

func testForwards(t *testing.T) {
	g := newTestCluster(t, 2)
	leader, follower := g.leader(), g.follower()
	ask := func(n *Node, data []byte) leaderResponse {
		t.Helper()
		return n.servePropose(testContext(t), follower.cfg.NodeID, proposeRequest{data})
	}
	once := command.Once{ID: [16]byte{1}, Command: statetest.Encoded(statetest.LeaseOne), After: leader.View().Applied()}
	good := forwardedEntry(t, follower, once)
	first := ask(leader, good)
	if first.Code != resultOK || first.Outcome.Total != 1 {
		t.Fatalf("forwarded write: got %+v, want resultOK and Total 1", first)
	}
	// logged searches the entries, because the log also grows by ticks, whose number depends on the elapsed time.
	logged := func(data []byte, after uint64) bool {
		for index := after + 1; index <= leader.raft.LastIndex(); index++ {
			var entry raft.Log
			if leader.storage.Logs().GetLog(index, &entry) == nil && entry.Type == raft.LogCommand && bytes.Equal(entry.Data, data) {
				return true
			}
		}
		return false
	}
	if !logged(good, first.Index-1) {
		t.Fatal("the accepted proposal is not in the log")
	}

	// A replayed proposal is applied once.
	r := ask(leader, good)
	if r.Code != resultOK || r.Outcome.Total != 1 || leasedMessages(leader) != 1 {
		t.Fatalf("replay: got %+v, want resultOK, Total 1 and one leased message", r)
	}
	if logged(good, first.Index) {
		t.Fatal("the proposal is in the log twice")
	}

	// A follower cannot act for other members.
	for i, c := range []command.Command{
		command.ResetMembers{Survivor: follower.cfg.NodeID, At: 9}, command.AddMember{}, command.CreateCluster{},
		command.UpdateMember{ID: leader.cfg.NodeID, Address: "192.0.2.9:8444", CommandVersion: 1 << 20},
	} {
		forged := command.Once{ID: [16]byte{2, byte(i)}, Command: statetest.Encoded(c), After: leader.View().Applied()}
		if r := ask(leader, forwardedEntry(t, follower, forged)); r.Code != resultRejected {
			t.Errorf("%T: got %+v, want resultRejected", c, r)
		}
	}
	if mayForward(follower.cfg.NodeID, command.Once{Command: statetest.Encoded(command.StartHistory{History: 7, At: 9})}) {
		t.Error("a follower may start a history")
	}
	self := command.UpdateMember{ID: follower.cfg.NodeID, Address: "192.0.2.9:8444", CommandVersion: command.LatestVersion()}
	if !mayForward(follower.cfg.NodeID, command.Once{Command: statetest.Encoded(self)}) {
		t.Error("a member cannot forward an update of its own record")
	}

	// Invalid proposals do not reach the log.
	damaged := append([]byte(nil), good...)
	damaged[len(damaged)/2] ^= 1
	another, err := storage.NewKeys(follower.cfg.StorageKey, "another cluster")
	if err != nil {
		t.Fatal(err)
	}
	foreign, err := another.SealCommand(statetest.Encoded(once))
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{
		"nothing": nil, "damaged": damaged, "in clear": statetest.Encoded(once), "of another cluster": foreign,
		"not once":       forwardedEntry(t, follower, statetest.LeaseOne),
		"a tick":         forwardedEntry(t, follower, command.Tick{}),
		"not a command":  mustSeal(t, follower, []byte("x")),
		"a later type":   mustSeal(t, follower, mustMarshal(t, map[int]any{1: 1, 2: 60000, 3: []byte{0xa0}})),
		"of version two": forwardedEntry(t, follower, command.Once{ID: [16]byte{9}, Command: statetest.Encoded(command.RecordBackup{})}),
	} {
		if r := ask(leader, data); r.Code != resultRejected || r.Detail == "" {
			t.Errorf("%s: got %+v, want resultRejected with a detail", name, r)
		}
		if leader.fsm.failure() != nil || logged(data, first.Index) {
			t.Errorf("%s: it reached the log", name)
		}
	}
	if r := ask(follower, good); r.Code != resultNotLeader {
		t.Errorf("a follower: %+v", r)
	}

	// Non-members, unknown methods and malformed requests are rejected.
	methods := []string{
		methodPropose, methodBarrier, methodReadIndex, methodTerm, methodRefresh, methodApplied, methodStatus, methodDigest, methodTransfer,
	}
	for _, method := range methods {
		if _, err := leader.serve(testContext(t), "node-9", method, nil); err == nil || !strings.Contains(err.Error(), "not an active member") {
			t.Errorf("%s: got %v, want an error containing \"not an active member\"", method, err)
		}
	}
	if _, err := leader.serve(testContext(t), follower.cfg.NodeID, "other", nil); err == nil || !strings.Contains(err.Error(), "not known") {
		t.Errorf("got %v, want an error containing \"not known\"", err)
	}
	for _, method := range methods {
		if _, err := leader.serve(testContext(t), follower.cfg.NodeID, method, []byte{0xff}); !errors.Is(err, command.ErrMalformed) {
			t.Errorf("%s: got %v, want command.ErrMalformed", method, err)
		}
	}
	if leasedMessages(leader) != 1 {
		t.Fatalf("%d were leased", leasedMessages(leader))
	}
	testTracedProposals(t, leader, follower)
	g.assertEqualDigests()
}

// testTracedProposals checks that concurrent proposals for one record each get the values of their own write.
func testTracedProposals(t *testing.T, nodes ...*Node) {
	var wait sync.WaitGroup
	for i := range 16 {
		wait.Go(func() {
			ctx, trace := command.WithTrace(testContext(t))
			out, err := nodes[i%len(nodes)].Propose(ctx, statetest.LeaseOne)
			if err != nil || trace.Index == 0 || len(trace.Writes) != 1 {
				t.Errorf("trace: got %+v, %v, want an index and one write", trace, err)
				return
			}
			old, next := trace.Writes[0].Old.(*keys.Version), trace.Writes[0].New.(*keys.Version)
			if old.Leased != out.Total-1 || next.Leased != out.Total {
				t.Errorf("lease %d was traced as %d to %d", out.Total, old.Leased, next.Leased)
			}
		})
	}
	wait.Wait()
}

func mustSeal(t testing.TB, n *Node, b []byte) []byte {
	t.Helper()
	data, err := n.fsm.keys.SealCommand(b)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func mustMarshal(t testing.TB, v any) []byte {
	t.Helper()
	b, err := command.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestMangledForwards duplicates, delays and reorders forwarded proposals and drops their responses. Each proposal must
// be applied exactly once.
func TestMangledForwards(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		follower := g.follower()
		g.net.Mangle(0.5)
		var lost atomic.Int64
		g.net.DropResponses(func(_, _, method string) bool {
			return method == methodPropose && lost.Add(1)%20 == 0
		})
		const writers, each = 8, 25
		var wait sync.WaitGroup
		for range writers {
			wait.Go(func() {
				for range each {
					ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
					if out, err := follower.Propose(ctx, statetest.LeaseOne); err != nil || out.Granted != 1 {
						t.Errorf("usage lease: got %+v, %v, want Granted 1", out, err)
					}
					cancel()
				}
			})
		}
		wait.Wait()
		g.net.Mangle(0)
		g.net.DropResponses(nil)
		time.Sleep(100 * time.Millisecond) // let delayed requests arrive
		g.assertEqualDigests()
		if got := leasedMessages(g.leader()); got != writers*each || lost.Load() < 10 {
			t.Fatalf("%d of %d took effect; %d forwards", got, writers*each, lost.Load())
		}
	})
}

// TestNoQuorum checks that, without a quorum, a proposal fails within its deadline and its outcome is reported as
// unknown.
func TestNoQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		for i := 1; i <= 3; i++ {
			g.net.Isolate(nodeID(i))
		}
		for _, n := range g.nodes {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			began := time.Now()
			_, err := n.Propose(ctx, statetest.LeaseOne)
			if kind := fault.Of(err); kind != fault.LedgerUnavailable && kind != fault.NotLeader {
				t.Errorf("got %v, want LedgerUnavailable or NotLeader", err)
			}
			if err := n.Barrier(ctx); fault.Of(err) != fault.LedgerUnavailable {
				t.Errorf("Barrier: got %v, want LedgerUnavailable", err)
			}
			if took := time.Since(began); took > 1500*time.Millisecond {
				t.Errorf("it took %v", took)
			}
			cancel()
		}
		eventually(t, "no node has a lease", func() bool {
			for _, n := range g.nodes {
				if !n.Expired(n.Lease()) {
					return false
				}
			}
			return true
		})
		for _, n := range g.nodes {
			if s := n.Status(); s.Healthy || s.Reason == "" {
				t.Errorf("status: got %+v, want unhealthy with a reason", s)
			}
		}
		g.net.Heal()
		g.awaitVoters(3)
		g.assertEqualDigests()
		if got := leasedMessages(g.leader()); got > 1 { // the leader's own proposal may have committed
			t.Fatalf("%d took effect", got)
		}
	})
}

// TestFenceInterrupted interrupts the wait after a revocation. The revocation stays committed, but the caller is told
// that some nodes may not have applied it.
func TestFenceInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		cut := g.follower()
		g.net.Isolate(cut.cfg.NodeID)
		ctx, cancel := context.WithCancel(context.Background())
		time.AfterFunc(300*time.Millisecond, cancel)
		disable := command.SetApplicationStatus{Tenant: "ten-a", Application: "app-1", Status: entity.Disabled}
		_, err := g.leader().Propose(ctx, disable)
		if fault.Of(err) != fault.LedgerUnavailable || !strings.Contains(detailOf(err), "the write was committed") {
			t.Fatalf("Propose: got %v, want LedgerUnavailable containing \"the write was committed\"", err)
		}
		if g.leader().View().Application("app-1").Status != entity.Disabled {
			t.Fatal("the change was not made")
		}
	})
}

// TestSoloNeedsNothing checks that a single-node cluster writes no ticks or outcomes and that its lease never expires.
func TestSoloNeedsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 1)
		n := g.leader()
		before := n.raft.LastIndex()
		mustPropose(t, n, statetest.LeaseOne)
		time.Sleep(300 * time.Millisecond)
		if now := n.raft.LastIndex(); now != before+1 || n.Lease() != math.MaxInt64 || n.Expired(n.Lease()) {
			t.Fatalf("the log went from %d to %d, the lease is %d", before, now, n.Lease())
		}
		if kept := allOf[state.StoredOutcome](n.View()); len(kept) != 0 {
			t.Fatalf("%d outcomes are kept", len(kept))
		}
	})
}
