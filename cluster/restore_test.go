package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/tools/dev/testenv"
)

// takeBackup backs up the node and returns the parsed backup.
func takeBackup(t testing.TB, n *Node) *state.Backup {
	t.Helper()
	var b bytes.Buffer
	if _, _, _, err := n.WriteBackup(&b); err != nil {
		t.Fatal(err)
	}
	s, err := state.ReadBackup(&b, nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func clusterAt5(id string) command.CreateCluster {
	c := statetest.NewCluster()
	c.Cluster.ID, c.Cluster.CommandVersion = id, 5
	return c
}

// newSite opens a node with a new cluster and no tenants.
func newSite(t testing.TB, cfg Config) *Node {
	t.Helper()
	n := mustOpen(t, cfg)
	mustPropose(t, n, clusterAt5("cls_new"))
	return n
}

// restore forces an in-place restore through a node. If "before" is not nil, it is called before each proposal.
func restore(t testing.TB, n *Node, b *state.Backup, before func()) error {
	return b.Restore(n.View, entity.RestoreOptions{At: 99, RollBack: true}, func(c command.Command) (command.Outcome, error) {
		if before != nil {
			before()
		}
		return n.Propose(testContext(t), c)
	})
}

// lostSite returns the backup of another cluster, whose tenant "ten-lost" has the given number of contexts and versions.
func lostSite(t testing.TB, contexts, versions int) *state.Backup {
	t.Helper()
	db := state.New()
	statetest.MustApply(t, db, state.Apply, clusterAt5("cls_lost"), statetest.NewTenant("ten-lost"))
	for i := range contexts {
		name := fmt.Sprintf("context-%d", i)
		statetest.MustApply(t, db, state.Apply, statetest.NewContext("ten-lost", name, statetest.KeyID(name, 1)))
		for v := 2; v <= versions; v++ {
			statetest.MustApply(t, db, state.Apply,
				command.RotateContext{Version: statetest.NewVersion("ten-lost", name, uint32(v), statetest.KeyID(name, v))})
		}
	}
	b, err := state.NewBackup(state.NewView(db, 1), "cls_lost", 1)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestRestoreSurvivesRestart checks that a rebuilt site has the backup's state and accepts writes, and that the state
// survives a restart both before and after further writes.
func TestRestoreSurvivesRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		n, b := newSite(t, cfg), lostSite(t, 2, 2)
		epoch := n.Epoch()
		ctx, trace := command.WithTrace(testContext(t))
		if err := n.Rebuild(ctx, b, 99); err != nil {
			t.Fatal(err)
		}
		isTenant := func(w command.Write) bool { _, ok := w.New.(*entity.Tenant); return ok }
		if trace.Index == 0 || !slices.ContainsFunc(trace.Writes, isTenant) {
			t.Errorf("the trace lacks the restored tenant: %+v", trace)
		}
		if n.Expired(n.Lease()) || len(n.View().Tenant("ten-lost").Versions()) != 4 || n.Epoch() == epoch {
			t.Fatal("the node has no lease, the state is not that of the backup, or the epoch did not change")
		}
		if len(b.View().Tenants()) > 0 {
			t.Error("the backup's records are still in memory")
		}
		if err := n.Rebuild(testContext(t), lostSite(t, 2, 2), 99); err == nil {
			t.Fatal("a cluster with tenants was rebuilt")
		}
		_, restored := n.Digest()
		mustClose(t, n)
		n = mustOpen(t, cfg)
		if _, d := n.Digest(); d != restored {
			t.Fatal("another state after the restart")
		}
		mustPropose(t, n, statetest.NewTenant("ten-after"))
		if err := n.Compact(testContext(t)); err != nil {
			t.Fatal(err)
		}
		_, after := n.Digest()
		mustClose(t, n)
		n = mustOpen(t, cfg)
		defer mustClose(t, n)
		if _, d := n.Digest(); d != after || n.View().Tenant("ten-after").Record() == nil {
			t.Fatal("a write after the restore is gone")
		}
	})
}

// TestRestoreKeepsDestroyedKeys checks that keys destroyed after the backup stay destroyed.
func TestRestoreKeepsDestroyedKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSite(t, testConfig(t, t.TempDir()))
		defer mustClose(t, n)
		mustPropose(t, n, statetest.Seed()[1:]...)
		first := n.View().Tenant("ten-a").Versions()[0]
		mustPropose(t, n, command.RotateContext{Version: statetest.NewVersion(first.Tenant, first.Context, first.Number+1, statetest.KeyID(first.Context, 77))})
		b := takeBackup(t, n)
		mustPropose(t, n, statetest.Destruction(first.Tenant, first.ID), command.DestroyVersion{Tenant: first.Tenant, Key: first.ID, At: 1100})
		if err := restore(t, n, b, nil); err != nil {
			t.Fatal(err)
		}
		if v := n.View().Tenant("ten-a").Version(first.ID); v.State != keys.Destroyed || len(v.Salt) != 0 {
			t.Fatalf("key version: got %+v, want Destroyed without a salt", v)
		}
	})
}

func clusterOfThreeAt5(t testing.TB, adapt func(*Config)) *testCluster {
	t.Helper()
	g := newTestClusterWith(t, 3, adapt)
	mustPropose(t, g.leader(), command.FinalizeVersion{Version: 5})
	for _, n := range g.nodes {
		if err := n.Barrier(testContext(t)); err != nil {
			t.Fatal(err)
		}
	}
	return g
}

