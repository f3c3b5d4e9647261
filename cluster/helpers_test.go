package cluster

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/sensitive"
)

// File names in a node's directory, as defined by package storage.
const (
	databaseFile = "raft.db"
	markFile     = "mark"
	snapshotsDir = "snapshots"
)

const testTimeout = 20 * time.Second // the operations normally take well under a second

// testClock is the lease clock for tests. Unlike fence.BootClock, it follows the fake clock of testing/synctest.
func testClock() int64 { return time.Now().UnixNano() }

func testConfig(t testing.TB, dir string) Config {
	t.Helper()
	return Config{
		Dir: dir, NodeID: "node-1", ClusterID: "cls_0123456789abcdef", StorageKey: sensitive.New(bytes.Repeat([]byte{7}, 32)),
		ShortTiming: true, // simulated time costs CPU time too
		Clock:       testClock, Log: slog.New(slog.NewTextHandler(testWriter{t}, &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
}

// testWriter forwards log output to the test log, and fails the test if the output contains a confidential name.
type testWriter struct{ t testing.TB }

func (w testWriter) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(statetest.SecretContext)) || bytes.Contains(p, []byte(statetest.SecretApplication)) {
		w.t.Errorf("a name stands in the log: %s", p)
	}
	w.t.Log(string(bytes.TrimSpace(p)))
	return len(p), nil
}

func testContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}

func mustOpen(t testing.TB, cfg Config) *Node {
	t.Helper()
	n, err := Open(testContext(t), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return n
}

func mustClose(t testing.TB, n *Node) {
	t.Helper()
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
}

func mustPropose(t testing.TB, n *Node, commands ...command.Command) {
	t.Helper()
	for _, c := range commands {
		if _, err := n.Propose(testContext(t), c); err != nil {
			t.Fatalf("%T: %v", c, err)
		}
	}
}

// openFails returns the error of an Open that must fail.
func openFails(t testing.TB, cfg Config) error {
	t.Helper()
	n, err := Open(testContext(t), cfg)
	if err == nil {
		_ = n.Close()
		t.Fatal("it opened")
	}
	return err
}

func eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	ctx := testContext(t)
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !holds() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("never: %s", what)
		}
	}
}

func copyDir(t testing.TB, from string) string {
	t.Helper()
	to := t.TempDir()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return to
}

// databaseBytes returns a copy of the database file.
func databaseBytes(t testing.TB, dir string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(dir, databaseFile))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// faultyLogs wraps the underlying log store so that writes can be made to fail or hang.
type faultyLogs struct {
	raft.LogStore
	store func(next func() error) error // wraps each write
}

func (f *faultyLogs) StoreLogs(logs []*raft.Log) error {
	return f.store(func() error { return f.LogStore.StoreLogs(logs) })
}

// failingStable is a stable store whose writes fail whenever fail returns an error.
type failingStable struct {
	raft.StableStore
	fail func() error
}

func (f *failingStable) Set(key, value []byte) error {
	if err := f.fail(); err != nil {
		return err
	}
	return f.StableStore.Set(key, value)
}
