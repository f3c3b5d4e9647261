package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/sensitive"
	"cryptoserve/tools/dev/testenv"
)

func TestRestartReplaysTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		n := mustOpen(t, cfg)
		mustPropose(t, n, statetest.Seed()...)
		index, digest := n.Digest()
		mustClose(t, n)

		n = mustOpen(t, cfg)
		if i, d := n.Digest(); i != index || d != digest {
			t.Fatalf("index %d, digest %x after the restart; before: %d, %x", i, d, index, digest)
		}
		if n.View().Tenant("ten-a").Context(statetest.SecretContext) == nil {
			t.Fatal("a context is gone")
		}
		if s := n.Status(); !s.Leader || !s.Healthy || s.Applied != index || s.LastIndex < index {
			t.Fatalf("status %+v", s)
		}
	})
}

func TestSnapshotRestartReplay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		cfg.TrailingLogs = 1
		n := mustOpen(t, cfg)
		mustPropose(t, n, statetest.Seed()...)
		if err := n.Snapshot(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Millisecond) // snapshot names include a timestamp
		if err := n.Snapshot(); err != nil {
			t.Fatalf("a second snapshot of the same state: %v", err)
		}
		first, err := n.storage.Logs().FirstIndex()
		if err != nil || first <= 2 {
			t.Fatalf("the log was not shortened: first %d, %v", first, err)
		}
		mustPropose(t, n, command.LeaseUsage{Key: statetest.KeyID("apple", 3), Count: 5})
		index, digest := n.Digest()
		mustClose(t, n)

		n = mustOpen(t, cfg)
		if i, d := n.Digest(); i != index || d != digest {
			t.Fatalf("index %d, digest %x after the restart; before: %d, %x", i, d, index, digest)
		}
		if n.Epoch() == 0 {
			t.Fatal("restoring a snapshot did not change the epoch")
		}
	})
}

// TestInvariant10EqualDigests replays one log on a second node.
func TestInvariant10EqualDigests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		a := mustOpen(t, cfg)
		mustPropose(t, a, statetest.Seed()...)
		for range 20 {
			mustPropose(t, a, command.LeaseUsage{Key: statetest.KeyID("apple", 3), Count: 3})
		}
		other := cfg
		other.Dir = copyDir(t, cfg.Dir)
		b := mustOpen(t, other)
		ia, da := a.Digest()
		ib, db := b.Digest()
		if ia != ib || da != db {
			t.Fatalf("indexes %d and %d, digests %x and %x", ia, ib, da, db)
		}
		mustPropose(t, b, command.LeaseUsage{Key: statetest.KeyID("apple", 3), Count: 1})
		if _, d := b.Digest(); d == da {
			t.Fatal("the digest of another state is the same")
		}
	})
}

// TestAcknowledgedSurvivesKill checks that acknowledged writes survive a crash, which it simulates by copying the
// directory of the running node after each write.
func TestAcknowledgedSurvivesKill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		n := mustOpen(t, cfg)
		mustPropose(t, n, statetest.NewCluster())
		for _, id := range []string{"t1", "t2", "t3"} {
			mustPropose(t, n, statetest.NewTenant(id))
			after := cfg
			after.Dir = copyDir(t, cfg.Dir)
			again := mustOpen(t, after)
			if again.View().Tenant(id).Record() == nil {
				t.Fatalf("tenant %s was acknowledged and is gone", id)
			}
			mustClose(t, again)
		}
	})
}

