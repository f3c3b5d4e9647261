package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// growLog appends entries that leave no stamps.
func growLog(t *testing.T, n *Node, entries int) {
	t.Helper()
	mustPropose(t, n, slices.Repeat([]command.Command{statetest.LeaseOne}, entries)...)
}

func TestSnapshotOfRolledBackMajorityStopsIntactNode(t *testing.T) {
	for name, c := range map[string]struct {
		compacted                 bool // the lost write is in the intact node's snapshot, not in its log
		lostEntries, otherTenants int
	}{
		"later snapshot, write in the log":      {false, 0, 60},
		"later snapshot, write in the snapshot": {true, 0, 60},
		"earlier snapshot with other writes":    {true, 100, 1},
		"earlier snapshot without writes":       {true, 100, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newTestClusterWith(t, 3, func(c *Config) {
					c.disableRollbackGuard = true
					c.Seeds = []entity.Member{member(nodeID(1)), member(nodeID(2)), member(nodeID(3))}
				})
				intact := g.leader()
				mustPropose(t, intact, command.FinalizeVersion{Version: 7})
				mustPropose(t, intact, statetest.NewTenant("ten-kept"))

				first := g.other(intact)
				copies := map[int]string{}
				for _, n := range []*Node{first, g.other(intact, first)} {
					g.crash(n)
					copies[nodeNumber(n)] = copyDir(t, n.cfg.Dir)
					g.awaitReady(g.start(nodeNumber(n), false))
				}

				mustPropose(t, intact, statetest.NewTenant("ten-lost"))
				growLog(t, intact, c.lostEntries)
				if c.compacted {
					truncateLog(t, intact)
				}
				written := intact.View().SeenWrites()

				g.crash(intact)
				for i, copied := range copies {
					n := g.nodes[nodeID(i)]
					g.crash(n)
					g.rollBack(n, copied)
				}
				for i := range copies {
					g.start(i, false)
				}

				leader := g.leader()
				g.awaitReady(leader)
				for i := range c.otherTenants {
					mustPropose(t, leader, statetest.NewTenant(fmt.Sprint("ten-other-", i)))
				}
				truncateLog(t, leader)

				for range 2 { // a restart must not weaken the check
					intact = g.start(nodeNumber(intact), false)
					g.awaitFailure(intact, storage.ErrLogConflict)
					g.crash(intact)
				}

				_, err := Recover(g.configOf(intact), func(v *View, _ []string) error {
					if len(written) == 0 || !slices.Equal(v.SeenWrites(), written) {
						return errors.New("the intact node's state has changed")
					}
					return nil
				})
				if err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

func TestEarlierSnapshotOfSameHistoryIsApproved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestCluster(t, 1).leader()
		mustPropose(t, n, command.FinalizeVersion{Version: 7})
		earlier := n.View()
		mustPropose(t, n, statetest.NewTenant("ten-later"))
		truncateLog(t, n)

		review := snapshotReview{node: n, seen: earlier.SeenWrites()}
		if err := review.Approve(&raft.SnapshotMeta{Index: earlier.Applied(), Term: n.raft.CurrentTerm()}); err != nil {
			t.Fatal(err)
		}
	})
}

func TestRestartedNodeAcceptsSnapshotOfSameHistory(t *testing.T) {
	for _, finalize := range []command.FinalizeVersion{{Version: 6}, {Version: 7}} {
		synctest.Test(t, func(t *testing.T) {
			g := seededCluster(t, 3)
			mustPropose(t, g.leader(), finalize)
			mustPropose(t, g.leader(), statetest.NewTenant("ten-before"))
			g.coldStart(3)

			behind := g.follower()
			g.crash(behind)
			mustPropose(t, g.leader(), statetest.NewTenant("ten-after"))
			growLog(t, g.leader(), 3)
			truncateLog(t, g.leader())

			behind = g.start(nodeNumber(behind), false)
			g.awaitReady(behind)
			if behind.fsm.snapshotLoads.Load() == 0 {
				t.Error("the node caught up without a snapshot")
			}
			g.assertEqualDigests()
		})
	}
}

// A deposed leader installs a snapshot that ends among its uncommitted entries. The next leader replaces those entries.
func TestDeposedLeaderCatchesUpAfterSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		deposed := g.leader()
		mustPropose(t, deposed, statetest.NewTenant("ten-kept"))

		g.net.Isolate(deposed.cfg.NodeID)
		for range 200 {
			deposed.raft.Barrier(0)
		}
		synctest.Wait()
		g.crash(deposed)
		g.net.Heal()

		second := g.leader()
		growLog(t, second, 3)
		truncateLog(t, second)

		g.net.Delay(pollInterval) // lets time pass while the leader repeats its snapshot
		deposed = g.start(nodeNumber(deposed), false)
		eventually(t, "it has installed the snapshot", func() bool { return deposed.fsm.snapshotLoads.Load() > 0 })
		g.crash(second)
		g.net.Delay(0)

		if err := errors.Join(deposed.Ready(testContext(t)), deposed.fsm.failure()); err != nil {
			t.Fatal(err)
		}
		mustPropose(t, deposed, statetest.LeaseOne)
	})
}
