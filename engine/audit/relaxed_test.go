package audit

import (
	"bytes"
	"slices"
	"sync"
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
