package storage

import (
	"testing"

	"github.com/hashicorp/raft"
)

// countingLog counts how many entries are read from the disk.
type countingLog struct {
	raft.LogStore
	reads int
}

func (c *countingLog) GetLog(index uint64, l *raft.Log) error {
	c.reads++
	return c.LogStore.GetLog(index, l)
}

// TestEntriesAreReadOnce checks that entries that Open verified are served from a cache until they are applied, and
// that a replaced entry is not served stale.
func TestEntriesAreReadOnce(t *testing.T) {
	const last = 30
	cfg := testConfig(t, t.TempDir())
	s := mustOpen(t, cfg)
	write(t, s, last)
	mustClose(t, s)
	counted := &countingLog{}
	cfg.Wrap = func(logs raft.LogStore, stable raft.StableStore) (raft.LogStore, raft.StableStore) {
		counted.LogStore = logs
		return counted, stable
	}
	term := func(index uint64) uint64 {
		t.Helper()
		var l raft.Log
		if err := s.Logs().GetLog(index, &l); err != nil || l.Index != index {
			t.Fatalf("entry %d: %+v, %v", index, l, err)
		}
		return l.Term
	}
	reads := func(want int, when string) {
		t.Helper()
		counted.reads = 0
		for i := uint64(1); i <= last; i++ {
			term(i)
		}
		if counted.reads != want {
			t.Errorf("%s: %d entries were read from the disk, want %d", when, counted.reads, want)
		}
	}
	s = mustOpen(t, cfg)
	reads(0, "after the start")
	s.SetApplied(last - 1)
	reads(0, "when all but one are applied")
	s.SetApplied(last)
	reads(last, "when all are applied")
	mustClose(t, s)

	cfg.Dir = t.TempDir()
	s = mustOpen(t, cfg)
	write(t, s, last)
	mustClose(t, s)
	s = mustOpen(t, cfg)
	if err := s.Logs().DeleteRange(last, last); err != nil {
		t.Fatal(err)
	}
	if err := s.Logs().StoreLog(&raft.Log{Index: last, Term: 99, Type: raft.LogNoop}); err != nil {
		t.Fatal(err)
	}
	if got := term(last); got != 99 {
		t.Errorf("an entry that another one has replaced is still there, of term %d", got)
	}
	mustClose(t, s)
}
