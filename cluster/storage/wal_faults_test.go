package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

// failingOnce wraps raft.db and injects a single write error. The failed write may still take effect, because bbolt
// syncs its newest page last.
type failingOnce struct {
	raft.LogStore
	raft.StableStore
	entries, id, counts bool
}

func (f *failingOnce) do(fail *bool, write func() error) error {
	if !*fail {
		return write()
	}
	*fail = false
	if f.counts {
		if err := write(); err != nil {
			return err
		}
	}
	return syscall.EIO
}

func (f *failingOnce) StoreLogs(logs []*raft.Log) error {
	return f.do(&f.entries, func() error { return f.LogStore.StoreLogs(logs) })
}

func (f *failingOnce) Set(key, value []byte) error {
	return f.do(&f.id, func() error { return f.StableStore.Set(key, value) })
}

func entriesFrom(first, term uint64, n, size int) (logs []*raft.Log) {
	for i := range n {
		logs = append(logs, &raft.Log{Index: first + uint64(i), Term: term, Data: make([]byte, size)})
	}
	return logs
}

// TestErrorDuringCheckpoint checks that entries acknowledged after a partially failed checkpoint into raft.db survive
// both a kill and a power failure.
func TestErrorDuringCheckpoint(t *testing.T) {
	for _, fault := range []failingOnce{{entries: true}, {entries: true, counts: true}, {id: true}, {id: true, counts: true}} {
		for _, powerCut := range []bool{false, true} {
			t.Run(fmt.Sprintf("%+v, power cut %v", fault, powerCut), func(t *testing.T) {
				cfg := testConfig(t, t.TempDir())
				s := mustOpen(t, cfg)
				defer mustClose(t, s)
				var log []raft.Log
				store := func(size int) error {
					l := entriesFrom(uint64(len(log)+1), 1, 1, size)
					err := s.Logs().StoreLogs(l)
					if err == nil {
						log = append(log, *l[0])
					}
					return err
				}
				must := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				must(store(100))
				mark := readFile(t, cfg.Dir, markFile) // the mark of the first group, which is synced
				for s.wal.offset+300_000 < walBytes {
					must(store(200_000))
				}
				broken := fault
				broken.LogStore, broken.StableStore = s.wal.store, s.wal.stable.store
				s.wal.store, s.wal.stable.store = &broken, &broken
				if err := store(400_000); !errors.Is(err, syscall.EIO) {
					t.Fatalf("got %v, want EIO", err)
				}
				for range 3 {
					must(store(100))
				}
				crashed := cfg
				crashed.Dir = copyDir(t, cfg.Dir)
				if powerCut {
					must(os.WriteFile(filepath.Join(crashed.Dir, markFile), mark, 0o600))
				}
				after := mustOpen(t, crashed)
				defer mustClose(t, after)
				if err := compareLog(after, log); err != nil {
					t.Errorf("acknowledged entries are gone: %v", err)
				}
			})
		}
	}
}

// TestFailedEntriesAreDropped covers a batch too large for the WAL whose write reported an error but reached raft.db.
// Raft continues without the batch, so the store must drop it.
func TestFailedEntriesAreDropped(t *testing.T) {
	for name, next := range map[string]func(raft.LogStore) error{
		"a new leader's entry":        func(l raft.LogStore) error { return l.StoreLogs(entriesFrom(4, 2, 1, 10)) },
		"the newest entry taken back": func(l raft.LogStore) error { return l.DeleteRange(3, 3) },
	} {
		t.Run(name, func(t *testing.T) {
			cfg := testConfig(t, t.TempDir())
			s := mustOpen(t, cfg)
			defer mustClose(t, s)
			if err := errors.Join(s.Logs().StoreLogs(entriesFrom(1, 1, 3, 10)), s.Shred(t.Context())); err != nil {
				t.Fatal(err)
			}
			s.wal.store = &failingOnce{LogStore: s.wal.store, entries: true, counts: true}
			if err := s.Logs().StoreLogs(entriesFrom(4, 1, 5, 250_000)); !errors.Is(err, syscall.EIO) {
				t.Fatalf("StoreLogs: got %v, want EIO", err)
			}
			if err := next(s.Logs()); err != nil {
				t.Fatal(err)
			}
			want, err := s.LastPosition()
			if err != nil {
				t.Fatal(err)
			}
			cfg.Dir = copyDir(t, cfg.Dir)
			after := mustOpen(t, cfg)
			defer mustClose(t, after)
			if end, err := after.LastPosition(); err != nil || end != want || end.Index > 4 {
				t.Errorf("after a crash the log ends at %+v, not %+v: %v", end, want, err)
			}
		})
	}
}

// TestLostWALAfterSnapshot checks that the synced mark advances past each snapshot, so that a WAL lost in a power
// failure is detected.
func TestLostWALAfterSnapshot(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	s := mustOpen(t, cfg)
	defer mustClose(t, s)
	var mark []byte
	writeMany := func(n int) {
		for range n {
			if write(t, s, 1); s.wal.offset == blockBytes { // the first group
				mark = readFile(t, cfg.Dir, markFile)
			}
		}
	}
	writeMany(9)
	_, trans := raft.NewInmemTransport("a")
	sink, err := s.Snapshots().Create(SnapshotVersion, 9, 9, raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}}}, 1, trans)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(sink.(*Sink).WriteState(9, records(2)), sink.Close()); err != nil {
		t.Fatal(err)
	}
	writeMany(6)
	cfg.Dir = copyDir(t, cfg.Dir)
	if err := errors.Join(os.WriteFile(filepath.Join(cfg.Dir, markFile), mark, 0o600), os.Remove(filepath.Join(cfg.Dir, walFile))); err != nil {
		t.Fatal(err)
	}
	if err := openFails(t, cfg); !errors.Is(err, ErrDamaged) {
		t.Errorf("Open: got %v, want ErrDamaged", err)
	}
}