func TestProposeOutcomes(t *testing.T) {
	n := mustOpen(t, testConfig(t, t.TempDir()))
	mustPropose(t, n, statetest.Seed()...)
	t.Run("outcome", func(t *testing.T) {
		out, err := n.Propose(testContext(t), command.LeaseUsage{Key: statetest.KeyID("apple", 3), Count: 7})
		if err != nil || out.Granted != 7 || out.Total != 7 {
			t.Fatalf("usage lease: got %+v, %v, want Granted 7 and Total 7", out, err)
		}
		if n.View().Tenant("ten-a").Version(statetest.KeyID("apple", 3)).Leased != 7 {
			t.Fatal("the view does not show what was answered")
		}
	})
	t.Run("refused", func(t *testing.T) {
		out, err := n.Propose(testContext(t), statetest.NewTenant("ten-a"))
		if !errors.Is(err, fault.Conflict) || out.Refused != fault.Conflict {
			t.Fatalf("duplicate tenant: got %+v, %v, want Conflict in both outcome and error", out, err)
		}
	})
	t.Run("no command", func(t *testing.T) {
		if _, err := n.Propose(testContext(t), nil); !errors.Is(err, fault.Malformed) {
			t.Fatalf("Propose: got %v, want Malformed", err)
		}
	})
	t.Run("too large", func(t *testing.T) {
		c := statetest.NewContext("ten-a", "large", statetest.KeyID("large", 9))
		c.Context.Description = strings.Repeat("x", maxCommandBytes)
		if _, err := n.Propose(testContext(t), c); !errors.Is(err, fault.TooLarge) {
			t.Fatalf("Propose: got %v, want TooLarge", err)
		}
	})
	t.Run("context ended", func(t *testing.T) {
		ctx, cancel := context.WithCancel(testContext(t))
		cancel()
		if _, err := n.Propose(ctx, statetest.NewTenant("ten-z")); !errors.Is(err, fault.LedgerUnavailable) || !errors.Is(err, context.Canceled) {
			t.Fatalf("Propose: got %v, want LedgerUnavailable and context.Canceled", err)
		}
	})
	t.Run("closed", func(t *testing.T) {
		mustClose(t, n)
		if _, err := n.Propose(testContext(t), statetest.NewTenant("ten-z")); !errors.Is(err, fault.LedgerUnavailable) || !errors.Is(err, ErrClosed) {
			t.Fatalf("Propose: got %v, want LedgerUnavailable and ErrClosed", err)
		}
		if s := n.Status(); s.Healthy || s.Reason == "" {
			t.Fatalf("status %+v", s)
		}
		mustClose(t, n)
	})
}

func TestEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := mustOpen(t, testConfig(t, t.TempDir()))
		mustPropose(t, n, statetest.NewCluster(), statetest.NewTenant("ten-a"), statetest.NewContext("ten-a", "apple", statetest.KeyID("apple", 1)),
			statetest.NewApplication("ten-a", "app-1", "apple"), statetest.NewUser("ten-a", "usr-1"))
		for _, c := range []struct {
			command command.Command
			changes bool
		}{
			{statetest.NewTenant("ten-b"), true},
			{statetest.NewContext("ten-b", "apple", statetest.KeyID("apple", 2)), true},
			{command.RotateContext{Version: statetest.NewVersion("ten-a", "apple", 2, statetest.KeyID("apple", 3))}, true},
			{statetest.NewApplication("ten-a", "app-2"), true},
			{statetest.NewUser("ten-a", "usr-2"), true},
			{statetest.NewSession("ten-a", "usr-1", 1, 1, 2), false},
			{statetest.NewRefresh("ten-a", "app-1", "ref-1", 1, 1, 20), false},
			{command.RotateRefresh{Family: "ref-1", Presented: [32]byte(statetest.Fill(32, 1)), Next: [32]byte(statetest.Fill(32, 2)), At: 2, ExpiresAt: 30}, false},
			{command.LeaseUsage{Key: statetest.KeyID("apple", 3), Count: 1}, false},
		} {
			before := n.Epoch()
			mustPropose(t, n, c.command)
			if changed := n.Epoch() != before; changed != c.changes {
				t.Errorf("%T: the epoch changed: %v", c.command, changed)
			}
		}
	})
}

