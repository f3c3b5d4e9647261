package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/cluster/fence"
	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/record/command"
	"cryptoserve/tools/dev/testenv"
)

// The tests in this file run in virtual time.

// split creates a context on one node only, outside the log, as an interrupted restore of a released version did.
func split(t *testing.T, n *Node, name string) {
	t.Helper()
	n.fsm.updateLayout(n.fsm.db, func(txn *memdb.Txn) {
		if out := state.Apply(txn, 0, statetest.NewContext("ten-a", name, statetest.KeyID(name, 1))); out.Refused != 0 {
			t.Errorf("context creation: got %+v, want success", out)
		}
	})
}

func hasSplitKey(n *Node, name string) bool {
	return n.View().Tenant("ten-a").Version(statetest.KeyID(name, 1)) != nil
}

// reopen closes a node and starts it again.
func (g *testCluster) reopen(i int) *Node {
	g.t.Helper()
	mustClose(g.t, g.nodes[nodeID(i)])
	return g.start(i, false)
}

func numberOf(n *Node) int { return int(n.cfg.NodeID[len(n.cfg.NodeID)-1] - '0') }

// awaitAgreement waits until every node has seen all members agree. A member that has just restarted or installed a
// snapshot can miss a comparison, so it requests further ones.
func (g *testCluster) awaitAgreement() {
	g.t.Helper()
	since, due := time.Now(), time.Now()
	eventually(g.t, "all nodes see equal digests", func() bool {
		if !time.Now().Before(due) {
			g.leader().Digests(testContext(g.t))
			due = time.Now().Add(2 * time.Second)
		}
		for _, n := range g.nodes {
			if s := n.Status().Digests; s.AgreedAt.Before(since) || len(s.Differing) > 0 || s.DivergedAt != 0 {
				return false
			}
		}
		return true
	})
}

// awaitStopped waits until n has stopped for its diverged state, and checks that it does nothing any more.
func (g *testCluster) awaitStopped(n *Node) {
	g.t.Helper()
	eventually(g.t, "the diverged node stops", func() bool { return n.Status().Digests.DivergedAt != 0 })
	applied := n.View().Applied()
	time.Sleep(fence.ShortLease)
	s := n.Status()
	if s.Healthy || s.Leader || s.Applied != applied || n.Lease() != 0 || n.Replicating() || !strings.Contains(s.Reason, "cluster rebuild") {
		g.t.Fatalf("status %+v, lease %d", s, n.Lease())
	}
	if err := n.Barrier(testContext(g.t)); !errors.Is(err, ErrDiverged) {
		g.t.Fatalf("barrier: %v", err)
	}
	if _, err := n.Propose(testContext(g.t), useKey); !errors.Is(err, ErrDiverged) {
		g.t.Fatalf("proposal: %v", err)
	}
	select {
	case err := <-n.Failed():
		g.t.Fatalf("the process would exit instead of reporting: %v", err)
	default:
	}
}

// rebuild follows the runbook for node i, and returns the directory that was set aside.
func (g *testCluster) rebuild(i int) string {
	g.t.Helper()
	n := g.nodes[nodeID(i)]
	if _, err := Rebuild(n.cfg.Dir); !errors.Is(err, storage.ErrInUse) {
		g.t.Fatalf("rebuild of a running node: %v", err)
	}
	mustClose(g.t, n)
	aside, err := Rebuild(n.cfg.Dir)
	if err != nil {
		g.t.Fatal(err)
	}
	n = g.start(i, false)
	g.awaitReady(n)
	g.awaitAgreement()
	if s := n.Status(); !s.Healthy || s.PutBack {
		g.t.Fatalf("status after the rebuild: %+v", s)
	}
	return aside
}

var useKey = command.LeaseUsage{Key: statetest.KeyID("apple", 3), Count: 1}

