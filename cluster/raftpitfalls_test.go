package cluster

import (
	"context"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"math"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/cluster/storage"
	"cryptoserve/tools/dev/testenv"
)

// TestUnsafeRaftCallsAreNotUsed checks that the package avoids the Raft APIs that do not guarantee freshness or that
// lose the membership.
func TestUnsafeRaftCallsAreNotUsed(t *testing.T) {
	testenv.Convention(t)
	closed := map[string]string{
		"VerifyLeader":           "it counts answers to requests from before the call, and nodes without a vote",
		"LastContact":            "heartbeats refresh it while the log or the state machine stands still",
		"RestoreCommittedLogs":   "it loses the membership",
		"CommitTrackingLogStore": "it is what RestoreCommittedLogs needs",
	}
	here, err := filepath.Glob("*.go")
	below, other := filepath.Glob("storage/*.go")
	files := append(here, below...)
	if err := errors.Join(err, other); err != nil || len(files) < 20 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	for _, path := range files {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if name, ok := n.(*ast.Ident); ok && closed[name.Name] != "" {
				t.Errorf("%s uses %s: %s", path, name.Name, closed[name.Name])
			}
			return true
		})
	}
	if _, ok := new(storage.Store).Logs().(interface{ SetCommitIndex(uint64) error }); ok {
		t.Error("the log store tracks the commit index")
	}
}

// TestLeaseDoesNotRelyOnLastContact checks that the lease of a follower with a hung log store expires although
// heartbeats keep arriving.
func TestLeaseDoesNotRelyOnLastContact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hang atomic.Pointer[string]
		release := make(chan struct{})
		g := newTestClusterWith(t, 3, func(c *Config) { c.wrapStores = withHangingLog(c.NodeID, &hang, release) })
		defer close(release)
		ill := g.follower()
		hang.Store(&ill.cfg.NodeID)
		eventually(t, "its lease has run out", func() bool { return ill.Expired(ill.Lease()) })
		if s := ill.Status(); s.Healthy || s.Reason == "" {
			t.Fatalf("status: got %+v, want unhealthy with a reason", s)
		}
		hang.Store(nil)
	})
}

// withHangingLog makes a node's log writes block while hang points to its ID.
func withHangingLog(id string, hang *atomic.Pointer[string], release <-chan struct{}) func(raft.LogStore, raft.StableStore) (raft.LogStore, raft.StableStore) {
	return func(l raft.LogStore, s raft.StableStore) (raft.LogStore, raft.StableStore) {
		return &faultyLogs{l, func(next func() error) error {
			for p := hang.Load(); p != nil && *p == id; p = hang.Load() {
				select {
				case <-release:
					return next()
				case <-time.After(5 * time.Millisecond):
				}
			}
			return next()
		}}, s
	}
}

// awaitFailureWith waits until the node stops with an error that contains why.
func (g *testCluster) awaitFailureWith(n *Node, why string) {
	g.t.Helper()
	select {
	case err := <-n.Failed():
		if !strings.Contains(err.Error(), why) {
			g.t.Fatalf("it stopped with %v", err)
		}
	case <-testContext(g.t).Done():
		g.t.Fatal("it goes on")
	}
}

// TestLeaderWaitsForALateFollower checks that the leader keeps running when one follower cannot write and the other
// takes seconds, as after a restart. Otherwise each new leader would stop in turn.
func TestLeaderWaitsForALateFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full, late atomic.Pointer[string]
		g := newTestClusterWith(t, 3, func(c *Config) {
			id := c.NodeID
			c.wrapStores = func(l raft.LogStore, s raft.StableStore) (raft.LogStore, raft.StableStore) {
				return &faultyLogs{l, func(next func() error) error {
					if p := full.Load(); p != nil && *p == id {
						return errors.New("no space left on device")
					}
					if p := late.Swap(nil); p != nil && *p == id {
						time.Sleep(6 * time.Second)
					} else if p != nil {
						late.Store(p)
					}
					return next()
				}}, s
			}
		})
		leader := g.leader()
		one := g.other(leader)
		two := g.other(leader, one)
		full.Store(&one.cfg.NodeID)
		late.Store(&two.cfg.NodeID)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := leader.Propose(ctx, statetest.LeaseOne); err != nil {
			t.Error(err)
		}
		if err := leader.stoppedErr(); err != nil {
			t.Errorf("the leader stopped: %v", err)
		}
		full.Store(nil)
	})
}

// TestWatchdogToleratesSlowFollowers checks that the watchdog does not stop a leader after quorum loss or in a
// single-node cluster.
func TestWatchdogToleratesSlowFollowers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		g.net.Isolate(g.leader().cfg.NodeID)
		for _, n := range g.nodes {
			g.net.Isolate(n.cfg.NodeID)
		}
		time.Sleep(2 * g.config(1, false).timing().stall)
		for _, n := range g.nodes {
			if err := n.stoppedErr(); err != nil {
				t.Fatal(err)
			}
		}
		var hang atomic.Pointer[string]
		one := newTestClusterWith(t, 1, func(c *Config) { c.wrapStores = withHangingLog(c.NodeID, &hang, nil) }).leader()
		hang.Store(&one.cfg.NodeID)
		go func() { _, _ = one.Propose(t.Context(), statetest.LeaseOne) }()
		eventually(t, "it is not healthy", func() bool { return !one.Status().Healthy })
		hang.Store(nil)
		eventually(t, "it is healthy again", func() bool { return one.Status().Healthy })
		if err := one.stoppedErr(); err != nil || one.Lease() != math.MaxInt64 {
			t.Fatalf("got stop error %v, lease %v, want a running node with an unlimited lease", err, one.Lease())
		}
	})
}

// TestCloseUnderHeartbeats closes nodes while heartbeats arrive. Raft panics if its heartbeat handler uses a closed
// store.
func TestCloseUnderHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		for range 3 {
			n := g.follower()
			mustClose(t, n)
			g.start(nodeNumber(n), false)
			g.awaitVoters(3)
		}
		g.assertEqualDigests()
	})
}

// TestNetworkTransportIsWrapped checks that networked nodes also use the transport wrapper, which allows one request in
// flight.
func TestNetworkTransportIsWrapped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 2)
		for _, n := range g.nodes {
			if _, err := n.trans.AppendEntriesPipeline("b", "b"); !errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
				t.Fatalf("AppendEntriesPipeline: got %v, want raft.ErrPipelineReplicationNotSupported", err)
			}
			if n.trans.LocalAddr() != raft.ServerAddress(n.cfg.NodeID) {
				t.Fatal("the address for Raft is not the node's id")
			}
			for _, s := range n.servers() {
				if string(s.Address) != string(s.ID) {
					t.Fatalf("Raft server: got %+v, want its ID as its address", s)
				}
			}
		}
	})
}
