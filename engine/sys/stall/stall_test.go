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

func newGuard() *Guard { return &Guard{mountID: func() string { return "" }} }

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
		if got := s.calls.Load(); got > MaxCalls {
			t.Errorf("%d calls are hanging", got)
		}
		close(s.released)
		synctest.Wait()
		wantError(t, "after the share has recovered", g.Do(t.Context(), succeed), nil)
	})
}

func TestRemountEndsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		id, s := "old", newShare()
		g := &Guard{mountID: func() string { return id }}
		defer close(s.released)
		for range 2 * MaxCalls { // impatient callers never see a call become overdue
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			wantError(t, "a hung call", g.Do(ctx, s.call), ErrNotResponding)
			cancel()
		}
		wantError(t, "before the remount", g.Do(t.Context(), succeed), ErrNotResponding)
		id = "new"
		time.Sleep(mountCheckInterval)
		wantError(t, "after the remount", g.Do(t.Context(), succeed), nil)
	})
}

func TestOnlyMountsAboveThePathCount(t *testing.T) {
	table := `22 1 8:1 / / rw - ext4 /dev/sda1 rw
30 22 0:50 / /mnt/site\040one rw - nfs4 nas:/one rw
31 22 0:51 / /mnt/site rw - nfs4 nas:/two rw
`
	for path, want := range map[string]string{
		"/mnt/site one/backups": "22 8:1 30 0:50", "/mnt/site": "22 8:1 31 0:51", "/mnt/sites": "22 8:1",
	} {
		if got := selectMounts(table, path); got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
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
