package hsm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/subprocess"
)

// health is an immutable snapshot of the HSM's state. Its "changed" channel is closed when a new snapshot replaces it.
type health struct {
	since       time.Time // time of the first failure; zero while the HSM is up
	cause       error     // cause of the first failure
	pinRejected bool      // if set, recovery no longer tries to reconnect
	closed      bool
	changed     chan struct{}
}

func (h *health) down() bool { return !h.since.IsZero() }

// downError returns the error that operations fail with while the HSM is down or the Token is closed. Otherwise it
// returns nil.
func (h *health) downError(op string) error {
	switch {
	case h.closed:
		return fault.Wrap(fault.HSMUnavailable, op, "the HSM connection is closed", ErrClosed)
	case h.pinRejected:
		return fault.Wrap(fault.HSMUnavailable, op, "the HSM rejected the PIN; correct the PIN file", h.cause)
	case h.down():
		return fault.Wrap(fault.HSMUnavailable, op, "the HSM is not responding; retry later", h.cause)
	default:
		return nil
	}
}

// DownSince reports whether the HSM is down and when the outage began. It does not call the HSM.
func (t *Token) DownSince() (since time.Time, down bool) {
	h := t.health.Load()
	return h.since, h.down()
}

// Status is a snapshot of the HSM's health.
type Status struct {
	// Down reports whether the HSM is unavailable. Since is the start of the outage.
	Down  bool
	Since time.Time
	// PINRefused reports whether the HSM rejected the PIN during recovery. The HSM then stays down until the PIN changes
	// or the process restarts, because retrying the PIN could lock it.
	PINRefused bool
}

// Status returns the last known health of the HSM without calling it.
func (t *Token) Status() Status {
	h := t.health.Load()
	return Status{Down: h.down(), Since: h.since, PINRefused: h.pinRejected}
}

// updateHealth atomically replaces the health snapshot with the result of f, unless f returns nil. It returns the old
// and new snapshots.
func (t *Token) updateHealth(f func(h health) *health) (before, after *health) {
	for {
		before = t.health.Load()
		after = f(*before)
		if after == nil {
			return before, nil
		}
		after.changed = make(chan struct{})
		if t.health.CompareAndSwap(before, after) {
			close(before.changed)
			return before, after
		}
	}
}

// markDown marks the HSM as down and wakes Run to start recovery. It does nothing if the HSM is already down, so the
// first cause is kept.
func (t *Token) markDown(cause error) {
	_, after := t.updateHealth(func(h health) *health {
		if h.down() || h.closed {
			return nil
		}
		h.since, h.cause = time.Now(), cause
		return &h
	})
	if after == nil {
		return
	}
	t.cfg.Log.Error("HSM is unavailable", "token", t.cfg.TokenLabel, "cause", toFault("hsm", cause).Error())
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

func (t *Token) markUp() {
	before, after := t.updateHealth(func(h health) *health {
		if !h.down() || h.closed {
			return nil
		}
		return &health{}
	})
	if after != nil {
		t.cfg.Log.Info("HSM recovered", "token", t.cfg.TokenLabel, "outage", time.Since(before.since))
		t.joinKeys.requestSweep()
	}
}

// markPINRejected keeps the HSM marked down until the PIN changes or the process restarts.
func (t *Token) markPINRejected(cause error) {
	t.updateHealth(func(h health) *health {
		if h.closed || h.pinRejected {
			return nil
		}
		h.pinRejected, h.cause = true, cause
		return &h
	})
}

func (t *Token) markClosed() {
	t.updateHealth(func(h health) *health {
		h.closed = true
		return &h
	})
}

// checkHealth calls C_GetTokenInfo. If keys are loaded, it also computes the master key's check value to verify that
// the handle still refers to the same key.
func (t *Token) checkHealth(s *session) error {
	info, err := t.module.GetTokenInfo(t.slot)
	if err != nil {
		return err
	}
	if !t.cfg.selects(t.slot, info) {
		return fmt.Errorf("the slot now holds a different PKCS#11 token, %q", info.Label)
	}
	keys := t.keys.Load()
	if keys == nil {
		return nil
	}
	kcv, err := t.hmacKCV(s, keys.master)
	if err != nil {
		return err
	}
	if !bytes.Equal(kcv, keys.identity.master) {
		return fmt.Errorf("%w: the master key's check value changed", ErrOtherMaster)
	}
	return nil
}

// The delay between reconnection attempts doubles from minBackOff up to maxBackOff.
const (
	minBackOff = 250 * time.Millisecond
	maxBackOff = 5 * time.Second
)

// Run monitors the HSM until ctx is canceled or the Token is closed, and then returns nil. It runs a health check every
// ProbeInterval and starts recovery as soon as a check or an operation finds the HSM down. Recovery waits for running
// calls, reinitializes the module, logs in and finds the keys by label. It succeeds only if the keys are unchanged. One
// Run per Token is sufficient.
func (t *Token) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ticker := time.NewTicker(t.cfg.ProbeInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.closing:
			return nil
		case <-t.wake:
		case <-ticker.C:
			if h := t.health.Load(); h.pinRejected {
				t.resumeIfPINChanged(ctx)
			} else if !h.down() {
				t.runHealthCheck(ctx)
			}
		}
		if h := t.health.Load(); h.down() && !h.pinRejected && !h.closed {
			t.recoverHSM(ctx)
		}
	}
}

