package audit

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

// readRecords returns all records up to the last one, and how many there are.
func readRecords(t *testing.T, r *Reader, from, last uint64) (text string, records uint64) {
	t.Helper()
	defer func() { check(t, r.Close()) }()
	var all strings.Builder
	for next := from; next <= last; {
		run, err := r.Next(t.Context(), 2000)
		check(t, err)
		if run.First < next || uint64(bytes.Count(run.Text, []byte("\n"))) != run.Last-run.First+1 {
			t.Fatalf("records %d to %d after %d, in\n%s", run.First, run.Last, next-1, run.Text)
		}
		all.Write(run.Text)
		records, next = records+run.Last-run.First+1, run.Last+1
	}
	return all.String(), records
}

func TestReaderGivesEachRecordOnce(t *testing.T) {
	cfg := smallConfig(t)
	l := mustOpen(t, cfg)
	appendHours(t, l, 20*24)
	check(t, workerAt(t, l, newKey(t), 20, func(c *RetentionConfig) { c.Retention = 0 }).runOnce(t.Context()))
	last := l.Status().Sequence
	var want strings.Builder
	for line := range strings.Lines(printed(t, cfg.Dir)) {
		if !strings.Contains(line, `"segment":`) {
			want.WriteString(line)
		}
	}
	got, n := readRecords(t, l.ReadFrom(0), 1, last)
	if got != want.String() || n != last {
		t.Fatalf("%d records of %d, %d bytes of %d", n, last, len(got), want.Len())
	}
	for _, from := range []uint64{2, 28, 29, 100, last} {
		if part, n := readRecords(t, l.ReadFrom(from), from, last); !strings.HasSuffix(got, part) || n != last-from+1 {
			t.Errorf("from %d on: %d records", from, n)
		}
	}
}

// TestReaderFollows reads each record that is appended as soon as it is on the disk, across segments and while they are packed.
func TestReaderFollows(t *testing.T) {
	l := mustOpen(t, smallConfig(t))
	k := workerAt(t, l, newKey(t), 30, func(c *RetentionConfig) { c.Retention = 0 })
	r := l.ReadFrom(1)
	defer func() { check(t, r.Close()) }()
	for i := range uint64(200) {
		appendHours(t, l, 1)
		run, err := r.Next(t.Context(), 1)
		check(t, err)
		if run.First != i+1 || run.Last != i+1 {
			t.Fatalf("records %d to %d, want %d", run.First, run.Last, i+1)
		}
		if i%50 == 49 {
			check(t, k.runOnce(t.Context()))
		}
	}
	ctx, stop := context.WithTimeout(t.Context(), time.Millisecond)
	defer stop()
	if run, err := r.Next(ctx, 1); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("records %d to %d, %v", run.First, run.Last, err)
	}
}

func TestReaderSkipsRemovedRecords(t *testing.T) {
	l := mustOpen(t, smallConfig(t))
	appendHours(t, l, 20*24)
	r := l.ReadFrom(1)
	defer func() { check(t, r.Close()) }()
	check(t, workerAt(t, l, newKey(t), 20, nil).runOnce(t.Context()))
	run, err := r.Next(t.Context(), 1)
	check(t, err)
	if run.First < 200 {
		t.Errorf("record %d was removed", run.First)
	}
}