// TestInvariant15DivergedNodeStops starts a node with a state that an interrupted restore has split from the others.
func TestInvariant15DivergedNodeStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		g.awaitAgreement()
		bad := g.follower()
		i := numberOf(bad)
		split(t, bad, "only-here")
		if err := bad.Snapshot(); err != nil {
			t.Fatal(err)
		}
		bad = g.reopen(i)
		if !bad.Status().Digests.AgreedAt.IsZero() {
			t.Fatal("the node claims agreement before any comparison")
		}
		g.awaitStopped(bad) // well within compareInterval
		bad = g.reopen(i)
		g.awaitStopped(bad)

		leader := g.leader()
		mustPropose(t, leader, useKey)
		if s := leader.Status().Digests; !slices.Equal(s.Differing, []string{leader.View().Member(nodeID(i)).Name}) || s.NoMajority {
			t.Fatalf("the leader reports %+v", s)
		}
		if d := leader.Digests(testContext(t))[i-1]; d.Applied == 0 || !strings.Contains(d.Reason, "cluster rebuild") {
			t.Fatalf("digest of the stopped node: %+v", d)
		}
		if _, err := Rebuild(leader.cfg.Dir); !errors.Is(err, storage.ErrNotDiverged) {
			t.Fatalf("rebuild of a healthy node: %v", err)
		}

		aside := g.rebuild(i)
		if hasSplitKey(g.nodes[nodeID(i)], "only-here") {
			t.Fatal("the rebuilt node kept its own state")
		}
		g.net.Isolate(leader.cfg.NodeID) // the rebuilt node is needed for a quorum
		mustPropose(t, g.nodes[nodeID(i)], useKey)

		cfg := testConfig(t, aside)
		cfg.NodeID = nodeID(i)
		if _, err := Recover(cfg, nil); err != nil {
			t.Fatal(err)
		}
		if kept := mustOpen(t, cfg); !hasSplitKey(kept, "only-here") || !kept.Status().Healthy {
			t.Fatal("the key that only the diverged node had cannot be recovered")
		}
	})
}

// TestInvariant15DivergedLeaderStops splits the leader of a busy cluster. A periodic comparison must find it.
func TestInvariant15DivergedLeaderStops(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g := newTestClusterWith(t, 3, func(c *Config) { c.TrailingLogs = 4 })
		g.awaitAgreement()
		bad, good := g.leader(), g.follower()
		time.Sleep(time.Second)
		split(t, bad, "only-here")
		for end := time.Now().Add(compareInterval + time.Second); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
			mustPropose(t, good, useKey)
		}
		g.awaitStopped(bad)
		if err := g.leader().Snapshot(); err != nil { // the rebuilt node needs a snapshot
			t.Fatal(err)
		}
		g.rebuild(numberOf(bad))
	})
}

// TestInvariant15NoMajority gives each voter another state. All must report it, and none may stop or spread its state.
func TestInvariant15NoMajority(t *testing.T) {
	testenv.Slow(t)
	for _, size := range []int{2, 3} {
		synctest.Test(t, func(t *testing.T) {
			g := newTestClusterWith(t, size, func(c *Config) { c.TrailingLogs = 4 })
			g.awaitAgreement()
			time.Sleep(time.Second)
			for id, n := range g.nodes {
				split(t, n, id)
			}
			since, leader := time.Now(), g.leader()
			leader.Digests(testContext(t))
			time.Sleep(time.Second)
			if err := leader.Snapshot(); err != nil {
				t.Fatal(err)
			}
			voters := g.nodes
			g.nodes = map[string]*Node{leader.cfg.NodeID: leader}
			joiner := g.join(size + 1)
			time.Sleep(5 * time.Second)
			for id, n := range voters {
				s := n.Status()
				if d := s.Digests; !s.Healthy || !d.NoMajority || len(d.Differing) != size-1 || d.AgreedAt.After(since) {
					t.Fatalf("%s: status: got %+v, want healthy, NoMajority, %d differing nodes and no new agreement",
						id, s, size-1)
				}
			}
			if joiner.View().Applied() != 0 {
				t.Fatal("the leader sent a disputed state to a new node")
			}
			for id := range voters { // the operator chooses the leader's state
				if id != leader.cfg.NodeID {
					mustPropose(t, leader, command.RemoveMember{ID: id, At: 5})
					eventually(t, "the node leaves", func() bool { return !leader.isVoter(id) })
				}
			}
			g.awaitReady(joiner)
			g.awaitAgreement()
		})
	}
}

