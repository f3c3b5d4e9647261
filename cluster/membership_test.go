package cluster

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/fence"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

// other returns a node other than the given ones.
func (g *testCluster) other(not ...*Node) *Node {
	g.t.Helper()
next:
	for _, n := range g.nodes {
		for _, o := range not {
			if n == o {
				continue next
			}
		}
		return n
	}
	g.t.Fatal("there is no other node")
	return nil
}

// awaitFailure waits until a node has stopped.
func (g *testCluster) awaitFailure(n *Node, want error) {
	g.t.Helper()
	select {
	case err := <-n.Failed():
		if !errors.Is(err, want) {
			g.t.Fatalf("it stopped with %v", err)
		}
	case <-testContext(g.t).Done():
		g.t.Fatalf("%s is still running, want it to stop with %v", n.cfg.NodeID, want)
	}
}

// stop closes a node and removes it from g.nodes.
func (g *testCluster) stop(n *Node) {
	g.t.Helper()
	mustClose(g.t, n)
	g.net.Port(n.cfg.NodeID).Kill()
	delete(g.nodes, n.cfg.NodeID)
}

// kill stops a node abruptly. To its peers this looks like SIGKILL.
func (g *testCluster) kill(n *Node) {
	g.net.Port(n.cfg.NodeID).Kill()
	delete(g.nodes, n.cfg.NodeID)
	_ = n.raft.Shutdown().Error() // skip the leadership transfer in Close
}

// TestNodesAgreeOnHealth checks that every node reports a member whose HSM is unavailable as failed.
func TestNodesAgreeOnHealth(t *testing.T) {
	testenv.Slow(t)
	var lost atomic.Bool
	g := newTestClusterWith(t, 3, func(c *Config) {
		id := c.NodeID
		c.Unfit = func() string {
			if lost.Load() && id == nodeID(3) {
				return "its token does not answer"
			}
			return ""
		}
	})
	lost.Store(true)
	for id, n := range g.nodes {
		for _, s := range n.Nodes(testContext(t)) {
			if s.Healthy != (s.ID != nodeID(3)) || !s.Reachable || !s.Voter {
				t.Errorf("%s says %+v", id, s)
			}
		}
	}
}

func TestRemoveFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		leader, gone := g.leader(), g.follower()
		out, err := leader.Propose(testContext(t), command.RemoveMember{ID: gone.cfg.NodeID, At: 5})
		if err != nil || out.Fenced == 0 {
			t.Fatalf("RemoveMember: got %+v, %v, want success after a fence wait", out, err)
		}
		if !gone.Expired(gone.Lease()) {
			t.Fatal("a removed node has a lease when the removal has been answered")
		}
		g.awaitFailure(gone, ErrRemoved)
		eventually(t, "it is taken out of Raft", func() bool { return countVoters(leader.servers()) == 2 && len(leader.servers()) == 2 })
		if _, err := gone.Propose(testContext(t), statetest.LeaseOne); fault.Of(err) != fault.LedgerUnavailable && fault.Of(err) != fault.NotLeader {
			t.Fatalf("a removed node proposes: %v", err)
		}
		if s := gone.Status(); s.Healthy || s.Reason == "" {
			t.Fatalf("status: got %+v, want unhealthy with a reason", s)
		}
		if _, ok := leader.Member(gone.cfg.NodeID); ok {
			t.Fatal("a removed node is a member")
		}
		g.stop(gone)
		// The removed node must not be able to rejoin, either by restarting or through a new member record.
		back := g.start(int(gone.cfg.NodeID[len(gone.cfg.NodeID)-1]-'0'), false)
		time.Sleep(1500 * time.Millisecond)
		if !back.Expired(back.Lease()) || back.isLeader() {
			t.Fatal("a removed node serves again")
		}
		if len(leader.servers()) != 2 || leader.View().Member(back.cfg.NodeID).Status != entity.MemberRemoved {
			t.Fatal("a removed node is back")
		}
		delete(g.nodes, back.cfg.NodeID)
		mustPropose(t, leader, statetest.LeaseOne)
		g.assertEqualDigests()
	})
}

