package cluster

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

// configOf returns n's configuration without its network settings, for offline work on its directory.
func (g *testCluster) configOf(n *Node) Config {
	cfg := n.cfg
	cfg.Network, cfg.Join, cfg.Seeds = nil, false, nil
	return cfg
}

// nodeNumber returns n's number in the test cluster.
func nodeNumber(n *Node) int { return int(n.cfg.NodeID[len(n.cfg.NodeID)-1] - '0') }

// TestRecover forces a new cluster from the only survivor of three nodes. The other two must not be able to rejoin.
func TestRecover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		mustPropose(t, g.leader(), statetest.LeaseOne)
		g.assertEqualDigests()
		survivor := g.follower()
		if _, err := Recover(g.configOf(survivor), nil); !errors.Is(err, storage.ErrInUse) {
			t.Fatalf("of a node that runs: %v", err)
		}
		var gone []*Node
		for _, n := range g.nodes {
			if n != survivor {
				gone = append(gone, n)
			}
		}
		for _, n := range gone {
			g.kill(n)
			mustClose(t, n)
		}
		mustClose(t, survivor)
		dryRun := errors.New("nothing was changed")
		if _, err := Recover(g.configOf(survivor), func(*View, []string) error { return dryRun }); err == nil || err.Error() != dryRun.Error() {
			t.Fatalf("got %v, want only the error of the check", err)
		}
		for range 2 { // Recover can be repeated
			r, err := Recover(g.configOf(survivor), nil)
			if err != nil || r.Index == 0 {
				t.Fatalf("Recover: got %+v, %v, want success with a nonzero index", r, err)
			}
		}
		n := g.start(nodeNumber(survivor), false)
		g.awaitReady(n)
		eventually(t, "it is alone", n.solo.Load)
		if leasedMessages(n) <= 1 { // only a key that the write has marked as counted is charged an allowance
			t.Fatal("a write is gone")
		}
		mustPropose(t, n, statetest.LeaseOne)
		for _, m := range n.View().Members() {
			if (m.ID == n.cfg.NodeID) != (m.Status == entity.MemberActive) {
				t.Fatalf("member: got %+v, want only the survivor to be active", m)
			}
		}
		// A former member that restarts with its old data must neither disrupt the cluster nor serve requests.
		back := g.start(nodeNumber(gone[0]), false)
		time.Sleep(time.Second)
		if !back.Expired(back.Lease()) || back.isLeader() || !n.isLeader() || len(n.servers()) != 1 {
			t.Fatal("a node of the cluster that was is back")
		}
		g.stop(back)
		mustPropose(t, n, statetest.User("ten-b", 1, entity.Operator)) // from version 3 on, only an operator can invite
		g.join(4)
		g.awaitVoters(2)
		g.assertEqualDigests()
	})
}

// TestRecoverDuringRemoval loses the quorum of two voters between a removal and the change of the Raft configuration.
func TestRecoverDuringRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 2)
		survivor, gone := g.leader(), g.follower()
		g.kill(gone)
		if _, err := survivor.Propose(testContext(t), command.RemoveMember{ID: gone.cfg.NodeID, At: 9}); err == nil {
			t.Fatal("the removal was committed without a quorum")
		}
		g.stop(survivor)

		for _, wantVoters := range []int{2, 1} { // from the log, and then from the snapshot of the first recovery
			_, err := Recover(g.configOf(survivor), func(view *View, voters []string) error {
				if active := len(view.ActiveMembers()); active != 1 || len(voters) != wantVoters {
					t.Errorf("got %d members and voters %v, want 1 member and %d voters", active, voters, wantVoters)
				}
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}

		if saved, err := ReadRemovals(survivor.cfg.Dir); err != nil || !saved.Pending(gone.cfg.NodeID, 0) {
			t.Errorf("saved removals: got %+v, %v, want the other node", saved, err)
		}
		g.awaitReady(g.start(nodeNumber(survivor), false))
	})
}

func TestRecoverRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		if _, err := Recover(cfg, nil); err == nil || !strings.Contains(err.Error(), "no replicated state") {
			t.Fatalf("of an empty directory: %v", err)
		}
		n := mustOpen(t, cfg)
		mustPropose(t, n, statetest.Seed()...)
		mustClose(t, n)
		index, digest := n.Digest()
		if _, err := Recover(cfg, nil); err == nil || !strings.Contains(err.Error(), "cannot reset the membership") {
			t.Fatalf("of a node that is no member: %v", err)
		}
		n = mustOpen(t, cfg)
		if i, d := n.Digest(); i != index || d != digest {
			t.Fatal("it changed the state")
		}
		waiting := testConfig(t, t.TempDir())
		waiting.Join = true
		if err := openAndClose(waiting); err != nil {
			t.Fatal(err)
		}
		if _, err := Recover(waiting, nil); err == nil || !strings.Contains(err.Error(), "never received") {
			t.Fatalf("of a node that has received nothing: %v", err)
		}
	})
}

