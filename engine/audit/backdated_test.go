package audit

import (
	"path/filepath"
	"testing"
	"time"

	"cryptoserve/engine/clock"
)

// The dates in this log are in order, so only the reference time shows that they are wrong.
func TestSlowClockShortensNoRetention(t *testing.T) {
	for name, c := range map[string]struct {
		lag            time.Duration
		keptOn, goneOn int
	}{
		"slow clock":           {lag: 30 * day, keptOn: 42, goneOn: 46},
		"wrong reference time": {lag: 3000 * day, keptOn: 12, goneOn: 16},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := smallConfig(t)
			cfg.StatementCopy = filepath.Join(t.TempDir(), "copy")
			l, key := mustOpen(t, cfg), newKey(t)
			k := workerAt(t, l, key, 0, nil)
			k.Clock = func() clock.Reading {
				wall := testStart.Add(time.Duration(l.Status().Sequence) * time.Hour)
				return clock.Reading{Wall: wall, Reference: wall.Add(c.lag)}
			}
			for range 8 * 4 {
				appendHours(t, l, 6)
				check(t, k.runOnce(t.Context()))
			}

			removedOn := func(days int) uint64 {
				restarted := workerAt(t, l, key, days, nil)
				check(t, restarted.runOnce(t.Context()))
				return restarted.statement.firstPos().next - 1
			}
			if got := removedOn(c.keptOn); got > 2*24 {
				t.Errorf("removed %d records, want at most those of two days", got)
			}
			if got := removedOn(c.goneOn); got < 3*24 {
				t.Errorf("removed %d records, want at least those of three days", got)
			}
		})
	}
}

func TestSlowClockRepeatsNoSegmentScan(t *testing.T) {
	l := mustOpen(t, smallConfig(t))
	correct := sample()
	correct.Time = testStart.Add(100 * day)
	_, err := l.Append(correct)
	check(t, err)
	appendHours(t, l, 4*24)
	for range 4 * 24 {
		r := sample()
		r.Time = correct.Time
		_, err = l.Append(r)
		check(t, err)
	}

	k := workerAt(t, l, newKey(t), 20, nil)
	k.Clock = func() clock.Reading { return clock.Reading{Wall: k.Now(), Reference: testStart.Add(120 * day)} }
	check(t, k.runOnce(t.Context()))

	refs := append([]segmentRef(nil), l.segments.snapshot()...)
	refs[0].path += ".missing" // another scan would fail
	if removed, err := k.removeOldest(t.Context(), refs); removed || err != nil {
		t.Errorf("got %v, %v, want the segment kept without being read", removed, err)
	}
}
