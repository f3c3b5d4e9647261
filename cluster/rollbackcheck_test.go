package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

// crash stops a node abruptly, as a power failure would.
func (g *testCluster) crash(n *Node) {
	g.t.Helper()
	g.kill(n)
	mustClose(g.t, n)
}

// rollBack replaces a node's directory with an earlier copy.
func (g *testCluster) rollBack(n *Node, copied string) {
	g.t.Helper()
	if err := errors.Join(os.RemoveAll(n.cfg.Dir), os.CopyFS(n.cfg.Dir, os.DirFS(copied))); err != nil {
		g.t.Fatal(err)
	}
}

// rollbackScenario stops one of three nodes, rolls another back to before an acknowledged write, and starts both while
// the third node is down.
func rollbackScenario(t *testing.T, forgetful bool) (g *testCluster, remembers, forgot, away *Node) {
	g = newTestClusterWith(t, 3, func(c *Config) {
		c.disableRollbackGuard = forgetful
		c.Seeds = []entity.Member{member(nodeID(1)), member(nodeID(2)), member(nodeID(3))}
	})
	remembers = g.leader()
	for _, n := range g.nodes {
		if n != remembers && away == nil {
			away = n
		} else if n != remembers {
			forgot = n
		}
	}
	truncateLog(t, remembers) // its restart then loads a snapshot from before the write
	gone := away.lastPosition().Index
	g.kill(away)
	if forgetful {
		// The rollback also undoes an election. If the next leader reused that term, Raft might see no conflict.
		if err := away.storage.Stable().SetUint64([]byte("CurrentTerm"), 100); err != nil {
			t.Fatal(err)
		}
	}
	mustClose(t, away)

	eventually(t, "the others have gone on for a while", func() bool {
		ticks, _ := forgot.countTicksAfter(t.Context(), gone, "")
		return ticks == maxCountedTicks
	})
	truncateLog(t, forgot) // discard the ticks that record which nodes were present
	g.crash(forgot)
	copied := copyDir(t, forgot.cfg.Dir)
	forgot = g.start(nodeNumber(forgot), false)
	g.awaitReady(forgot)
	mustPropose(t, remembers, statetest.LeaseOne)
	g.crash(forgot)
	g.rollBack(forgot, copied)
	g.crash(remembers)
	return g, remembers, g.start(nodeNumber(forgot), false), g.start(nodeNumber(away), false)
}

// TestInvariant06ForgottenWrite checks that a rolled-back node does not vote until a majority without rollbacks is
// available.
func TestInvariant06ForgottenWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, remembers, forgot, away := rollbackScenario(t, false)
		eventually(t, "the node names the one that it needs", func() bool {
			why := forgot.Status().Voteless
			return strings.Contains(why, remembers.cfg.NodeID) && !strings.Contains(why, away.cfg.NodeID)
		})
		time.Sleep(10 * testElectionTimeout) // long enough for an election
		if forgot.leader() != "" || away.leader() != "" || !away.Expired(away.Lease()) {
			t.Fatal("nodes lead that lack a write")
		}
		back := g.start(nodeNumber(remembers), false)
		for _, n := range []*Node{back, forgot, away} {
			g.awaitReady(n)
			if leasedMessages(n) != 1 {
				t.Fatal("a write is gone")
			}
		}
		eventually(t, "all vote again", func() bool { return forgot.Status().Healthy && away.Status().Healthy && back.Status().Healthy })
		g.assertEqualDigests()
	})
}

// TestRollbackLosesWriteWithoutGuard checks that the same scenario loses the write when the guard is disabled, and what
// then happens to the node that still has the write.
func TestRollbackLosesWriteWithoutGuard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, remembers, forgot, _ := rollbackScenario(t, true)
		g.awaitReady(forgot)
		if leasedMessages(forgot) != 0 {
			t.Fatal("the write is there: the test shows nothing")
		}
		mustPropose(t, forgot, statetest.NewTenant("ten-other"))
		back := g.start(nodeNumber(remembers), false)
		select {
		case err := <-back.Failed():
			if !errors.Is(err, storage.ErrLogConflict) || !strings.Contains(err.Error(), "force-new") {
				t.Fatalf("got %v, want storage.ErrLogConflict containing \"force-new\"", err)
			}
		case <-testContext(t).Done():
			t.Fatal("a node whose applied entries are contradicted goes on")
		}
		if !back.Expired(back.Lease()) {
			t.Fatal("it still serves")
		}
		mustClose(t, back)
		delete(g.nodes, back.cfg.NodeID)
		alone, err := Recover(g.configOf(back), nil) // preserves the write that only this node has
		if err != nil || alone.Index == 0 {
			t.Fatalf("Recover: got %v, want success with a nonzero index", err)
		}
		cfg := g.configOf(back)
		cfg.Dir = copyDir(t, cfg.Dir)
		if n := mustOpen(t, cfg); leasedMessages(n) == 0 {
			t.Fatal("the write that only it has is gone")
		}
	})
}

