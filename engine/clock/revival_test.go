package clock_test

import (
	"testing"
	"time"

	"cryptoserve/engine/clock"
)

// issue dates a credential by the system clock, and returns a function that checks whether it counts as revived.
func (h *host) issue(lifetime time.Duration) func(revived bool) {
	at := h.actual.Add(h.offset)
	return func(want bool) {
		h.t.Helper()
		if got := h.Revived(at.UnixMilli(), at.Add(lifetime).UnixMilli()); got != want {
			h.t.Errorf("with an offset of %v: revived is %v, want %v", h.offset, got, want)
		}
	}
}

func TestSetbackRejectsOnlyExpiredCredentials(t *testing.T) {
	for _, step := range []time.Duration{3 * time.Minute, 3 * time.Hour, year} {
		for _, whileDown := range []bool{false, true} {
			h := newHost(t)
			expired, valid := h.issue(3*time.Minute), h.issue(2*year)
			h.run(step + time.Minute)

			h.offset = -step
			if whileDown {
				h.restart(0)
			}
			fresh := h.issue(2 * time.Minute)
			h.run(5 * time.Second)

			for range 2 {
				expired(true)
				valid(false)
				fresh(false)
				h.restart(time.Minute)
			}
		}
	}
}

func TestNewCredentialSurvivesDowntimeAndAnotherStep(t *testing.T) {
	h := newHost(t)
	h.offset = -8 * time.Hour
	fresh := h.issue(time.Hour)
	h.run(time.Second)

	h.restart(30 * time.Minute)
	fresh(false)

	h.offset -= 2 * time.Minute
	fresh(false)
}

func TestBrieflyFastClockEndsNoCredential(t *testing.T) {
	for _, step := range []time.Duration{time.Second, time.Hour, year} {
		h := newHost(t)
		valid := h.issue(61 * time.Minute)
		h.offset = step
		for range 60 {
			h.run(time.Minute)
		}

		h.offset = 0
		valid(false)
	}
}

func TestFastPeerEndsNoCredential(t *testing.T) {
	h := newHost(t)
	valid := h.issue(time.Hour)
	h.restart(10 * time.Minute)
	h.Adopt(clock.Exact(h.actual.Add(3 * time.Hour)))
	h.run(time.Minute)
	valid(false)
}

func TestConfirmedSetbackRestoresCredentials(t *testing.T) {
	confirm := func(h *host) {
		if err := h.Confirm(h.Read()); err != nil {
			t.Fatal(err)
		}
	}
	adopt := func(h *host) { h.Adopt(clock.Exact(h.actual)) }

	for _, correct := range []func(*host){confirm, adopt} {
		h := newHost(t)
		credential := h.issue(day)
		h.offset = year
		confirm(h)
		h.run(time.Hour)

		h.offset = 0
		credential(true)
		correct(h)
		credential(false)
	}
}