// TestInvariant15StandbyHasNoVote checks that a standby is compared, and that it cannot make a majority.
func TestInvariant15StandbyHasNoVote(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g, standby := newStandbyCluster(t, 1)
		g.awaitAgreement()
		split(t, standby, "only-here")
		time.Sleep(compareInterval) // the log of a single voter is idle
		g.awaitStopped(standby)
		if s := g.leader().Status(); !s.Healthy || s.Digests.NoMajority || len(s.Digests.Differing) != 1 {
			t.Fatalf("the voter: %+v", s)
		}
		g.rebuild(standbyNode)
	})
	synctest.Test(t, func(t *testing.T) {
		g, _ := newStandbyCluster(t, 2)
		g.awaitAgreement()
		split(t, g.nodes[nodeID(2)], "only-here")
		g.leader().Digests(testContext(t))
		time.Sleep(time.Second)
		for id, n := range g.nodes {
			if s := n.Status(); !s.Healthy || !s.Digests.NoMajority {
				t.Fatalf("%s: status: got %+v, want healthy with NoMajority", id, s)
			}
		}
	})
}

// TestEqualNodesNeverStop compares continually during writes, a partition, an offload of imported keys, snapshot
// installations, a join and a restart.
func TestEqualNodesNeverStop(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g := newTestClusterWith(t, 3, func(c *Config) { c.TrailingLogs = 4 })
		leader, lagging := g.leader(), g.follower()
		ctx, stop := context.WithCancel(t.Context())
		var load sync.WaitGroup
		defer load.Wait()
		defer stop()
		load.Go(func() {
			for leader.sleep(ctx, 300*time.Millisecond) {
				_, _ = leader.Propose(ctx, useKey)
				_, _ = leader.appendMark(ctx)
			}
		})
		g.net.Isolate(lagging.cfg.NodeID)
		time.Sleep(time.Second)
		since := time.Now()
		importMany(t, leader)
		awaitOffload(t, leader)
		time.Sleep(digestTimeout)
		if s := leader.Status().Digests; s.AgreedAt.After(since) || len(s.Differing) > 0 {
			t.Fatalf("with an unreachable member: %+v", s)
		}
		g.net.Heal()
		g.join(4)
		g.awaitVoters(4)
		g.reopen(numberOf(lagging))
		g.awaitVoters(4)
		stop()
		load.Wait()
		g.awaitAgreement()
	})
}

// TestFailedDigestsAreNoVotes lets two of three voters fail in the same way. That is no majority against the third.
func TestFailedDigestsAreNoVotes(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		g.awaitAgreement()
		leader := g.leader()
		for _, failure := range []error{nil, errors.New("unreadable")} { // a zero digest, then an error
			for _, n := range g.nodes {
				if n == leader {
					continue
				}
				n.net.Handle(func(ctx context.Context, from, method string, request []byte) ([]byte, error) {
					if method != methodDigest {
						return n.serve(ctx, from, method, request)
					}
					zero, err := command.Marshal(digestResponse{})
					return zero, errors.Join(err, failure)
				})
			}
			since := time.Now()
			leader.Digests(testContext(t))
			time.Sleep(time.Second)
			if s := leader.Status(); !s.Healthy || len(s.Digests.Differing) > 0 || s.Digests.AgreedAt.After(since) {
				t.Fatalf("leader status: got %+v, want healthy, no differing nodes and no new agreement", s)
			}
		}
	})
}

func TestDigestOfAMark(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		n, cfg, _ := withKeysOnDisk(t)
		if got, err := n.fsm.digestAt(&markedView{view: n.View()}); err != nil || got != n.View().Digest() {
			t.Fatalf("digest %x, %v", got, err)
		}
		corruptDiskKeys(t, cfg)
		if _, err := n.fsm.digestAt(&markedView{view: n.View()}); err == nil {
			t.Fatal("a state with unreadable keys has a digest")
		}
	})
}

func TestInterruptedRebuildCompletes(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "raft")
	if _, err := Rebuild(dir); !errors.Is(err, storage.ErrNotDiverged) {
		t.Fatalf("rebuild without a directory: %v", err)
	}
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, "diverged"), []byte("damaged"), 0o600)); err != nil {
		t.Fatal(err)
	}
	if _, err := Rebuild(dir); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(dir, dir+".new"); err != nil { // as after a crash between the two renames
		t.Fatal(err)
	}
	if _, err := Rebuild(dir); err != nil || !storage.Rebuilding(dir) {
		t.Fatalf("second call: %v", err)
	}
}
