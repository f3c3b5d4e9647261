package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

// seededCluster returns a cluster whose nodes are seeded with all members at every start, as in the appliance.
func seededCluster(t *testing.T, size int) *testCluster {
	g := newTestCluster(t, size)
	var seeds []entity.Member
	for i := 1; i <= size; i++ {
		seeds = append(seeds, member(nodeID(i)))
	}
	g.adapt = func(c *Config) { c.Seeds = seeds }
	return g
}

// outrun waits until the running nodes have logged too many ticks for a stopped node to vouch for them.
func (g *testCluster) outrun(stopped uint64) {
	g.t.Helper()
	for _, n := range g.nodes {
		eventually(g.t, "the log has grown", func() bool {
			ticks, _ := n.countTicksAfter(g.t.Context(), stopped, "")
			return ticks == maxCountedTicks
		})
	}
}

// staggeredStop stops node 3, commits a write, then stops nodes 2 and 1. The planned nodes write a shutdown marker.
func (g *testCluster) staggeredStop(planned ...int) {
	g.t.Helper()
	for _, i := range planned {
		g.nodes[nodeID(i)].PlanShutdown()
	}
	end := g.nodes[nodeID(3)].lastPosition().Index
	g.crash(g.nodes[nodeID(3)])
	mustPropose(g.t, g.leader(), statetest.LeaseOne)
	g.outrun(end)
	g.crash(g.nodes[nodeID(2)])
	g.crash(g.nodes[nodeID(1)])
}

// assertServing checks that the nodes become ready and have the write of staggeredStop.
func (g *testCluster) assertServing(nodes ...*Node) {
	g.t.Helper()
	for _, n := range nodes {
		g.awaitReady(n)
		if leasedMessages(n) != 1 {
			g.t.Fatalf("%s lost a committed write", n.cfg.NodeID)
		}
	}
}

// assertBlocked checks that a node reports a blocked quorum and that no leader is elected.
func (g *testCluster) assertBlocked(n *Node, want Blockage) {
	g.t.Helper()
	eventually(g.t, "the quorum is blocked", func() bool { b := n.Status().Blocked; return b != nil && *b == want })
	time.Sleep(10 * testElectionTimeout) // simulated time
	if n.leader() != "" {
		g.t.Fatal("a blocked quorum elected a leader")
	}
}

func proceed() error { return nil }

func TestAnyQuorumRestartsAfterShutdown(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct{ planned, start []int }{
		{[]int{1, 2, 3}, []int{1, 3}},
		{[]int{1, 2, 3}, []int{3, 2}},
		{[]int{1, 2, 3}, []int{2, 1}},
		{[]int{1, 2}, []int{3, 1}}, // node 3 was already down
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := seededCluster(t, 3)
				g.staggeredStop(c.planned...)
				g.crash(g.start(c.start[0], false)) // a start without a quorum keeps the marker valid
				g.assertServing(g.start(c.start[0], false), g.start(c.start[1], false))
			})
		})
	}
}

func TestShutdownMarkerExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := seededCluster(t, 3)
		g.staggeredStop(1, 2, 3)
		one, two := g.start(1, false), g.start(2, false)
		g.assertServing(one, two)
		g.crash(two)
		g.crash(one)
		one = g.start(1, false)
		g.start(3, false)
		g.assertBlocked(one, Blockage{})

		one.PlanShutdown() // ignored, because the node has not passed the rollback guard
		g.crash(one)
		g.assertBlocked(g.start(1, false), Blockage{})
	})
}

func TestRollbackToShutdownIsDetected(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g := seededCluster(t, 3)
		one := g.nodes[nodeID(1)]
		g.staggeredStop(1, 2, 3)
		copied := copyDir(t, one.cfg.Dir)
		one, three := g.start(1, false), g.start(3, false)
		g.assertServing(one, three)
		time.Sleep(5 * time.Second) // simulated time, in which ticks name node 1
		three.PlanShutdown()
		g.crash(three)
		g.crash(one)
		g.rollBack(one, copied)

		one, three = g.start(1, false), g.start(3, false)
		g.assertBlocked(one, Blockage{RolledBack: true})
		if _, err := three.Resume(testContext(t), false, proceed); !errors.Is(err, fault.Conflict) {
			t.Fatalf("without accepting data loss: %v", err)
		}
		if _, err := three.Resume(testContext(t), true, proceed); err != nil {
			t.Fatal(err)
		}
		g.assertServing(one, three)
	})
}

func TestResume(t *testing.T) {
	testenv.Slow(t)
	for _, via := range []int{1, 3} {
		t.Run(nodeID(via), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := seededCluster(t, 3)
				g.staggeredStop()
				noAudit := errors.New("the audit log is full")
				auditErr := noAudit
				seeds := g.adapt
				g.adapt = func(c *Config) {
					seeds(c)
					c.Resuming = func(string, bool) error { return auditErr }
				}
				n := g.start(via, false)
				if _, err := n.Resume(testContext(t), true, proceed); !errors.Is(err, fault.Unavailable) {
					t.Fatalf("without a quorum: %v", err)
				}
				other := g.start(4-via, false)
				g.assertBlocked(n, Blockage{})
				if _, err := n.Resume(testContext(t), false, func() error { return noAudit }); !errors.Is(err, noAudit) {
					t.Fatalf("without a local audit record: %v", err)
				}
				if via == 3 { // node 1 is the blocked one
					if _, err := n.Resume(testContext(t), false, proceed); !errors.Is(err, fault.Unavailable) {
						t.Fatalf("without a remote audit record: %v", err)
					}
				}
				g.assertBlocked(other, Blockage{})

				auditErr = nil
				resumed, err := n.Resume(testContext(t), false, proceed)
				if err != nil || !slices.Equal(resumed, []string{n.withNames(nodeID(1))}) {
					t.Fatalf("resumed %v: %v", resumed, err)
				}
				g.assertServing(n, other)
				g.assertServing(g.start(2, false))
				g.awaitVoters(3)
				g.assertEqualDigests()
				if _, err := n.Resume(testContext(t), false, proceed); !errors.Is(err, fault.Conflict) {
					t.Fatalf("on a healthy cluster: %v", err)
				}
			})
		})
	}
}

// A voter that returns an error may have been rolled back, so it must not count toward the quorum.
func TestResumeCountsNoVoterThatFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := seededCluster(t, 3)
		g.staggeredStop()
		failMethod(g.start(3, false), methodGuard)
		n := g.start(1, false)
		g.assertBlocked(n, Blockage{})

		if _, err := n.Resume(testContext(t), false, proceed); !errors.Is(err, fault.Unavailable) {
			t.Fatalf("got %v, want Unavailable", err)
		}
	})
}

func TestHasLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		n, probed := g.leader(), g.follower()
		g.awaitReady(probed)
		m := n.View().Member(probed.cfg.NodeID)
		if leased, err := HasLease(testContext(t), n.net, m); err != nil || !leased {
			t.Fatalf("with a quorum: %v, %v", leased, err)
		}
		g.crash(g.other(n, probed))
		_ = n.raft.Shutdown().Error()
		eventually(t, "a node without a quorum has no lease", func() bool {
			leased, err := HasLease(testContext(t), n.net, m)
			return err == nil && !leased
		})
	})
}
