package storage

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

func TestAppliedEntriesStayProtectedAfterRestarts(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	s := mustOpen(t, cfg)
	write(t, s, 6)
	s.SetApplied(5)

	for range 2 {
		mustClose(t, s)
		s = mustOpen(t, cfg)
		s.SetApplied(2) // as when a snapshot is loaded
	}
	defer mustClose(t, s)

	if err := s.Logs().DeleteRange(5, 6); !errors.Is(err, ErrLogConflict) {
		t.Errorf("truncating an applied entry: got %v, want ErrLogConflict", err)
	}
	if err := s.Logs().DeleteRange(6, 6); err != nil {
		t.Errorf("truncating an unapplied entry: %v", err)
	}
	if err := s.Logs().DeleteRange(1, 2); err != nil {
		t.Errorf("compacting: %v", err)
	}
}

func TestAppliedIndexBeyondTheLogIsDiscarded(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	s := mustOpen(t, cfg)
	write(t, s, 3)
	s.SetApplied(5) // as if only the log had been rolled back
	mustClose(t, s)

	s = mustOpen(t, cfg)
	write(t, s, 3)
	mustClose(t, s)

	s = mustOpen(t, cfg)
	defer mustClose(t, s)
	if err := s.Logs().DeleteRange(3, 6); err != nil {
		t.Errorf("truncating unapplied entries: %v", err)
	}
}

func TestSnapshotMustMatchAppliedEntries(t *testing.T) {
	s := mustOpen(t, testConfig(t, t.TempDir()))
	defer mustClose(t, s)
	write(t, s, 3)
	snapshot(t, s, 1) // in term 9, while the entries are in term 1
	write(t, s, 3)
	s.SetApplied(5)

	_, trans := raft.NewInmemTransport("a")
	for name, c := range map[string]struct {
		index, term uint64
		want        error
	}{
		"repeated snapshot":         {3, 9, nil},
		"same applied entry":        {5, 1, nil},
		"different applied entry":   {5, 9, ErrLogConflict},
		"different unapplied entry": {6, 9, nil},
	} {
		sink, err := s.Snapshots().Create(SnapshotVersion, c.index, c.term, raft.Configuration{}, 1, trans)
		if err == nil {
			err = sink.Cancel()
		}
		if !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestTruncationBeforeTheSnapshot(t *testing.T) {
	for name, c := range map[string]struct {
		term, applied uint64
		want          error
	}{
		"the snapshot supersedes the log": {9, 4, nil},
		"the snapshot matches the log":    {1, 4, ErrLogConflict},
		"later entries are applied":       {9, 5, ErrLogConflict},
	} {
		s := mustOpen(t, testConfig(t, t.TempDir()))
		write(t, s, 6) // in term 1

		_, trans := raft.NewInmemTransport("a")
		sink, err := s.Snapshots().Create(SnapshotVersion, 4, c.term, raft.Configuration{}, 1, trans)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(sink.(*Sink).WriteState(4, records(1)), sink.Close()); err != nil {
			t.Fatal(err)
		}
		s.SetApplied(c.applied)

		if err := s.Logs().DeleteRange(3, 6); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
		mustClose(t, s)
	}
}
