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

// health is the known state of the token at one moment. A value is immutable except for its channel, which is closed when
// another value replaces it.
type health struct {
	since       time.Time // of the first failure; zero while the token is up
	cause       error     // of that failure
	pinRejected bool      // the token refused the PIN: nothing will be tried
	closed      bool
	changed     chan struct{}
}

func (h *health) down() bool { return !h.since.IsZero() }

// downError returns the error for operations while the token is down, or nil.
func (h *health) downError(op string) error {
	switch {
	case h.closed:
		return fault.Wrap(fault.HSMUnavailable, op, "the token is closed", ErrClosed)
	case h.pinRejected:
		return fault.Wrap(fault.HSMUnavailable, op, "the token refused the PIN; correct it and restart", h.cause)
	case h.down():
		return fault.Wrap(fault.HSMUnavailable, op, "the token does not answer; try again", h.cause)
	default:
		return nil
	}
}

// DownSince returns the time since when the token has not answered; down is false while it answers. It makes no call to the
// token.
func (t *Token) DownSince() (since time.Time, down bool) {
	h := t.health.Load()
	return h.since, h.down()
}

// Status is what is known of the token at one moment.
type Status struct {
	// Down says that the token does not answer, Since from when on.
	Down  bool
	Since time.Time
	// PINRefused says that the token refused the PIN when it came back. It stays down until the process restarts: trying
	// the same PIN again would bring the token nearer to locking itself.
	PINRefused bool
}

// Status returns the known state of the token. It makes no call to the token.
func (t *Token) Status() Status {
	h := t.health.Load()
	return Status{Down: h.down(), Since: h.since, PINRefused: h.pinRejected}
}

// updateHealth replaces the health by the result of f, unless that is nil. It returns the values before and after.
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

// markDown records the first failure and wakes Run. Later failures change nothing.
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
	t.cfg.Log.Error("token is down", "token", t.cfg.TokenLabel, "cause", toFault("hsm", cause).Error())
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
		t.cfg.Log.Info("token is back", "token", t.cfg.TokenLabel, "outage", time.Since(before.since))
	}
}

// markPINRejected keeps a token down until the process restarts.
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

// checkHealth is the health check: C_GetTokenInfo, and the key check value of the master key once that is loaded, which proves
// that the handle still names the same key.
func (t *Token) checkHealth(s *session) error {
	info, err := t.module.GetTokenInfo(t.slot)
	if err != nil {
		return err
	}
	if info.Label != t.cfg.TokenLabel {
		return fmt.Errorf("the slot now holds the token %q", info.Label)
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
		return fmt.Errorf("%w: the key check value of the master key differs", ErrOtherMaster)
	}
	return nil
}

// The wait between two tries to bring the token back doubles from the first to the last.
const (
	minBackOff = 250 * time.Millisecond
	maxBackOff = 5 * time.Second
)

// Run watches the token until the context ends or the Token is closed: a health check every ProbeInterval, and recovery
// as soon as that or an operation finds the token down. Recovery waits for the calls that run, finalises and
// initialises the module, logs in, finds the keys by label and goes on only if they are the same keys. It returns nil.
// One Run is enough.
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
			if !t.health.Load().down() {
				t.runHealthCheck(ctx)
			}
		}
		if h := t.health.Load(); h.down() && !h.pinRejected && !h.closed {
			t.recoverHSM(ctx)
		}
	}
}

// runHealthCheck makes one health check and marks the token down when it fails or is not done within Config.Wait.
func (t *Token) runHealthCheck(ctx context.Context) {
	var s *session
	select {
	case s = <-t.pool.probe:
	default:
		return // somebody holds every session, or the last check still hangs and the token is down already
	}
	if t.health.Load().downError("hsm.check") != nil {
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
	timer := time.NewTimer(t.cfg.Wait)
	defer timer.Stop()
	select {
	case <-done:
	case <-ctx.Done():
	case <-t.closing:
	case <-timer.C:
		t.markDown(fmt.Errorf("no answer to the health check within %v", t.cfg.Wait))
		t.killHelper("the health check did not return")
	}
}

// killHelper ends the process of the module, and with it every call that runs, unless the module may be busy with one that takes long. In this
// process nothing can end a call.
func (t *Token) killHelper(reason string) {
	if t.process != nil && !t.process.Busy(t.cfg.Wait) {
		t.process.Kill(errors.New(reason))
	}
}

// recoverHSM brings the token back, or gives up when the context ends, the Token is closed or the PIN is refused. Calls that run
// have Config.Wait to return, then the process of the module ends. In a module of this process a call may never return, so this runs
// in a goroutine that outlives a Run that has to stop.
func (t *Token) recoverHSM(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		stuck, free := context.WithCancel(ctx)
		defer free()
		go t.killStuck(stuck)
		// The error is the context's: whatever goes wrong in between is logged where it happens.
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

// killStuck ends calls that do not return, until the context ends.
func (t *Token) killStuck(ctx context.Context) {
	ticker := time.NewTicker(t.cfg.Wait)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			t.killHelper("calls to a token that is down did not return")
		case <-ctx.Done():
			return
		}
	}
}

// reopen tries until the token is back with the same keys.
func (t *Token) reopen(ctx context.Context, all []*session) error {
	// A module that ends soon after each start is started less and less often.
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
			t.cfg.Log.Error("token is not back", "token", t.cfg.TokenLabel, "cause", reason)
			logged = reason
		}
		if errors.Is(err, ErrPIN) {
			t.markPINRejected(err)
			return err
		}
	}
}

// tryReopen makes one try. Where no keys were loaded there are none to compare.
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