// runHealthCheck runs one health check and marks the HSM down if the check fails or times out.
func (t *Token) runHealthCheck(ctx context.Context) {
	var s *session
	select {
	case s = <-t.pool.probe:
	default:
		return // sessions are held exclusively, or the previous check is hung
	}
	h := t.health.Load()
	if h.downError("hsm.check") != nil {
		s.release()
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer s.release()
		if err := t.attempt(s, t.probe); err != nil {
			t.markDown(err)
		}
	}()
	t.awaitHealthCheck(ctx, done, h.changed)
}

// awaitHealthCheck waits until a health check is done or the health has changed. After healthTimeout it marks the HSM
// down, unless the check may be queued behind other calls, which have their own deadlines.
func (t *Token) awaitHealthCheck(ctx context.Context, done, changed <-chan struct{}) {
	defer t.keygen.byPeer.Store(false)
	defer t.stalled.Store(false)
	for began := time.Now(); ; {
		select {
		case <-done:
			return
		case <-changed:
			return
		case <-ctx.Done():
			return
		case <-time.After(min(t.healthTimeout, defaultWait) / 4):
		}
		queued := t.BlockedWithin(t.healthTimeout) || t.process != nil && t.process.Working(t.healthTimeout)
		limit := t.healthTimeout
		if queued { // bounded, because a peer with a cloned HSM could announce one generation after another
			limit += t.keygen.timeout
		}
		if time.Since(began) >= limit {
			t.markDown(fmt.Errorf("the health check timed out after %v", limit))
			t.killHelper("the health check timed out")
			return
		}
		t.noteBlocked()
		t.stalled.Store(t.isSilentSince(began))
	}
}

// Stalled reports whether the HSM has stopped responding, which shows long before a timeout marks it down. It does not
// call the HSM.
func (t *Token) Stalled() bool { return t.stalled.Load() }

// isSilentSince reports whether a health check that began at the given time is overdue, and neither other calls nor a
// key generation explain that.
func (t *Token) isSilentSince(began time.Time) bool {
	patience := max(t.healthTimeout/5, defaultWait)
	if time.Since(began) < patience || t.BlockedWithin(patience) {
		return false
	}
	if t.process == nil {
		return true
	}
	return !t.process.Busy(patience) && !t.process.Replied(patience)
}

// killHelper kills the PKCS#11 helper process, which makes all running calls fail. It does nothing if the module may be
// busy with a call that is expected to be slow, or if the module is loaded in-process.
func (t *Token) killHelper(reason string) {
	if t.process != nil && !t.process.Busy(t.healthTimeout) {
		t.process.Kill(errors.New(reason))
	}
}

// recoverHSM reconnects to the HSM. It gives up when ctx is canceled, the Token is closed or the PIN is rejected. If
// running calls do not return within healthTimeout, the helper process is killed. A call to an in-process module may
// never return, so recovery runs in a goroutine that can outlive Run.
func (t *Token) recoverHSM(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		stuck, free := context.WithCancel(ctx)
		defer free()
		go t.killStuck(stuck)
		// reopen logs its own failures, so the error can be ignored.
		_ = t.exclusively(ctx, "hsm.recover", func(all []*session) error {
			free()
			return t.reopen(ctx, all)
		})
	}()
	select {
	case <-done:
	case <-ctx.Done():
	case <-t.closing:
	}
	cancel()
}

// killStuck aborts hung calls by killing the PKCS#11 helper process each time healthTimeout elapses, until
// ctx is canceled.
func (t *Token) killStuck(ctx context.Context) {
	ticker := time.NewTicker(t.healthTimeout)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			t.killHelper("PKCS#11 calls were still hanging after the HSM was marked down")
		case <-ctx.Done():
			return
		}
	}
}

// reopen retries the connection until the HSM is available again and holds the same keys as before the outage.
func (t *Token) reopen(ctx context.Context, all []*session) error {
	// Reset the backoff, unless the helper process crashed right after the last recovery. In a crash loop, the delay
	// must keep growing.
	var lost *subprocess.LostError
	if !errors.As(t.health.Load().cause, &lost) || time.Since(t.recoveredAt) > minBackOff {
		t.backOff = 0
	}
	logged := ""
	for {
		select {
		case <-time.After(t.backOff):
		case <-ctx.Done():
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		t.backOff = min(max(2*t.backOff, minBackOff), maxBackOff)
		err := t.tryReopen(all)
		if err == nil {
			t.recoveredAt = time.Now()
			t.markUp()
			return nil
		}
		if reason := err.Error(); reason != logged {
			t.cfg.Log.Error("failed to reconnect to HSM", "token", t.cfg.TokenLabel, "cause", reason)
			logged = reason
		}
		if errors.Is(err, ErrPIN) {
			t.markPINRejected(err)
			return err
		}
	}
}

// tryReopen makes one reconnection attempt. If keys were loaded before the outage, it also checks that the HSM still
// holds the same keys.
func (t *Token) tryReopen(all []*session) error {
	if err := t.reconnect(all); err != nil {
		return toFault("hsm.recover", err)
	}
	if t.keys.Load() == nil {
		return nil
	}
	if err := t.load(all[0]); err != nil {
		return toFault("hsm.recover", errors.Join(err, t.detach()))
	}
	return nil
}
