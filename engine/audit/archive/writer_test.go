package archive

import (
	"context"
	"errors"
	"slices"
	"testing"

	"cryptoserve/engine/audit"
)

// listRecorder is a Store that records the directories that are listed.
type listRecorder struct {
	Store
	listed []string
}

func (l *listRecorder) List(ctx context.Context, dir string) ([]string, error) {
	l.listed = append(l.listed, dir)
	return l.Store.List(ctx, dir)
}

// The log's directory gains an entry for each million records.
func TestLogDirectoryIsListedOnlyToFindTheEnd(t *testing.T) {
	s := newSite(t)
	check(t, s.add(4))
	store := &listRecorder{Store: s.store}
	s.Store = store

	s.store.failure = errors.New("the response was lost")
	if err := s.add(3); err == nil || s.Backlog() != 3 {
		t.Errorf("got %v and a backlog of %d, want an error and 3", err, s.Backlog())
	}
	s.store.failure = nil
	check(t, s.add(1))
	if !slices.Contains(store.listed, testLog.dir()) {
		t.Errorf("listed %q after a failure, want the log's directory too, because the end may be anywhere", store.listed)
	}

	store.listed = nil
	check(t, s.add(1))
	check(t, s.Confirm(t.Context(), audit.Span{First: 1, Last: 6}))

	s.expectArchived()
	if s.Backlog() != 0 {
		t.Errorf("got a backlog of %d, want none", s.Backlog())
	}
	if slices.Contains(store.listed, testLog.dir()) {
		t.Errorf("listed %q, want only subdirectories", store.listed)
	}
}

func TestLargePartsHoldEveryRecord(t *testing.T) {
	s := newSite(t)
	s.partBytes = 3 * audit.LinesBytes / 2
	items := slices.Repeat([]audit.Item{{In: 1, Code: "invalid-argument", Cause: "malformed-input"}}, audit.MaxItems)
	for range 60 {
		var err error
		s.last, err = s.Log.Append(&audit.Record{
			Time: hour(s.last.Sequence + 1), Action: "crypto.encrypt-batch", Result: audit.Success, Items: items,
		})
		check(t, err)
	}

	check(t, s.add(1))
	s.expectArchived()
	if len(s.store.files) < 2 {
		t.Errorf("got %d parts, want several", len(s.store.files))
	}
}

func TestBacklogAfterStartOmitsEarlierRecords(t *testing.T) {
	dir := t.TempDir()
	for start := range 2 {
		log, err := audit.Open(audit.Config{Dir: dir, Node: testLog.node, SegmentBytes: 640 << 10})
		check(t, err)
		_, err = log.Append(&audit.Record{Time: hour(1), Action: "crypto.encrypt", Result: audit.Success})
		check(t, err)

		w := &Writer{Log: log}
		if got := w.Backlog(); got != 1 {
			t.Errorf("start %d: got a backlog of %d, want 1", start, got)
		}
		check(t, log.Close())
	}
}
