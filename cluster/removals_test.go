package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/storage"
	"cryptoserve/engine/record/command"
)

// TestInvariant04RemovalSurvivesRestart restarts nodes without a quorum, from snapshots that precede a removal.
func TestInvariant04RemovalSurvivesRestart(t *testing.T) {
	// Each fault strikes a node's Raft directory, either before the removal or while the node is stopped.
	tests := map[string]struct {
		beforeRemoval, whileStopped func(t *testing.T, dir string)
	}{
		"healthy disk":                {},
		"no room for another file":    {beforeRemoval: blockNewRemovalsFile},
		"applied by an older release": {whileStopped: deleteRemovalsFile},
		"applied after a downgrade":   {whileStopped: emptyRemovalsFile},
	}

	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newTestCluster(t, 3)
				gone := nodeID(3)
				for _, n := range g.nodes {
					if err := n.Snapshot(); err != nil {
						t.Fatal(err)
					}
					if tt.beforeRemoval != nil {
						tt.beforeRemoval(t, n.cfg.Dir)
					}
				}

				mustPropose(t, g.nodes[nodeID(1)], command.RemoveMember{ID: gone, At: 9})
				g.stop(g.nodes[gone])
				g.awaitVoters(2)

				g.net.Isolate(nodeID(1))
				for _, i := range []int{1, 2, 1, 2} { // the first start must not erase the removal
					stopped := g.nodes[nodeID(i)]
					g.stop(stopped)
					if tt.whileStopped != nil {
						tt.whileStopped(t, stopped.cfg.Dir)
					}

					n := g.start(i, false)
					synctest.Wait()

					assertRejectsStaleMember(t, n, gone, nodeID(3-i))
					assertRemovalIsSaved(t, n, gone)
				}

				g.net.Heal()
				g.awaitVoters(2)
			})
		})
	}
}

// blockNewRemovalsFile occupies the path of the temporary file, so that only a write in place can succeed.
func blockNewRemovalsFile(t *testing.T, dir string) {
	t.Helper()
	if err := os.Mkdir(filepath.Join(dir, "removals.new"), 0o700); err != nil {
		t.Fatal(err)
	}
}

func deleteRemovalsFile(t *testing.T, dir string) {
	t.Helper()
	if err := os.Remove(filepath.Join(dir, "removals")); err != nil {
		t.Fatal(err)
	}
}

func emptyRemovalsFile(t *testing.T, dir string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, "removals"), []byte(`{"index":1}`), 0o600); err != nil {
		t.Fatal(err)
	}
}

// assertRemovalIsSaved checks what the node enforces at its next start, before it has the storage key.
func assertRemovalIsSaved(t *testing.T, n *Node, gone string) {
	t.Helper()
	if saved, err := ReadRemovals(n.cfg.Dir); err != nil || !saved.Pending(gone, 0) {
		t.Errorf("got %+v, %v, want the removal of %s", saved, err, gone)
	}
}

// assertRejectsStaleMember checks that n rejects gone, although its state has that member as active, and accepts peer.
func assertRejectsStaleMember(t *testing.T, n *Node, gone, peer string) {
	t.Helper()
	if !slices.Contains(n.activeIDs(), gone) {
		t.Fatal("the state does not precede the removal")
	}

	if _, ok := n.Member(gone); ok {
		t.Error("the removed member is accepted")
	}
	if _, ok := n.Address(gone); ok {
		t.Error("the removed member has an address")
	}
	if _, err := n.serve(testContext(t), gone, methodStatus, mustMarshal(t, struct{}{})); err == nil {
		t.Error("the removed member's call is answered")
	}

	if _, ok := n.Member(peer); !ok {
		t.Error("the remaining member is rejected")
	}
	response, err := n.serveCompareLogs(testContext(t), peer, compareLogsRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range response.Members {
		if m.ID == gone {
			t.Error("the removed member is reported to a peer")
		}
	}
}

// TestRemovalIsSavedAfterDiskFault checks that a node that cannot save a removal applies it anyway, and saves it later.
func TestRemovalIsSavedAfterDiskFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		n, gone := g.nodes[nodeID(1)], nodeID(3)
		deleteRemovalsFile(t, n.cfg.Dir)
		obstacle := filepath.Join(n.cfg.Dir, "removals")
		if err := os.Mkdir(obstacle, 0o700); err != nil {
			t.Fatal(err)
		}

		mustPropose(t, n, command.RemoveMember{ID: gone, At: 9})
		g.stop(g.nodes[gone])
		g.awaitVoters(2)

		if err := os.Remove(obstacle); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the removal is saved", func() bool {
			saved, err := ReadRemovals(n.cfg.Dir)
			return err == nil && saved.Pending(gone, 0)
		})
	})
}