func TestOpenRefuses(t *testing.T) {
	testenv.Slow(t)
	good := testConfig(t, t.TempDir())
	n := mustOpen(t, good)
	mustPropose(t, n, statetest.Seed()...)
	t.Run("a directory in use", func(t *testing.T) {
		if err := openFails(t, good); !errors.Is(err, storage.ErrInUse) {
			t.Fatalf("Open: got %v, want storage.ErrInUse", err)
		}
	})
	t.Run("a database in use", func(t *testing.T) {
		if err := os.Rename(filepath.Join(good.Dir, "lock"), filepath.Join(good.Dir, "other")); err != nil {
			t.Fatal(err)
		}
		if err := openFails(t, good); !errors.Is(err, storage.ErrInUse) {
			t.Fatalf("Open: got %v, want storage.ErrInUse", err)
		}
	})
	mustClose(t, n)
	for name, change := range map[string]struct {
		config func(*Config)
		want   error
		text   string
	}{
		"another storage key": {func(c *Config) { c.StorageKey = sensitive.New(statetest.Fill(32, 8)) }, storage.ErrWrongKey, "HSM"},
		"another cluster":     {func(c *Config) { c.ClusterID = "cls_fedcba9876543210" }, storage.ErrWrongKey, ""},
		"a short key":         {func(c *Config) { c.StorageKey = sensitive.New(statetest.Fill(16, 7)) }, nil, "16 bytes"},
		"no directory":        {func(c *Config) { c.Dir = "" }, nil, "are required"},
		"another node":        {func(c *Config) { c.NodeID = "node-2" }, nil, "not a member"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := good
			change.config(&cfg)
			err := openFails(t, cfg)
			if change.want != nil && !errors.Is(err, change.want) || !strings.Contains(err.Error(), change.text) {
				t.Fatalf("Open: got %v, want an error containing %q (sentinel, if any: %v)", err, change.text, change.want)
			}
		})
	}
	t.Run("context ended", func(t *testing.T) {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		if _, err := Open(ctx, good); !errors.Is(err, context.Canceled) {
			t.Fatalf("Open: got %v, want context.Canceled", err)
		}
	})
	mustClose(t, mustOpen(t, good)) // the failed attempts left the directory intact
}

func TestUndecodableCommandIsNotProposed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := mustOpen(t, testConfig(t, t.TempDir()))
		defer mustClose(t, n)

		create := statetest.NewCluster()
		create.Cluster.CommandVersion = command.LatestVersion()
		mustPropose(t, n, create)

		invalidUTF8 := statetest.NewTenant("ten-\xff")
		for _, c := range []command.Command{invalidUTF8, statetest.ByOwner(invalidUTF8)} {
			if _, err := n.Propose(testContext(t), c); !errors.Is(err, fault.Malformed) {
				t.Fatalf("%T: got %v, want Malformed", c, err)
			}
		}
		mustPropose(t, n, statetest.NewTenant("ten-a"))
	})
}

func TestUnknownCommandStopsTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		n := mustOpen(t, cfg)
		mustPropose(t, n, statetest.NewCluster(), statetest.NewTenant("ten-a"))
		before, _ := n.Digest()

		encoded, err := command.Marshal(map[int]any{1: command.Version, 2: 999, 3: []byte{0xa0}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := n.commitSolo(testContext(t), encoded, false); !errors.Is(err, fault.LedgerUnavailable) || !errors.Is(err, command.ErrUnknown) {
			t.Fatalf("got %v, want LedgerUnavailable and command.ErrUnknown", err)
		}
		select {
		case err := <-n.Failed():
			if !errors.Is(err, command.ErrUnknown) || !strings.Contains(err.Error(), "type 999") ||
				!strings.Contains(err.Error(), "upgrade") {
				t.Fatalf("got %v, want command.ErrUnknown containing \"type 999\" and \"upgrade\"", err)
			}
		case <-testContext(t).Done():
			t.Fatal("Failed said nothing")
		}
		if _, err := n.Propose(testContext(t), statetest.NewTenant("ten-b")); !errors.Is(err, fault.LedgerUnavailable) {
			t.Fatalf("Propose: got %v, want LedgerUnavailable", err)
		}
		// Later entries must not be applied, and no snapshot may skip the unknown command.
		sealed, err := n.fsm.keys.SealCommand(encodeCommand(t, statetest.NewTenant("ten-c")))
		if err != nil {
			t.Fatal(err)
		}
		f := n.raft.Apply(sealed, 0)
		if err := f.Error(); err != nil {
			t.Fatal(err)
		}
		if _, ok := f.Response().(error); !ok {
			t.Fatalf("a later entry was applied: %v", f.Response())
		}
		if after, _ := n.Digest(); after != before || n.View().Tenant("ten-c").Record() != nil {
			t.Fatalf("applied %d, then %d", before, after)
		}
		if err := n.Snapshot(); !strings.Contains(err.Error(), "unknown command") {
			t.Fatalf("Snapshot: got %v, want an error containing \"unknown command\"", err)
		}
		if s := n.Status(); s.Healthy || !strings.Contains(s.Reason, "type 999") {
			t.Fatalf("status %+v", s)
		}
		mustClose(t, n)
		if err := openFails(t, cfg); !errors.Is(err, command.ErrUnknown) {
			t.Fatalf("Open: got %v, want command.ErrUnknown", err)
		}
	})
}

