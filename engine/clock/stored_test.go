package clock_test

import (
	"iter"
	"slices"
	"testing"
	"time"

	"cryptoserve/engine/clock"
)

func TestStoredLifetimesStayExpiredInTheRepeatedPeriod(t *testing.T) {
	for _, whileDown := range []bool{false, true} {
		h := newHost(t)
		var stored []clock.Lifetime
		issue := func(id string) {
			now := h.actual.Add(h.offset)
			stored = append(stored, clock.Lifetime{ID: id, Start: now.UnixMilli(), End: now.Add(time.Hour).UnixMilli()})
		}
		restart := func() {
			h.restart(0)
			h.Track(func() iter.Seq[clock.Lifetime] { return slices.Values(stored) }, true)
		}
		expect := func(revived ...string) {
			t.Helper()
			if err := h.RecordExpired(func() bool { return true }); err != nil {
				t.Fatal(err)
			}
			for _, l := range stored {
				if got := h.StoredRevived(l); got != slices.Contains(revived, l.ID) {
					t.Errorf("%s, set back while down %v: revived is %v", l.ID, whileDown, got)
				}
			}
		}

		restart()
		issue("first")
		expect()
		h.run(30 * time.Minute)
		issue("second")
		h.run(150 * time.Minute)

		h.offset = -3 * time.Hour
		if whileDown {
			restart()
		}
		issue("dated like the first")
		expect("first", "second")

		h.run(30 * time.Minute)
		issue("dated like the second")
		restart()
		expect("first", "second")

		h.offset -= 2 * time.Minute
		expect("first", "second")

		if err := h.Confirm(h.Read()); err != nil {
			t.Fatal(err)
		}
		expect()
	}
}
