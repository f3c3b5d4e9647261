package stall

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// share counts its calls, which hang until it is released.
type share struct {
	calls    atomic.Int64
	released chan struct{}
}

func newShare() *share { return &share{released: make(chan struct{})} }

func (s *share) call() error {
	s.calls.Add(1)
	<-s.released
	return nil
}

func succeed() error { return nil }

func wantError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestHungCallsDoNotPileUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, s := newGuard(), newShare()
		var callers sync.WaitGroup
		for range 24 * 60 * 12 { // a day
			callers.Go(func() { wantError(t, "a hung call", g.Do(t.Context(), s.call), ErrNotResponding) })
			time.Sleep(5 * time.Second)
		}
		for range 100 {
			callers.Go(func() { wantError(t, "a burst", g.Do(t.Context(), s.call), ErrNotResponding) })
		}
		callers.Wait()
		if got := s.calls.Load(); got > 2*MaxCalls {
			t.Errorf("%d calls are hanging", got)
		}
		close(s.released)
		synctest.Wait()
		wantError(t, "after the share has recovered", g.Do(t.Context(), succeed), nil)
	})
}

func TestPartlyHungShareIsBoundedToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, s := newGuard(), newShare()
		defer close(s.released)
		for range 10 * maxRunning {
			wantError(t, "a hung call", g.Do(t.Context(), s.call), ErrNotResponding)
			time.Sleep(2 * Limit)
			_ = g.Do(t.Context(), succeed) // from a cache
		}
		if got := s.calls.Load(); got > maxRunning {
			t.Errorf("%d calls are hanging", got)
		}
	})
}

func TestReplacedShareIsProbed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, s := newGuard(), newShare()
		defer close(s.released)
		for range 2 * MaxCalls { // impatient callers never see a call become overdue
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			wantError(t, "a hung call", g.Do(ctx, s.call), ErrNotResponding)
			cancel()
		}
		wantError(t, "before the probe", g.Do(t.Context(), succeed), ErrNotResponding)
		time.Sleep(Limit)
		for range 2 {
			wantError(t, "a call to the new share", g.Do(t.Context(), succeed), nil)
		}
	})
}

func TestSlowShareIsNotAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGuard()
		slow := func() error {
			time.Sleep(Limit - time.Second)
			return nil
		}
		var callers sync.WaitGroup
		for range 2 * MaxCalls {
			callers.Go(func() { wantError(t, "a slow call", g.Do(t.Context(), slow), nil) })
		}
		callers.Wait()
	})
}

func TestSessionCleansUpAfterAnAbandonedCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		session, s := newGuard().Session(), newShare()
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		wantError(t, "a canceled call", session.Do(ctx, s.call), context.Canceled)
		wantError(t, "the next call", session.Do(t.Context(), succeed), context.Canceled)
		var cleaned atomic.Bool
		session.End(func() { cleaned.Store(true) })
		if cleaned.Load() {
			t.Error("the cleanup overlaps the call")
		}
		close(s.released)
		synctest.Wait()
		if !cleaned.Load() {
			t.Error("the cleanup did not run")
		}
	})
}