func encodeCommand(t testing.TB, c command.Command) []byte {
	t.Helper()
	b, err := command.Encode(c)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestUndecodableEntryStopsTheNode(t *testing.T) {
	testenv.Slow(t)
	for name, make := range map[string]func(n *Node) []byte{
		"not sealed": func(*Node) []byte { return encodeCommand(t, statetest.NewTenant("ten-a")) },
		"sealed rubbish": func(n *Node) []byte {
			b, err := n.fsm.keys.SealCommand([]byte("rubbish"))
			if err != nil {
				t.Fatal(err)
			}
			return b
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := mustOpen(t, testConfig(t, t.TempDir()))
			mustPropose(t, n, statetest.NewCluster())
			f := n.raft.Apply(make(n), 0)
			if err := f.Error(); err != nil {
				t.Fatal(err)
			}
			if err := <-n.Failed(); !errors.Is(err, storage.ErrDamaged) || !strings.Contains(err.Error(), "log entry ") {
				t.Fatalf("got %v, want storage.ErrDamaged containing \"log entry \"", err)
			}
		})
	}
}

// TestWatchdogHungLog covers a hung log disk, which Raft does not report and which does not cost it the leadership.
func TestWatchdogHungLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hang := make(chan chan struct{}, 1)
		cfg := testConfig(t, t.TempDir())
		cfg.wrapStores = func(l raft.LogStore, s raft.StableStore) (raft.LogStore, raft.StableStore) {
			return &faultyLogs{l, func(next func() error) error {
				select {
				case release := <-hang:
					<-release
				default:
				}
				return next()
			}}, s
		}
		n := mustOpen(t, cfg)
		mustPropose(t, n, statetest.NewCluster())
		release := make(chan struct{})
		hang <- release
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		defer cancel()
		if _, err := n.Propose(ctx, statetest.NewTenant("ten-a")); !errors.Is(err, fault.LedgerUnavailable) || !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("Propose: got %v, want LedgerUnavailable and context.DeadlineExceeded", err)
		}
		eventually(t, "the watchdog sees it", func() bool { return !n.Status().Healthy })
		if s := n.Status(); !s.Leader || !strings.Contains(s.Reason, "the data disk has not completed a write") {
			t.Fatalf("status %+v", s)
		}
		close(release)
		eventually(t, "the node is healthy again", func() bool { return n.Status().Healthy })
		eventually(t, "what was proposed is applied", func() bool { return n.View().Tenant("ten-a").Record() != nil })
	})
}

// TestPendingProposalsFailOnShutdown checks that proposals fail after shutdown, although Raft never completes the ones
// in its queues. synctest fails the test if a goroutine stays blocked.
func TestPendingProposalsFailOnShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestCluster(t, 1).leader()
		if err := n.raft.Shutdown().Error(); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for range 50 { // Raft queues about half of them
			if _, _, err := n.raftApply(ctx, nil); err == nil {
				t.Fatal("an entry was committed by a node that has ended")
			}
		}
	})
}