// TestUncommittedRemovalIsNotEnforced re-creates the file of a node whose log ends with a removal that it never applied.
func TestUncommittedRemovalIsNotEnforced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		n, member := g.nodes[nodeID(1)], nodeID(3)
		g.net.Isolate(nodeID(1))
		appendUncommitted(t, n, command.RemoveMember{ID: member, At: 9})
		g.stop(n)
		deleteRemovalsFile(t, n.cfg.Dir)

		n = g.start(1, false)

		if n.Removed(member) {
			t.Error("a removal that was never committed is enforced")
		}
	})
}

// appendUncommitted adds a command to the log of an isolated leader.
func appendUncommitted(t *testing.T, n *Node, c command.Command) {
	t.Helper()
	encoded, err := command.Encode(c)
	if err != nil {
		t.Fatal(err)
	}
	sealed, err := n.fsm.keys.SealCommand(encoded)
	if err != nil {
		t.Fatal(err)
	}

	if err := n.raft.Apply(sealed, 0).Error(); !errors.Is(err, raft.ErrLeadershipLost) {
		t.Fatalf("got %v, want an entry that is stored but not committed", err)
	}
}

// TestStateOverridesWrongRemoval checks that a wrong file does not lock a member out of a node that has caught up.
func TestStateOverridesWrongRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		n := g.nodes[nodeID(2)]
		if err := n.storage.SaveRemovals(Removals{Index: n.View().Applied(), Members: []string{nodeID(3)}}); err != nil {
			t.Fatal(err)
		}

		g.stop(n)
		n = g.start(2, false)
		g.awaitReady(n)

		if _, ok := n.Member(nodeID(3)); !ok {
			t.Error("an active member is rejected")
		}
	})
}

// TestAdviceOmitsRemovedVoter restarts a node whose Raft configuration still has a removed member as a voter.
func TestAdviceOmitsRemovedVoter(t *testing.T) {
	for size, want := range map[int]string{2: "runbooks/quorum-loss.md", 3: "start name-of-node-2"} {
		synctest.Test(t, func(t *testing.T) {
			g := newTestCluster(t, size)
			n, gone := g.nodes[nodeID(1)], nodeID(size)
			g.net.Isolate(nodeID(1))
			if err := n.storage.SaveRemovals(Removals{Index: n.View().Applied() + 1, Members: []string{gone}}); err != nil {
				t.Fatal(err)
			}

			g.stop(n)
			n = g.start(1, false)
			time.Sleep(2 * rollbackCheckTimeout)

			if got := n.votingSuspendedReason(); !strings.Contains(got, want) || strings.Contains(got, gone) {
				t.Errorf("%d voters: got %q, want %q and no mention of %s", size, got, want, gone)
			}

			_, err := n.Resume(testContext(t), false, proceed)
			if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, gone) {
				t.Errorf("%d voters: Resume returned %q, want %q and no mention of %s", size, got, want, gone)
			}
		})
	}
}

func TestRebuildKeepsRemovals(t *testing.T) {
	cfg := testConfig(t, filepath.Join(t.TempDir(), "raft"))
	n := mustOpen(t, cfg)
	if err := n.storage.SaveRemovals(Removals{Index: 99, Members: []string{"gone"}}); err != nil {
		t.Fatal(err)
	}
	mustClose(t, n)
	if err := storage.MarkDiverged(cfg.Dir, 1); err != nil {
		t.Fatal(err)
	}

	if _, err := Rebuild(cfg.Dir); err != nil {
		t.Fatal(err)
	}

	if saved, err := ReadRemovals(cfg.Dir); err != nil || !saved.Pending("gone", 0) {
		t.Errorf("got %+v, %v, want the removal of gone", saved, err)
	}
}

func TestCorruptRemovals(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	if err := os.WriteFile(filepath.Join(cfg.Dir, "removals"), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}

	if err := openFails(t, cfg); !strings.Contains(err.Error(), "delete this file") {
		t.Errorf("got %v, want an error that advises deleting the file", err)
	}
}