// TestRemoveVoterThatTheQuorumNeeds removes a voter that exits as soon as it learns of its removal, as a real node does.
// The others are a quorum only in the new configuration.
func TestRemoveVoterThatTheQuorumNeeds(t *testing.T) {
	for name, c := range map[string]struct {
		voters, dead, silentJoiners int
		pick                        func(*testCluster) *Node
	}{
		"follower of two":        {2, 0, 0, (*testCluster).follower},
		"follower of four":       {4, 1, 0, (*testCluster).follower},
		"leader of four":         {4, 1, 0, (*testCluster).leader},
		"follower during a join": {4, 1, 2, (*testCluster).follower},
		"leader during a join":   {4, 1, 2, (*testCluster).leader},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newTestCluster(t, c.voters)
				for range c.dead {
					g.stop(g.follower())
				}
				leader, gone := g.leader(), c.pick(g)
				for i := c.voters + 1; i <= c.voters+c.silentJoiners; i++ {
					g.net.Isolate(nodeID(i))
					g.completeJoin(leader, i)
					eventually(t, "a non-voter", func() bool { return len(leader.servers()) == i })
				}
				ctx, removed := testContext(t), make(chan error, 1)
				go func() {
					_, err := leader.Propose(ctx, command.RemoveMember{ID: gone.cfg.NodeID, At: 5})
					removed <- err
				}()
				g.awaitFailure(gone, ErrRemoved)
				g.stop(gone)
				if err := <-removed; err != nil && gone != leader {
					t.Fatal(err)
				}
				leader = g.leader()
				eventually(t, "the new configuration", func() bool {
					return countVoters(leader.servers()) == c.voters-1 && leader.solo.Load() == (c.voters == 2)
				})
				mustPropose(t, leader, statetest.LeaseOne)
			})
		})
	}
}

// TestRemoveSlowFollower removes a follower that is still storing the entry when the others commit it. Raft sends nothing
// after a request that was in flight when the follower left the configuration.
func TestRemoveSlowFollower(t *testing.T) {
	for _, voters := range []int{3, 4} {
		synctest.Test(t, func(t *testing.T) {
			var slow atomic.Pointer[string]
			g := newTestClusterWith(t, voters, func(c *Config) { c.wrapStores = withHangingLog(c.NodeID, &slow, nil) })
			leader, gone := g.leader(), g.follower()

			slow.Store(&gone.cfg.NodeID)
			time.AfterFunc(removalGracePeriod/5, func() { slow.Store(nil) })
			mustPropose(t, leader, command.RemoveMember{ID: gone.cfg.NodeID, At: 5})

			g.awaitFailure(gone, ErrRemoved)
			eventually(t, "it is taken out of Raft", func() bool { return len(leader.servers()) == voters-1 })
		})
	}
}

// TestRemovePartitionedNode removes a node that is partitioned and cannot learn of it. The node's lease must expire
// before the removal returns.
func TestRemovePartitionedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		leader, gone := g.leader(), g.follower()
		g.net.Isolate(gone.cfg.NodeID)
		mustPropose(t, leader, command.RemoveMember{ID: gone.cfg.NodeID, At: 5})
		if !gone.Expired(gone.Lease()) {
			t.Fatal("a removed node has a lease when the removal has been answered")
		}
		g.net.Heal()
		eventually(t, "it is taken out of Raft", func() bool { return len(leader.servers()) == 2 })
		time.Sleep(time.Second)
		if !gone.Expired(gone.Lease()) || gone.isLeader() || !leader.isLeader() {
			t.Fatal("it serves again, or disturbs the others")
		}
	})
}

func TestRemoveLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		gone := g.leader()
		via := g.other(gone)
		mustPropose(t, via, command.RemoveMember{ID: gone.cfg.NodeID, At: 5})
		g.awaitFailure(gone, ErrRemoved)
		if !gone.Expired(gone.Lease()) {
			t.Fatal("a removed node has a lease")
		}
		ended, cancel := context.WithCancel(testContext(t))
		cancel()
		if err := gone.fence.WaitApplied(ended, gone.View().Applied()); err != nil {
			t.Fatalf("who asked for the removal may still wait for it: %v", err)
		}
		delete(g.nodes, gone.cfg.NodeID)
		leader := g.leader()
		eventually(t, "it is taken out of Raft", func() bool { return len(leader.servers()) == 2 })
		mustPropose(t, leader, statetest.LeaseOne)
		g.assertEqualDigests()
	})
}

