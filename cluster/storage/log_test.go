package storage

import (
	"testing"

	"github.com/hashicorp/raft"
)

// largestDrop records the size of the largest DeleteRange call.
type largestDrop struct {
	raft.LogStore

	largest uint64
}

func (l *largestDrop) DeleteRange(lowest, highest uint64) error {
	l.largest = max(l.largest, highest-lowest+1)
	return l.LogStore.DeleteRange(lowest, highest)
}

// TestOldEntriesAreDeletedInBatches checks that compaction deletes in bounded batches. Each batch blocks writes, and
// repeated snapshot failures can leave a million entries.
func TestOldEntriesAreDeletedInBatches(t *testing.T) {
	s := mustOpen(t, testConfig(t, t.TempDir()))
	defer mustClose(t, s)
	const last = 2*deleteBatchSize + 10
	entries := make([]*raft.Log, last)
	for i := range entries {
		entries[i] = &raft.Log{Index: uint64(i + 1), Term: 1, Type: raft.LogNoop}
	}
	if err := s.Logs().StoreLogs(entries); err != nil {
		t.Fatal(err)
	}
	counted := &largestDrop{LogStore: s.logs.store}
	s.logs.store = counted
	for _, highest := range []uint64{1, deleteBatchSize + 1, last - 1} { // one entry, exactly one batch, the rest
		first, err := s.Logs().FirstIndex()
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Logs().DeleteRange(first, highest); err != nil {
			t.Fatal(err)
		}
		if first, err := s.Logs().FirstIndex(); err != nil || first != highest+1 {
			t.Errorf("after the entries up to %d went, the log begins at %d, %v", highest, first, err)
		}
	}
	if counted.largest > deleteBatchSize {
		t.Errorf("%d entries went at once", counted.largest)
	}
	if end, err := s.Logs().LastIndex(); err != nil || end != last {
		t.Errorf("the log ends at %d, %v", end, err)
	}
}
