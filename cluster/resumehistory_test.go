package cluster

import (
	"testing"
	"testing/synctest"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/tools/dev/testenv"
)

func nextVersion(n *Node) uint32 { return n.View().Tenant("ten-a").Context("apple").NextVersion() }

// loseRotation creates a key version that only node 2 keeps: node 3 is down, and node 1 is rolled back afterward. It
// returns the lost version's number, with node 2 stopped and the other two blocked.
func loseRotation(t *testing.T, protocol uint32) (g *testCluster, lost uint32) {
	t.Helper()
	g = seededCluster(t, 3)
	mustPropose(t, g.leader(), command.FinalizeVersion{Version: protocol})
	one := g.nodes[nodeID(1)]
	g.crash(one)
	copied := copyDir(t, one.cfg.Dir)
	one = g.start(1, false)
	g.awaitReady(one)
	g.outrun(one.lastPosition().Index)
	g.outrun(one.lastPosition().Index) // node 3 now has enough of node 1's lease renewals to detect the rollback
	g.outrun(one.lastPosition().Index)
	g.crash(g.nodes[nodeID(3)])
	lost = nextVersion(one)
	mustPropose(t, one, statetest.Rotation(lost, 8))
	g.crash(g.nodes[nodeID(2)])
	g.crash(one)
	g.rollBack(one, copied)
	one = g.start(1, false)
	g.start(3, false)
	g.assertBlocked(one, Blockage{RolledBack: true})
	return g, lost
}

func (g *testCluster) resumeWithLoss(via int) {
	g.t.Helper()
	if _, err := g.nodes[nodeID(via)].Resume(testContext(g.t), true, proceed); err != nil {
		g.t.Fatal(err)
	}
}

// assertNumberReserved checks that a write through n cannot reuse a lost version number.
func (g *testCluster) assertNumberReserved(n *Node, lost uint32) {
	g.t.Helper()
	if out, err := n.Propose(testContext(g.t), statetest.Rotation(lost, 9)); out.Refused != fault.Conflict {
		g.t.Fatalf("version %d was not rejected for a second key: %v", lost, err)
	}
	mustPropose(g.t, n, statetest.Rotation(nextVersion(n), 9))
}

func TestInvariant16ResumeWithLossStartsHistory(t *testing.T) {
	testenv.Slow(t)
	for name, via := range map[string]int{"write on the leader": 3, "forwarded write": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, lost := loseRotation(t, 5)
				g.resumeWithLoss(1) // node 3 has the newest log, so it becomes the leader
				g.assertNumberReserved(g.nodes[nodeID(via)], lost)
			})
		})
	}
	t.Run("leader that missed the resume", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			g, lost := loseRotation(t, 5)
			g.resumeWithLoss(1)
			three := g.nodes[nodeID(3)]
			three.forks.mu.Lock()
			three.forks.own = 0
			three.forks.mu.Unlock()
			g.assertNumberReserved(three, lost)
		})
	})
	t.Run("without a write", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			g, lost := loseRotation(t, 5)
			g.resumeWithLoss(3)
			for _, n := range []*Node{g.nodes[nodeID(1)], g.nodes[nodeID(3)]} {
				eventually(t, "the history has started and its marker is deleted", func() bool {
					id, err := storage.PendingFork(n.cfg.Dir)
					return err == nil && id == 0 && nextVersion(n) > lost
				})
			}
		})
	})
	t.Run("restarts", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			g, lost := loseRotation(t, 5)
			g.resumeWithLoss(1)
			restart := func() *Node {
				g.crash(g.nodes[nodeID(1)])
				g.crash(g.nodes[nodeID(3)])
				g.start(3, false)
				return g.start(1, false)
			}
			n := restart() // before an election
			g.assertBlocked(n, Blockage{RolledBack: true})
			n.guard.Trust(true) // unblocks without a second Resume, which would request a history itself
			g.nodes[nodeID(3)].guard.Trust(true)
			g.assertNumberReserved(n, lost)

			next := nextVersion(n)
			g.awaitReady(n)
			n = restart()
			mustPropose(t, n, statetest.LeaseOne)
			if got := nextVersion(n); got != next {
				t.Errorf("a later restart moved the next version from %d to %d", next, got)
			}
		})
	})
	t.Run("finalized later", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			g, lost := loseRotation(t, 4)
			g.resumeWithLoss(1)
			n := g.nodes[nodeID(1)]
			mustPropose(t, n, statetest.LeaseOne)
			if n.View().Cluster().Since5() || nextVersion(n) != lost {
				t.Fatal("the resume changed a cluster at protocol version 4")
			}
			mustPropose(t, n, command.FinalizeVersion{Version: 5})
			g.assertNumberReserved(n, lost)
		})
	})
}