// TestShrinkToOne shrinks a two-node cluster to a single node, which needs no ticks, and then grows it again.
func TestShrinkToOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 2)
		leader, gone := g.leader(), g.follower()
		if _, err := leader.Propose(testContext(t), command.RemoveMember{ID: leader.cfg.NodeID, At: 5}); err != nil {
			t.Fatal(err)
		}
		g.awaitFailure(leader, ErrRemoved)
		delete(g.nodes, leader.cfg.NodeID)
		eventually(t, "the other one is alone", func() bool { return gone.solo.Load() && gone.Lease() == math.MaxInt64 })
		mustPropose(t, gone, statetest.LeaseOne)
		if _, err := gone.Propose(testContext(t), command.RemoveMember{ID: gone.cfg.NodeID, At: 6}); !errors.Is(err, fault.Conflict) {
			t.Fatalf("the last member: %v", err)
		}
		served := true
		done := make(chan struct{})
		joined := make(chan struct{})
		go func() { // the lease must stay valid throughout the join
			defer close(done)
			for {
				select {
				case <-joined:
					return
				default:
					served = served && !gone.Expired(gone.Lease())
					time.Sleep(100 * time.Microsecond)
				}
			}
		}()
		g.join(3)
		g.awaitVoters(2)
		close(joined)
		<-done
		if !served {
			t.Error("the node had no lease while another one joined")
		}
		g.assertEqualDigests()
	})
}

// TestReplaceDeadNode replaces a permanently failed node by adding a new node and removing the old one.
func TestReplaceDeadNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		dead := g.follower()
		g.kill(dead)
		g.join(4)
		leader := g.leader()
		eventually(t, "the new node has a vote", func() bool { return countVoters(leader.servers()) == 4 })
		mustPropose(t, leader, command.RemoveMember{ID: dead.cfg.NodeID, At: 5})
		g.awaitVoters(3)
		g.assertEqualDigests()
		// Later revocations must not wait for the removed node.
		out, err := leader.Propose(testContext(t), command.RevokeRefresh{Tenant: "ten-a", Family: "ref-1"})
		if err != nil || out.Fenced > fence.ShortLease/2 {
			t.Fatalf("revocation: got %+v, %v, want a fence wait of at most %v", out, err, fence.ShortLease/2)
		}
	})
}

// TestColdStart restarts all nodes. No node has a state until a leader is elected.
func TestColdStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		mustPropose(t, g.follower(), statetest.LeaseOne)
		for _, n := range []*Node{g.nodes[nodeID(1)], g.nodes[nodeID(2)], g.nodes[nodeID(3)]} {
			g.kill(n)
			mustClose(t, n)
		}
		known := []entity.Member{member(nodeID(1)), member(nodeID(2)), member(nodeID(3))}
		g.adapt = func(c *Config) { c.Seeds = known }
		for i := 1; i <= 3; i++ {
			if n := g.start(i, false); !n.Expired(n.Lease()) {
				t.Fatal("a node has a lease before it knows anything")
			}
		}
		g.awaitVoters(3)
		for _, n := range g.nodes {
			g.awaitReady(n)
			if leasedMessages(n) != 1 {
				t.Fatal("a write is gone")
			}
		}
		g.assertEqualDigests()
	})
}

func TestNodesAndTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const write = time.Millisecond
		g := newTestClusterWith(t, 3, func(c *Config) {
			c.wrapStores = func(l raft.LogStore, s raft.StableStore) (raft.LogStore, raft.StableStore) {
				return &faultyLogs{l, func(next func() error) error {
					time.Sleep(write)
					return next()
				}}, s
			}
		})
		via := g.follower()
		all := via.Nodes(testContext(t))
		if len(all) != 3 {
			t.Fatalf("Nodes: got %+v, want 3 nodes", all)
		}
		leaders := 0
		for i, s := range all {
			if s.ID != nodeID(i+1) || !s.Reachable || !s.Healthy || !s.Voter || s.Lease <= 0 || s.Lease > 2000 || s.Term == 0 ||
				s.CommandVersion != command.LatestVersion() || s.LogWrite != write.Microseconds() || s.Skew != 0 {
				t.Errorf("status: got %+v, want %s as a reachable, healthy voter with a lease of 1 to 2000 ms, "+
					"a term, the latest version, LogWrite %d and no skew", s, nodeID(i+1), write.Microseconds())
			}
			if s.Leader {
				leaders++
			}
		}
		if leaders != 1 {
			t.Fatalf("%d leaders", leaders)
		}
		if err := via.TransferLeadership(testContext(t), via.cfg.NodeID); err != nil {
			t.Fatal(err)
		}
		eventually(t, "it leads", via.isLeader)
		if err := via.TransferLeadership(testContext(t), "node-9"); !errors.Is(err, fault.Conflict) {
			t.Fatalf("TransferLeadership: got %v, want Conflict", err)
		}
		if err := g.other(via).TransferLeadership(testContext(t), "node-9"); !errors.Is(err, fault.Conflict) {
			t.Fatalf("by way of a follower: %v", err)
		}
		if err := via.TransferLeadership(testContext(t), ""); err != nil {
			t.Fatal(err)
		}
		eventually(t, "another one leads", func() bool { return !via.isLeader() && via.leader() != "" })
		for _, n := range g.nodes {
			eventually(t, "every node knows the new leader", func() bool { return n.leader() == via.leader() })
		}

		dead := g.follower()
		g.net.Isolate(dead.cfg.NodeID)
		began := time.Now()
		for _, s := range g.other(dead).Nodes(testContext(t)) {
			if (s.ID == dead.cfg.NodeID) == s.Reachable || !s.Reachable && (s.Reason == "" || !s.Voter) {
				t.Errorf("status: got %+v, want only the dead node unreachable, as a voter with a reason", s)
			}
		}
		if took := time.Since(began); took > 1500*time.Millisecond {
			t.Fatalf("it took %v", took)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for _, d := range g.leader().Digests(ctx) {
			if (d.ID == dead.cfg.NodeID) != (d.Reason != "") {
				t.Errorf("digest: got %+v, want a reason for the dead node and no other", d)
			}
		}
	})
}

// TestDigestsWhileWriting checks that all digests are taken at the same index despite concurrent writes.
func TestDigestsWhileWriting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		stop, stopped := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(stopped)
			for {
				select {
				case <-stop:
					return
				default:
					_, _ = g.nodes[nodeID(2)].Propose(t.Context(), statetest.LeaseOne)
				}
			}
		}()
		for range 20 {
			g.assertEqualDigests()
		}
		close(stop)
		<-stopped
	})
}

// TestDigestsDetectDivergence checks that the digests reveal a node whose state has diverged.
func TestDigestsDetectDivergence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		ill := g.follower()
		txn := ill.fsm.db.Txn(true)
		if err := txn.Delete("users", ill.View().Tenant("ten-a").User("usr-1")); err != nil {
			t.Fatal(err)
		}
		txn.Commit()
		digests := g.leader().Digests(testContext(t))
		different := map[[32]byte]int{}
		for _, d := range digests {
			different[d.Digest]++
			if d.Reason != "" {
				t.Fatalf("digest: got %+v, want no failure reason", d)
			}
		}
		if len(different) != 2 {
			t.Fatalf("digests: got %+v, want 2 distinct values", digests)
		}
	})
}

// TestCloseTransfersLeadership checks that closing the leader transfers leadership immediately.
func TestCloseTransfersLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		leader := g.leader()
		term := leader.raft.CurrentTerm()
		began := time.Now()
		g.stop(leader)
		next := g.leader()
		if took := time.Since(began); took > testElectionTimeout || next.raft.CurrentTerm() != term+1 {
			t.Fatalf("after %v, in term %d after %d", took, next.raft.CurrentTerm(), term)
		}
		mustPropose(t, g.other(next), statetest.LeaseOne)
	})
}

// TestNoVoteBeforeCaughtUp checks that a new node stays a non-voter while it cannot replicate, and is promoted only
// promotionDelay after it can.
func TestNoVoteBeforeCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestClusterWith(t, 1, func(c *Config) { c.promotionDelay = 0 })
		leader := g.leader()
		n := g.start(2, true)
		g.net.Isolate(n.cfg.NodeID)
		g.completeJoin(leader, 2)
		eventually(t, "it is added", func() bool { return len(leader.servers()) == 2 })
		time.Sleep(2 * promotionDelay)
		for _, s := range leader.servers() {
			if s.ID == raft.ServerID(n.cfg.NodeID) && s.Suffrage != raft.Nonvoter {
				t.Fatal("it has a vote")
			}
		}
		mustPropose(t, leader, statetest.LeaseOne) // the leader alone is a quorum
		healed := time.Now()
		g.net.Heal()
		g.awaitVoters(2)
		if took := time.Since(healed); took < promotionDelay {
			t.Fatalf("it got its vote after %v", took)
		}
		g.assertEqualDigests()
	})
}
