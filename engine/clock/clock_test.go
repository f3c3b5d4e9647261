package clock_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"cryptoserve/engine/clock"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

// host is a machine with a true time, a system clock that is off by an offset, and a guard.
type host struct {
	*clock.Guard

	t       *testing.T
	file    string
	actual  time.Time
	offset  time.Duration
	running time.Duration
}

func newHost(t *testing.T) *host {
	t.Helper()
	h := &host{t: t, file: filepath.Join(t.TempDir(), "clock.json"), actual: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	h.mustStart(time.Time{})
	return h
}

func (h *host) start(anchor time.Time) (err error) {
	h.running = 0
	h.Guard, err = clock.Open(clock.Config{
		File: h.file, Anchor: anchor,
		Wall:      func() time.Time { return h.actual.Add(h.offset) },
		Monotonic: func() time.Duration { return h.running },
	})
	return err
}

func (h *host) mustStart(anchor time.Time) {
	h.t.Helper()
	if err := h.start(anchor); err != nil {
		h.t.Fatal(err)
	}
}

func (h *host) run(d time.Duration) {
	h.t.Helper()
	h.actual, h.running = h.actual.Add(d), h.running+d
	if err := h.Save(); err != nil {
		h.t.Fatal(err)
	}
}

func (h *host) restart(downtime time.Duration) {
	h.t.Helper()
	h.actual = h.actual.Add(downtime)
	h.mustStart(h.actual.Add(h.offset)) // the anchor is as wrong as the clock
}

// expect checks the trust, and how far the time for deadlines is ahead of the true time.
func (h *host) expect(trusted bool, lead time.Duration) {
	h.t.Helper()
	r := h.Read()
	if got := r.Earliest().Sub(h.actual); r.Trusted() != trusted || got != lead {
		h.t.Errorf("trusted %v with a lead of %v, want %v and %v", r.Trusted(), got, trusted, lead)
	}
}

func TestOrdinaryRestartsLoseNoTime(t *testing.T) {
	h := newHost(t)
	for range 5 {
		h.run(time.Hour)
		h.restart(3 * time.Minute)
		h.expect(true, 0)
	}
	h.restart(2 * time.Hour)
	for range 24 {
		h.run(time.Hour)
	}
	h.expect(true, 0)
}

func TestJumpAheadCountsRunningTimeAcrossRestarts(t *testing.T) {
	h := newHost(t)
	h.offset = year
	h.expect(false, 0)
	for range 3 {
		h.restart(0)
		h.run(40 * day)
		h.expect(false, 0)
	}
	h.offset = 0
	h.expect(true, 0)
}

func TestSmallStepsShareOneAllowance(t *testing.T) {
	h := newHost(t)
	for range 20 {
		h.offset += 10 * time.Minute
		h.restart(0)
	}
	h.expect(true, 15*time.Minute)
	h.offset += day
	h.expect(false, 15*time.Minute)
}

func TestClockBehindStartsWaitsAtTheReference(t *testing.T) {
	h := newHost(t)
	h.offset = -year
	h.restart(0)
	h.expect(false, -year)
	r := h.Read()
	if !r.Start(day).Equal(h.actual) || r.Start(0).After(r.Earliest()) || r.Future(h.actual) {
		t.Errorf("reading %+v at %v", r, h.actual)
	}
	h.offset = 0
	h.expect(true, 0)
}

func TestFirstStartUsesTheAnchor(t *testing.T) {
	h := newHost(t)
	if err := os.Remove(h.file); err != nil {
		t.Fatal(err)
	}
	h.offset = year
	h.mustStart(h.actual)
	h.expect(false, 0)
	h.restart(0)
	h.expect(false, 0)
}

func TestConfirmationSurvivesRestartsButNotAnotherJump(t *testing.T) {
	h := newHost(t)
	h.restart(10 * day)
	h.expect(false, -10*day)
	seen := h.Read()
	h.offset = year
	if err := h.Confirm(seen); err != nil {
		t.Fatal(err)
	}
	h.expect(false, 0)
	h.offset = 0
	h.restart(0)
	h.expect(true, 0)
}

func TestAdoptNeedsAnAgreeingPeer(t *testing.T) {
	h := newHost(t)
	h.restart(10 * day)
	h.Adopt(clock.Exact(h.actual.Add(-time.Hour)))
	h.Adopt(clock.Reading{Wall: h.actual, Reference: clock.Unknown})
	h.expect(false, -10*day)
	h.Adopt(clock.Exact(h.actual))
	h.expect(true, 0)
}

// A host whose clock stood still while it was down looks healthy to itself.
func TestAdoptDetectsAStoppedClock(t *testing.T) {
	h := newHost(t)
	h.offset = -10 * day
	h.restart(10 * day)
	h.Adopt(clock.Reading{Wall: h.actual.Add(year), Reference: h.actual}) // the peer's clock is wrong too
	if r := h.Read(); r.Trusted() || !r.Start(day).Equal(h.actual) {
		t.Errorf("reading %+v at %v", r, h.actual)
	}
	h.offset = 0
	h.expect(true, 0)
}

func TestDamagedStateTrustsNothing(t *testing.T) {
	for _, content := range []string{"", "{", "{}", `{"version":2,"reference":"2026-01-01T00:00:00Z"}`} {
		h := newHost(t)
		if err := os.WriteFile(h.file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := h.start(h.actual); err == nil || !h.Read().Earliest().Equal(clock.Unknown) {
			t.Errorf("%q: got %v, %+v, want an error and an unknown earliest time", content, err, h.Read())
		}
	}
}

func FuzzStateFile(f *testing.F) {
	f.Add([]byte(`{"version":1,"reference":"2026-01-01T00:00:00Z","credit_ns":900000000000}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		h := newHost(t)
		if err := os.WriteFile(h.file, content, 0o600); err != nil {
			t.Fatal(err)
		}
		_ = h.start(h.actual) // the guard is usable either way
		if r := h.Read(); r.Earliest().After(r.Wall) {
			t.Errorf("got %+v, want an earliest time no later than the wall clock", r)
		}
	})
}

func TestFutureDatedBackupDoesNotAdvanceTheReference(t *testing.T) {
	h := newHost(t)
	if err := h.Rewind(h.actual.Add(year)); err != nil {
		t.Fatal(err)
	}
	h.expect(true, 0)
	h.offset = 40 * day
	h.restart(0)
	h.expect(false, 0)
}

func TestRedateSurvivesARestart(t *testing.T) {
	h := newHost(t)
	noticed := h.actual
	postdated := noticed.Add(365 * day)
	for range 2 {
		if got := h.Redate(postdated); !got.Equal(noticed) {
			t.Errorf("got %v, want %v", got, noticed)
		}
		h.run(20 * day)
		h.restart(time.Minute)
	}
}