// TestRollbackIsReported checks that a rolled-back node catches up and reports the rollback when all its peers are
// available.
func TestRollbackIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outside := t.TempDir()
		g := newTestClusterWith(t, 3, func(c *Config) {
			if c.NodeID == nodeID(2) {
				c.Outside = outside
			}
		})
		n := g.nodes[nodeID(2)]
		g.crash(n)
		copied := copyDir(t, n.cfg.Dir)
		n = g.start(2, false)
		g.awaitReady(n)
		mustPropose(t, g.leader(), statetest.LeaseOne)
		g.assertEqualDigests()
		if n.Status().PutBack {
			t.Fatal("a node that only started says that it was put back")
		}
		g.crash(n)
		g.rollBack(n, copied)
		n = g.start(2, false)
		g.awaitReady(n)
		eventually(t, "it votes again", func() bool { return n.Status().Healthy })
		if !n.Status().PutBack || leasedMessages(n) != 1 {
			t.Fatalf("status: got %+v, want PutBack and one leased message", n.Status())
		}
	})
}

// TestRecoverAfterRollback forces a new cluster from a rolled-back node. The node must not wait for the removed members
// or be detected as rolled back again.
func TestRecoverAfterRollback(t *testing.T) {
	testenv.Slow(t)
	for name, marks := range map[string]bool{"whole": true, "cut short before the mark": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				outside := t.TempDir()
				g := newTestClusterWith(t, 3, func(c *Config) {
					c.Seeds = []entity.Member{member(nodeID(1)), member(nodeID(2)), member(nodeID(3))}
					if c.NodeID == nodeID(2) {
						c.Outside = outside
					}
				})
				n := g.nodes[nodeID(2)]
				g.crash(n)
				copied := copyDir(t, n.cfg.Dir)
				n = g.start(2, false)
				g.awaitReady(n)
				time.Sleep(5 * time.Second) // grow the log by more than Recover adds
				for _, o := range []*Node{n, g.nodes[nodeID(1)], g.nodes[nodeID(3)]} {
					g.crash(o)
				}
				g.rollBack(n, copied)
				cfg := g.configOf(n)
				if !marks {
					cfg.Outside = ""
				}
				if _, err := Recover(cfg, nil); err != nil {
					t.Fatal(err)
				}
				n = g.start(2, false)
				g.awaitReady(n)
				eventually(t, "it is alone", n.solo.Load)
				if s := n.Status(); !s.Healthy || s.PutBack {
					t.Fatalf("status: got %+v, want healthy without PutBack", s)
				}
				if marks && n.storage.RolledBack() {
					t.Error("the mark outside is still that of the log that was given up")
				}
			})
		})
	}
}

// failMethod makes a node respond to a peer RPC as if it did not know the method.
func failMethod(n *Node, failing string) {
	n.net.Handle(func(ctx context.Context, from, method string, request []byte) ([]byte, error) {
		if method == failing {
			return nil, fmt.Errorf("the method %q is not known", method)
		}
		return n.serve(ctx, from, method, request)
	})
}

func TestNodesWithoutTheLeadersList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		failMethod(g.leader(), methodNodes)

		if all := g.follower().Nodes(testContext(t)); len(all) != 3 || !all[0].Healthy || !all[1].Healthy || !all[2].Healthy {
			t.Fatalf("Nodes: got %+v, want 3 healthy nodes", all)
		}
	})
}

// TestStartWithOneNodeDown checks that a node that was down for a long time catches up from the only available peer.
func TestStartWithOneNodeDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		leader, n := g.leader(), g.follower()
		g.crash(n)
		time.Sleep(5 * time.Second) // let the other nodes advance
		for _, o := range g.nodes {
			if o != n && o != leader {
				g.crash(o)
			}
		}
		g.net.Delay(20 * time.Millisecond) // slow down the catch-up
		n = g.start(nodeNumber(n), false)
		g.awaitReady(n)
		mustPropose(t, n, statetest.LeaseOne)
		if n.Status().PutBack {
			t.Error("a node that was only away says that it was put back")
		}
		g.net.Delay(0)
		time.Sleep(time.Second) // let delayed messages drain
	})
}

// truncateLog makes a node snapshot and compact its log, as it does after a key is destroyed.
func truncateLog(t testing.TB, n *Node) {
	t.Helper()
	n.fsm.pendingPurges.Add(1)
	if err := n.Compact(testContext(t)); err != nil {
		t.Fatal(err)
	}
}

