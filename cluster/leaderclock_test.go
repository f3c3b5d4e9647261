package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/cluster/fence"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/cluster/transport"
	"cryptoserve/engine/record/command"
	"cryptoserve/tools/dev/testenv"
)

// eachClockJump runs test on three nodes whose certificates have different ages, so that a jump of hours invalidates
// none, some or all of them.
func eachClockJump(t *testing.T, test func(t *testing.T, g *tlsCluster, jump time.Duration)) {
	t.Helper()
	testenv.Slow(t)

	const decades = 30 * 365 * 24
	for _, hours := range []int{2, 18, decades, -2, -12, -decades} {
		jump := time.Duration(hours) * time.Hour
		t.Run(jump.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test(t, newTLSCluster(t, 5*time.Hour, time.Hour, 10*time.Hour), jump)
			})
		})
	}
}

// requireServing requires that the nodes commit a write and then hold their leases, without an election, for longer
// than one lease lasts.
func requireServing(t *testing.T, nodes ...*Node) {
	t.Helper()
	for _, n := range nodes {
		mustPropose(t, n, command.LeaseUsage{Key: statetest.KeyID("apple", 3), Count: 1})
		eventually(t, n.cfg.NodeID+" renews its lease", func() bool { return n.LeaseLeft() > fence.ShortLease*3/4 })
	}

	term := nodes[0].raft.CurrentTerm()
	began := time.Now()
	eventually(t, "a lease period passes", func() bool {
		for _, n := range nodes {
			if !n.Current() || n.raft.CurrentTerm() != term {
				t.Fatalf("%s: lease %v in term %d, want a lease in term %d", n.cfg.NodeID, n.LeaseLeft(), n.raft.CurrentTerm(), term)
			}
		}
		return time.Since(began) > fence.ShortLease
	})
}

// requireQuietReturn corrects a node's clock, and requires that it serves again without an election.
func requireQuietReturn(t *testing.T, g *tlsCluster, n *Node) {
	t.Helper()
	term := g.leader().raft.CurrentTerm()

	g.hosts[n.cfg.NodeID].setClock(0)
	g.awaitVoters(3)
	requireServing(t, n)
	g.assertEqualDigests()

	if got := n.raft.CurrentTerm(); got != term {
		t.Errorf("term after the return = %d, want %d", got, term)
	}
}

func TestLeaderClockJump(t *testing.T) {
	eachClockJump(t, func(t *testing.T, g *tlsCluster, jump time.Duration) {
		jumped, a, b := g.nodes[nodeID(1)], g.nodes[nodeID(2)], g.nodes[nodeID(3)]
		if !jumped.isLeader() {
			t.Fatal("want the first node to be the leader")
		}

		g.hosts[nodeID(1)].setClock(jump)
		eventually(t, "another node leads", func() bool { return a.isLeader() || b.isLeader() })
		requireServing(t, a, b)

		requireQuietReturn(t, g, jumped)
	})
}

func TestFollowerClockJump(t *testing.T) {
	eachClockJump(t, func(t *testing.T, g *tlsCluster, jump time.Duration) {
		leader, other, jumped := g.nodes[nodeID(1)], g.nodes[nodeID(2)], g.nodes[nodeID(3)]
		term := leader.raft.CurrentTerm()

		g.hosts[nodeID(3)].setClock(jump)
		requireServing(t, leader, other)
		if got := leader.raft.CurrentTerm(); got != term {
			t.Fatalf("term after the jump = %d, want %d", got, term)
		}

		if err := leader.TransferLeadership(testContext(t), nodeID(2)); err != nil {
			t.Fatal(err)
		}
		eventually(t, "a later election succeeds", other.isLeader)
		requireServing(t, leader, other)

		requireQuietReturn(t, g, jumped)
	})
}

func TestAllClocksJump(t *testing.T) {
	testenv.Slow(t)

	synctest.Test(t, func(t *testing.T) {
		g := newTLSCluster(t, 5*time.Hour, time.Hour, 10*time.Hour)
		a, b, c := g.nodes[nodeID(1)], g.nodes[nodeID(2)], g.nodes[nodeID(3)]

		for _, offset := range []time.Duration{48 * time.Hour, 0} {
			for _, h := range g.hosts {
				h.setClock(offset)
			}

			jumped := time.Now()
			eventually(t, "every node holds a lease from after the jump", func() bool {
				serving := a.Current() && b.Current() && c.Current()
				return serving && time.Since(jumped) > fence.ShortLease
			})
			requireServing(t, a, b, c)
		}
	})
}

// TestWrongClockDoesNotKeepLeadership elects a node whose clock is wrong by too little to invalidate a certificate.
func TestWrongClockDoesNotKeepLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTLSCluster(t, 0, 0, 0)
		a, b := g.nodes[nodeID(1)], g.nodes[nodeID(2)]
		term := a.raft.CurrentTerm()

		g.hosts[nodeID(3)].setClock(2 * time.Hour)
		if err := a.TransferLeadership(testContext(t), nodeID(3)); err != nil {
			t.Fatal(err)
		}

		eventually(t, "a node with a correct clock leads again", func() bool {
			leads := a.isLeader() || b.isLeader()
			return leads && a.raft.CurrentTerm() > term+1
		})
		requireServing(t, a, b)
	})
}

func TestClockOutvoted(t *testing.T) {
	var (
		same     = voterClock{id: "same", skew: maxLeaderSkew}
		ahead    = voterClock{id: "ahead", skew: time.Hour}
		behind   = voterClock{id: "behind", skew: -time.Hour}
		down     = voterClock{id: "down", err: transport.ErrUnreachable}
		rejected = voterClock{id: "rejected", err: transport.ErrRefused}
		future   = voterClock{id: "future", err: transport.ErrPostdated}
		farAhead = voterClock{id: "far ahead", skew: 2 * time.Hour}
	)
	for _, c := range []struct {
		clocks []voterClock
		want   string
	}{
		{[]voterClock{same, same, same}, ""},
		{[]voterClock{same, ahead}, ""},
		{[]voterClock{same, ahead, down}, ""},
		{[]voterClock{same, ahead, behind}, ""},
		{[]voterClock{same, same, same, ahead, rejected}, ""},
		{[]voterClock{same, ahead, ahead}, "ahead"},
		{[]voterClock{same, rejected, behind}, "behind"},
		{[]voterClock{same, rejected, rejected}, "rejected"},
		{[]voterClock{same, future, ahead}, "ahead"},
		// In these cases, any other successor would transfer leadership back.
		{[]voterClock{same, rejected, ahead}, ""},
		{[]voterClock{same, future, behind}, ""},
		{[]voterClock{same, behind, farAhead, farAhead, ahead}, "ahead"},
	} {
		got, outvoted := clockOutvoted(c.clocks)
		if got != c.want || outvoted != (c.want != "") {
			t.Errorf("%v: got %q, %t, want successor %q", c.clocks, got, outvoted, c.want)
		}
	}
}