// TestRestoreOnAllNodes checks that a follower can restore, that the result reaches all nodes, and that no node installs
// a backup as a snapshot.
func TestRestoreOnAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, b := clusterOfThreeAt5(t, func(*Config) {}), lostSite(t, 2, 2)
		if err := g.leader().Rebuild(testContext(t), b, 99); !errors.Is(err, fault.Conflict) {
			t.Fatalf("rebuilding a running cluster: %v", err)
		}
		if err := restore(t, g.follower(), b, nil); err != nil {
			t.Fatal(err)
		}
		g.assertEqualDigests()
		for id, n := range g.nodes {
			if v := n.View(); len(v.Tenant("ten-lost").Versions()) != 4 || v.Tenant("ten-a").Record() == nil || len(v.Members()) != 3 {
				t.Errorf("%s has another state", id)
			}
		}
	})
}

// TestRestoreWithUnreachableFollower checks that a restore, including the finalization that may precede it, needs only
// a quorum, and that the third node catches up.
func TestRestoreWithUnreachableFollower(t *testing.T) {
	for _, finalized := range []uint32{4, 5} {
		t.Run(fmt.Sprint("version ", finalized), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newTestCluster(t, 3)
				leader, absent := g.leader(), g.follower()
				via := g.other(leader, absent)
				mustPropose(t, absent, command.FinalizeVersion{Version: finalized})
				g.net.Isolate(absent.cfg.NodeID)
				if err := via.Barrier(testContext(t)); err != nil {
					t.Fatal(err)
				}
				if finalized < 5 {
					mustPropose(t, via, command.FinalizeVersion{Version: 5}) // as Backups.RestoreBackup does
				}
				if err := restore(t, via, lostSite(t, 2, 2), nil); err != nil {
					t.Fatal(err)
				}
				if _, unfinished := via.View().UnfinishedRestore(); unfinished {
					t.Fatal("the restore is unfinished")
				}
				if absent.View().Tenant("ten-lost").Record() != nil || !absent.Expired(absent.Lease()) {
					t.Fatal("the unreachable node received the restore, or still serves without it")
				}
				g.net.Heal()
				g.awaitVoters(3)
				g.assertEqualDigests()
				if got := len(absent.View().Tenant("ten-lost").Versions()); got != 4 {
					t.Errorf("the returned node has %d restored key versions, want 4", got)
				}
			})
		})
	}
}

// TestRestoreKeepsRemovedMember checks that a member removed after the backup stays removed.
func TestRestoreKeepsRemovedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := clusterOfThreeAt5(t, func(*Config) {})
		leader := g.leader()
		b := takeBackup(t, leader)
		gone := g.follower().cfg.NodeID
		mustPropose(t, leader, command.RemoveMember{ID: gone, At: 9})
		if err := restore(t, leader, b, nil); err != nil {
			t.Fatal(err)
		}
		if m := leader.View().Member(gone); m == nil || m.Status != entity.MemberRemoved {
			t.Fatalf("member: got %+v, want MemberRemoved", m)
		}
	})
}

// TestInvariant15RestoreSurvivesLeaderLoss kills the leader at 20 points of a restore: at four stages of each of its
// five commands. After the node has rejoined, all digests must be equal, and repeating the restore must complete it.
func TestInvariant15RestoreSurvivesLeaderLoss(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t) // TestRestoreOnAllNodes runs the same code under the race detector
	const contexts, versions, commands, hop = 25, 50, 5, 2 * time.Millisecond
	b := lostSite(t, contexts, versions)
	for point := range 4 * commands {
		if testenv.Quick() && point%3 != 0 { // the rest still covers each stage and each command
			continue
		}
		t.Run(fmt.Sprint(point), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := clusterOfThreeAt5(t, func(*Config) {})
				leader, via, killed := g.leader(), g.leader(), make(chan struct{})
				if point%2 == 1 {
					via = g.follower()
				}
				g.net.Delay(hop)
				proposed := 0
				err := restore(t, via, b, func() {
					if proposed++; proposed == point/4+1 {
						time.AfterFunc(time.Duration(point%4)*hop+hop/2, func() {
							g.net.Port(leader.cfg.NodeID).Kill()
							_ = leader.raft.Shutdown().Error()
							close(killed)
						})
					}
				})
				if err == nil && proposed < commands {
					t.Fatalf("the restore took only %d commands, so some points are not tested", proposed)
				}
				<-killed
				_ = leader.Close() // it has no peers to hand over to
				g.net.Delay(0)
				g.awaitReady(g.start(nodeNumber(leader), false))
				g.assertEqualDigests()
				if r := takeBackup(t, g.leader()).Report(); len(r.Problems) > 1 { // the fixture's cluster ID differs
					t.Errorf("the interrupted restore left inconsistent records: %q", r.Problems)
				}
				again := g.follower()
				if err := errors.Join(again.Barrier(testContext(t)), restore(t, again, b, nil)); err != nil {
					t.Fatal(err)
				}
				g.assertEqualDigests()
				if got := len(again.View().Tenant("ten-lost").Versions()); got != contexts*versions {
					t.Errorf("%d key versions after the repeated restore, want %d", got, contexts*versions)
				}
			})
		})
	}
}

// BenchmarkRestore restores 100,000 lost key versions into three nodes, while the cluster reserves messages for a key.
func BenchmarkRestore(b *testing.B) {
	lost := lostSite(b, 1000, 100)
	for b.Loop() {
		b.StopTimer()
		g := clusterOfThreeAt5(b, func(c *Config) { c.ElectionTimeout = 2 * time.Second })
		b.StartTimer()
		if err := restore(b, g.follower(), lost, func() { mustPropose(b, g.leader(), statetest.LeaseOne) }); err != nil {
			b.Fatal(err)
		}
	}
}
