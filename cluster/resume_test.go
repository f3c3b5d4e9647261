package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
)

// seededGroup is a cluster whose nodes know all members at every start, as they do in the appliance.
func seededGroup(t *testing.T, size int) *group {
	g := newGroup(t, size)
	var seeds []directory.Member
	for i := 1; i <= size; i++ {
		seeds = append(seeds, member(nodeID(i)))
	}
	g.adapt = func(c *Config) { c.Seeds = seeds }
	return g
}

// outrun waits until the running nodes have logged too many ticks for a stopped node to vouch for them.
func (g *group) outrun(stopped uint64) {
	g.t.Helper()
	for _, n := range g.nodes {
		eventually(g.t, "the log has grown", func() bool {
			ticks, _ := n.ticksAfter(g.t.Context(), stopped, "")
			return ticks == recallTicks
		})
	}
}

// staggeredStop stops node 3, commits a write, then stops nodes 2 and 1. The planned nodes write a shutdown marker.
func (g *group) staggeredStop(planned ...int) {
	g.t.Helper()
	for _, i := range planned {
		g.nodes[nodeID(i)].PlanShutdown()
	}
	end := g.nodes[nodeID(3)].end().Index
	g.end(g.nodes[nodeID(3)])
	mustPropose(g.t, g.leader(), statetest.LeaseOne)
	g.outrun(end)
	g.end(g.nodes[nodeID(2)])
	g.end(g.nodes[nodeID(1)])
}

// serves checks that the nodes become ready and have the write of staggeredStop.
func (g *group) serves(nodes ...*Node) {
	g.t.Helper()
	for _, n := range nodes {
		g.ready(n)
		if leased(n) != 1 {
			g.t.Fatalf("%s lost a committed write", n.cfg.NodeID)
		}
	}
}

// blocked checks that a node reports a blocked quorum and that no leader is elected.
func (g *group) blocked(n *Node, want Blockage) {
	g.t.Helper()
	eventually(g.t, "the quorum is blocked", func() bool { b := n.Status().Blocked; return b != nil && *b == want })
	time.Sleep(10 * electionTimeout) // simulated time
	if n.leader() != "" {
		g.t.Fatal("a blocked quorum elected a leader")
	}
}

func proceed() error { return nil }

func TestAnyQuorumRestartsAfterShutdown(t *testing.T) {
	for _, c := range []struct{ planned, start []int }{
		{[]int{1, 2, 3}, []int{1, 3}},
		{[]int{1, 2, 3}, []int{3, 2}},
		{[]int{1, 2, 3}, []int{2, 1}},
		{[]int{1, 2}, []int{3, 1}}, // node 3 was already down
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := seededGroup(t, 3)
				g.staggeredStop(c.planned...)
				g.end(g.start(c.start[0], false)) // a start without a quorum keeps the marker valid
				g.serves(g.start(c.start[0], false), g.start(c.start[1], false))
			})
		})
	}
}

func TestShutdownMarkerExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := seededGroup(t, 3)
		g.staggeredStop(1, 2, 3)
		one, two := g.start(1, false), g.start(2, false)
		g.serves(one, two)
		g.end(two)
		g.end(one)
		one = g.start(1, false)
		g.start(3, false)
		g.blocked(one, Blockage{})

		one.PlanShutdown() // it has not passed the guard, so this proves nothing
		g.end(one)
		g.blocked(g.start(1, false), Blockage{})
	})
}

func TestRollbackToShutdownIsDetected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := seededGroup(t, 3)
		one := g.nodes[nodeID(1)]
		g.staggeredStop(1, 2, 3)
		copied := copyDir(t, one.cfg.Dir)
		one, three := g.start(1, false), g.start(3, false)
		g.serves(one, three)
		time.Sleep(5 * time.Second) // simulated time, in which ticks name node 1
		three.PlanShutdown()
		g.end(three)
		g.end(one)
		g.restore(one, copied)

		one, three = g.start(1, false), g.start(3, false)
		g.blocked(one, Blockage{RolledBack: true})
		if _, err := three.Resume(testContext(t), false, proceed); !errors.Is(err, fault.Conflict) {
			t.Fatalf("without accepting data loss: %v", err)
		}
		if _, err := three.Resume(testContext(t), true, proceed); err != nil {
			t.Fatal(err)
		}
		g.serves(one, three)
	})
}

func TestResume(t *testing.T) {
	for _, via := range []int{1, 3} {
		t.Run(nodeID(via), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := seededGroup(t, 3)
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
				g.blocked(n, Blockage{})
				if _, err := n.Resume(testContext(t), false, func() error { return noAudit }); !errors.Is(err, noAudit) {
					t.Fatalf("without a local audit record: %v", err)
				}
				if via == 3 { // node 1 is the blocked one
					if _, err := n.Resume(testContext(t), false, proceed); !errors.Is(err, fault.Unavailable) {
						t.Fatalf("without a remote audit record: %v", err)
					}
				}
				g.blocked(other, Blockage{})

				auditErr = nil
				resumed, err := n.Resume(testContext(t), false, proceed)
				if err != nil || !slices.Equal(resumed, []string{n.withNames(nodeID(1))}) {
					t.Fatalf("resumed %v: %v", resumed, err)
				}
				g.serves(n, other)
				g.serves(g.start(2, false))
				g.voters(3)
				g.agree()
				if _, err := n.Resume(testContext(t), false, proceed); !errors.Is(err, fault.Conflict) {
					t.Fatalf("on a healthy cluster: %v", err)
				}
			})
		})
	}
}

func TestResumeWithPreviousVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := seededGroup(t, 3)
		g.staggeredStop()
		old := g.start(3, false)
		old.net.Handle(func(ctx context.Context, from, method string, request []byte) ([]byte, error) {
			if method == methodGuard || method == methodResume {
				return nil, fmt.Errorf("the method %q is not known; the node may need a newer program", method)
			}
			return old.serve(ctx, from, method, request)
		})
		n := g.start(1, false)
		g.blocked(n, Blockage{})
		if _, err := n.Resume(testContext(t), false, proceed); err != nil {
			t.Fatal(err)
		}
		g.serves(n, old)
	})
}

func TestHasLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 3)
		n, probed := g.leader(), g.follower()
		g.ready(probed)
		m := n.View().Member(probed.cfg.NodeID)
		if leased, err := HasLease(testContext(t), n.net, m); err != nil || !leased {
			t.Fatalf("with a quorum: %v, %v", leased, err)
		}
		g.end(g.other(n, probed))
		_ = n.raft.Shutdown().Error()
		eventually(t, "a node without a quorum has no lease", func() bool {
			leased, err := HasLease(testContext(t), n.net, m)
			return err == nil && !leased
		})
	})
}
