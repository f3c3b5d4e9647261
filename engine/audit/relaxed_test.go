package audit

import (
	"bytes"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"
)

// markedSeconds returns the times of the durable markers, in seconds after start.
func markedSeconds(t *testing.T, l *Log, start time.Time) (seconds []int64) {
	t.Helper()
	lines, err := l.Lines(t.Context(), LinesQuery{Tenant: "other", Last: l.Status().Durable})
	if err != nil {
		t.Fatal(err)
	}

	for line := range bytes.Lines(lines) {
		if _, isTally := ParseTally(line); !isTally || string(textAfter(line, `,"cause":"`)) != CauseRelaxed {
			continue
		}
		at, err := time.Parse(time.RFC3339Nano, string(textAfter(line, `,"time":"`)))
		if err != nil {
			t.Fatal(err)
		}
		seconds = append(seconds, at.Unix()-start.Unix())
	}
	return seconds
}

func appendAt(t *testing.T, l *Log, at time.Time) Receipt {
	t.Helper()
	receipt, err := l.Append(&Record{Time: at, Tenant: "own", Action: "crypto.decrypt", Result: Success})
	if err != nil {
		t.Error(err)
	}
	return receipt
}

func TestRelaxedLogMarksEachSecondOnce(t *testing.T) {
	t.Parallel()
	start := time.Unix(1_800_000_000, 0)

	for durability, want := range map[Durability][]int64{Strict: nil, Relaxed: {0, 1, 4, -9}} {
		l := mustOpen(t, Config{Dir: t.TempDir(), Node: "node-1", SegmentBytes: minSegmentBytes, Durability: durability, Tallies: true})
		for _, milliseconds := range []time.Duration{100, 900, 1000, 999, 1500, 4000, -9000} {
			appendAt(t, l, start.Add(milliseconds*time.Millisecond))
			check(t, l.syncNow(l.Status().Sequence))
		}

		if got := markedSeconds(t, l, start); !slices.Equal(got, want) {
			t.Errorf("durability %d: the seconds %v are marked, want %v", durability, got, want)
		}
	}
}

func TestRelaxedRecordIsDurableOrMarked(t *testing.T) {
	t.Parallel()
	start := time.Unix(1_800_000_000, 0)
	l := mustOpen(t, Config{Dir: t.TempDir(), Node: "node-1", SegmentBytes: minSegmentBytes, Durability: Relaxed, Tallies: true})

	var callers sync.WaitGroup
	for range 4 {
		callers.Go(func() {
			for i := range int64(20) {
				second := i / 4
				receipt := appendAt(t, l, start.Add(time.Duration(second)*time.Second))

				durable := receipt.Sequence <= l.Status().Durable
				if !durable && !slices.Contains(markedSeconds(t, l, start), second) {
					t.Errorf("record %d can be lost without a marker", receipt.Sequence)
				}
			}
		})
	}
	callers.Wait()
}

// markingConfig returns the config of a relaxed log with markers.
func markingConfig(t *testing.T, d *faultyStorage) Config {
	cfg := longConfig(t)
	cfg.Durability, cfg.Tallies, cfg.storage = Relaxed, true, d
	return cfg
}

// idleMarkingLog returns a log whose records are all durable: one, its marker, and optionally an uncounted one.
func idleMarkingLog(t *testing.T, at time.Time, uncounted bool) (*Log, *faultyStorage) {
	t.Helper()
	d := newFaultyStorage()
	l := mustOpen(t, markingConfig(t, d))
	awaitSpare(l)

	appendAt(t, l, at)
	if uncounted {
		appendAt(t, l, at)
	}
	check(t, l.syncNow(l.Status().Sequence))
	return l, d
}

func TestFirstRecordOfASecondWaitsForOneSync(t *testing.T) {
	t.Parallel()
	start := time.Unix(1_800_000_000, 0)

	for _, uncounted := range []bool{false, true} {
		l, d := idleMarkingLog(t, start, uncounted)

		allowed := d.syncs.Load() + 1
		d.beforeSync.Store(new(func() {
			if d.syncs.Load() > allowed {
				d.syncErr.Store(new(error(syscall.EIO)))
			}
		}))
		receipt := appendAt(t, l, start.Add(time.Second))

		marked := slices.Contains(markedSeconds(t, l, start), 1)
		durable := receipt.Sequence <= l.Status().Durable
		if marked != uncounted || !marked && !durable {
			t.Errorf("with uncounted records %t: marked %t, durable %t", uncounted, marked, durable)
		}
	}
}

// A record that waits for its own sync is acknowledged. One that waits for a marker is not in the log yet, and is rejected.
func TestRelaxedRecordIsDurableOrRejectedAtShutdown(t *testing.T) {
	t.Parallel()
	start := time.Unix(1_800_000_000, 0)

	for uncounted, records := range map[bool]uint64{false: 3, true: 4} {
		l, d := idleMarkingLog(t, start, uncounted)

		var closer sync.WaitGroup
		d.beforeSync.Store(new(sync.OnceFunc(func() {
			closer.Go(func() { _ = l.Close() })
			<-l.stop
		})))
		receipt, err := l.Append(sample())
		if rejected := err != nil; rejected != uncounted || receipt.Sequence > l.Status().Durable {
			t.Errorf("with uncounted records %t: got record %d, %v", uncounted, receipt.Sequence, err)
		}
		closer.Wait()
		mustClose(t, l)

		if _, err := l.Append(&Record{Time: start.Add(time.Hour), Result: Success}); err == nil || l.tallier.reader != nil {
			t.Errorf("the closed log returned %v, and has the reader %v", err, l.tallier.reader)
		}
		mustVerify(t, l.cfg.Dir, records, records)
	}
}