// TestStartAfterReplacement replaces a member and compacts the logs while another node is down. That node must learn of
// the new member from the peers that it knows.
func TestStartAfterReplacement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		away := g.follower()
		g.crash(away)
		replaced := g.other(g.leader())
		g.join(4)
		g.awaitVoters(4)
		mustPropose(t, g.leader(), command.RemoveMember{ID: replaced.cfg.NodeID, At: 5})
		g.awaitFailure(replaced, ErrRemoved)
		g.stop(replaced)
		g.awaitVoters(3)
		for _, n := range []*Node{g.leader(), g.follower()} {
			truncateLog(t, n)
			g.crash(n)
			g.awaitReady(g.start(nodeNumber(n), false))
		}
		known := []entity.Member{member(nodeID(1)), member(nodeID(2)), member(nodeID(3))}
		var learned atomic.Pointer[[]entity.Member]
		g.adapt = func(c *Config) { c.Seeds, c.Learn = known, func(m []entity.Member) { learned.Store(&m) } }
		back := g.start(nodeNumber(away), false)
		g.awaitReady(back)
		eventually(t, "it votes again", func() bool { return back.Status().Healthy })
		if back.Status().PutBack {
			t.Error("a node that was only away says that it was put back")
		}
		if learned := learned.Load(); learned == nil || !slices.ContainsFunc(*learned, func(m entity.Member) bool { return m.ID == nodeID(4) }) {
			t.Errorf("the network is told of %+v", learned)
		}
		g.assertEqualDigests()
	})
}

// TestStartWithTruncatedPeerLog restarts a node after a long outage when its only live peer has compacted its log. The
// peer still knows which nodes the discarded ticks named, so the two can form a quorum.
func TestStartWithTruncatedPeerLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		leader, away := g.leader(), g.follower()
		dead, gone := g.other(leader, away), away.lastPosition().Index
		g.crash(away)
		time.Sleep(5 * time.Second) // let the other nodes advance
		truncateLog(t, leader)
		if first, err := leader.storage.Logs().FirstIndex(); err != nil || first <= gone+maxCountedTicks {
			t.Fatalf("the log begins at %d: %v", first, err)
		}
		if ticks, gap := leader.countTicksAfter(t.Context(), gone, dead.cfg.NodeID); ticks != maxCountedTicks || gap != 0 {
			t.Errorf("it remembers %d ticks of a node that was there, and lacks %d entries", ticks, gap)
		}
		g.crash(dead)
		back := g.start(nodeNumber(away), false)
		g.awaitReady(back)
		mustPropose(t, back, statetest.LeaseOne)
		if back.Status().PutBack {
			t.Error("a node that was only away says that it was put back")
		}
	})
}

// TestMovedMember checks that the address that a member announces at startup is used until its member record is newer.
func TestMovedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		n, moved := g.follower(), *g.leader().View().Member(g.leader().cfg.NodeID)
		address := func(want string) {
			t.Helper()
			if got, ok := n.Address(moved.ID); !ok || got != want {
				t.Errorf("the address is %q, not %q", got, want)
			}
		}
		for said, want := range map[string]string{"": moved.Address, "no address": moved.Address, "moved:8444": "moved:8444"} {
			n.addressChanges.Clear()
			if _, err := n.serveCompareLogs(t.Context(), moved.ID, compareLogsRequest{Address: said}); err != nil {
				t.Fatal(err)
			}
			address(want)
		}
		n.recordAddressChange(moved.ID, "moved:8444")
		mustPropose(t, g.leader(), command.UpdateMember{
			ID: moved.ID, Address: "recorded:8444", CommandVersion: command.LatestVersion(),
		})
		eventually(t, "the record is there", func() bool { return n.View().Member(moved.ID).Address == "recorded:8444" })
		address("recorded:8444")
		g.assertEqualDigests()
	})
}

// TestLearnedMembers checks that member information learned from a peer is used only until the node obtains a lease.
func TestLearnedMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		n, moved := g.follower(), *g.leader().View().Member(g.leader().cfg.NodeID)
		before := moved.Address
		moved.Address = "moved:8444"
		other := moved
		other.Key[0]++
		g.net.Isolate(n.cfg.NodeID)
		eventually(t, "its lease is over", func() bool { return !n.Current() })
		for _, c := range []struct {
			learned entity.Member
			want    string
		}{{moved, moved.Address}, {other, before}} {
			n.learnMembers([]entity.Member{c.learned, member("node-8")})
			if address, ok := n.Address(moved.ID); !ok || address != c.want {
				t.Errorf("the address is %q, not %q", address, c.want)
			}
			if _, ok := n.Member("node-8"); !ok {
				t.Error("a node that is behind does not listen to the others")
			}
		}
		g.net.Heal()
		g.awaitReady(n)
		eventually(t, "only the records count", func() bool { return n.learnedMembers.Load() == nil })
		if _, ok := n.Member("node-8"); ok {
			t.Error("a stranger is a member")
		}
	})
}