// openAndClose creates the data directory of a joining node.
func openAndClose(cfg Config) error {
	n, err := newNode(cfg)
	if err != nil {
		return err
	}
	s, err := storage.Open(n.storageConfig())
	if err != nil {
		return err
	}
	return s.Close()
}

// TestRecoverInterrupted checks that a node starts even if Recover was interrupted after writing its snapshot but
// before deleting the log entries.
func TestRecoverInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 2)
		survivor, gone := g.follower(), g.leader()
		g.kill(gone)
		mustClose(t, gone)
		mustClose(t, survivor)
		cfg := g.configOf(survivor)
		cfg.wrapStores = func(l raft.LogStore, s raft.StableStore) (raft.LogStore, raft.StableStore) { return undeletable{l}, s }
		if _, err := Recover(cfg, nil); !errors.Is(err, errUndeletable) {
			t.Fatalf("Recover: got %v, want errUndeletable", err)
		}
		n := g.start(nodeNumber(survivor), false)
		g.awaitReady(n)
		mustPropose(t, n, statetest.LeaseOne)
		mustClose(t, n)
		n = g.start(nodeNumber(survivor), false)
		g.awaitReady(n)
		if leasedMessages(n) != 1 {
			t.Fatal("a write is gone")
		}
	})
}

var errUndeletable = errors.New("no deletion")

type undeletable struct{ raft.LogStore }

func (undeletable) DeleteRange(uint64, uint64) error { return errUndeletable }

// TestSnapshotInstall partitions a follower until the entries that it missed are compacted. The follower must install
// the leader's snapshot, restart from it and continue its log after it.
func TestSnapshotInstall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestClusterWith(t, 3, func(c *Config) { c.TrailingLogs = 2 })
		away := g.follower()
		g.net.Isolate(away.cfg.NodeID)
		mustPropose(t, g.leader(), statetest.LeaseOne, statetest.LeaseOne, statetest.LeaseOne, statetest.LeaseOne, statetest.LeaseOne)
		for _, n := range g.nodes {
			if n != away {
				if err := n.Snapshot(); err != nil {
					t.Fatal(err)
				}
			}
		}
		end := away.raft.LastIndex()
		if first, err := g.leader().storage.Logs().FirstIndex(); err != nil || first <= end {
			t.Fatalf("the leader still has entry %d: the first is %d, %v", end, first, err)
		}
		g.net.Heal()
		eventually(t, "it has caught up", func() bool { return leasedMessages(away) == 5 })
		eventually(t, "the old entries before the gap are gone", func() bool {
			first, err := away.storage.Logs().FirstIndex()
			return err == nil && first > end
		})
		g.awaitVoters(3)
		g.assertEqualDigests()
		g.kill(away)
		mustClose(t, away)
		back := g.start(nodeNumber(away), false)
		g.awaitReady(back)
		if leasedMessages(back) != 5 {
			t.Fatal("a write is gone")
		}
		g.assertEqualDigests()
	})
}

// TestRestartBehindASnapshot restarts a node that installed a snapshot from the leader but has not yet stored a later
// entry.
func TestRestartBehindASnapshot(t *testing.T) {
	testenv.Slow(t)
	for name, drop := range map[string]bool{"the old entries are there": false, "the old entries are gone": true} {
		t.Run(name, func(t *testing.T) {
			cfg := testConfig(t, t.TempDir())
			n := mustOpen(t, cfg)
			mustPropose(t, n, statetest.Seed()...)
			mustPropose(t, n, statetest.LeaseOne)
			end := n.raft.LastIndex()
			mustClose(t, n)
			cut := cfg
			if !drop {
				cut.wrapStores = func(l raft.LogStore, s raft.StableStore) (raft.LogStore, raft.StableStore) { return undeletable{l}, s }
			}
			behind, err := newNode(cut)
			if err != nil {
				t.Fatal(err)
			}
			s, err := storage.Open(behind.storageConfig())
			if err != nil {
				t.Fatal(err)
			}
			if _, err := behind.replay(s); err != nil {
				t.Fatal(err)
			}
			behind.fsm.publish(effects{applied: end + 1000})
			if err := behind.writeRecoverySnapshot(s, end+1000, 2); drop != (err == nil) {
				t.Fatalf("writeRecoverySnapshot: got %v, want success = %t", err, drop)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			n = mustOpen(t, cfg)
			if leasedMessages(n) != 1 || n.View().Applied() < end+1000 {
				t.Fatal("the snapshot was not taken")
			}
			mustPropose(t, n, statetest.LeaseOne)
			mustClose(t, n)
			if n = mustOpen(t, cfg); leasedMessages(n) != 2 {
				t.Fatal("a write is gone")
			}
		})
	}
}
