package hsm

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
)

// session is the right to make calls to the token: whoever has one knows that the module will not be finalised. The
// handle is replaced in place when the token loses it.
type session struct {
	handle pkcs11.SessionHandle
	pool   chan *session // where it waits while idle
}

func (s *session) release() { s.pool <- s }

// pool holds the idle sessions. One is set aside for the health check, so that load never looks like an outage, and one to
// keep the unwrapped keys in: they last as long as it does.
type pool struct {
	idle       chan *session
	probe      chan *session
	keySession chan *session
	// exclusive holds one value while nobody collects every session.
	exclusive chan struct{}
	// held is set while somebody collects every session or has them. That ends, since each call to the module does, so operations wait for it.
	held atomic.Bool
}

// reservedSessions is the number of sessions beside the idle ones.
const reservedSessions = 2

func newPool(sessions int) *pool {
	p := &pool{
		idle:       make(chan *session, sessions),
		probe:      make(chan *session, 1),
		keySession: make(chan *session, 1),
		exclusive:  make(chan struct{}, 1),
	}
	p.exclusive <- struct{}{}
	return p
}

// fill puts sessions with these handles into the empty pool.
func (p *pool) fill(handles []pkcs11.SessionHandle) {
	p.probe <- &session{handles[0], p.probe}
	p.keySession <- &session{handles[1], p.keySession}
	for _, h := range handles[2:] {
		p.idle <- &session{h, p.idle}
	}
}

// size is the number of sessions, those set aside included.
func (p *pool) size() int { return cap(p.idle) + cap(p.probe) + cap(p.keySession) }

// takeSession returns a session from one of the pool's channels. It waits no longer than wait, stops when the context ends and
// when stop is closed. taken is false when it got none.
func takeSession(ctx context.Context, from chan *session, wait time.Duration, stop <-chan struct{}) (s *session, taken bool) {
	select {
	case s := <-from:
		return s, true
	default:
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case s := <-from:
		return s, true
	case <-timer.C:
	case <-ctx.Done():
	case <-stop:
	}
	return nil, false
}

// borrow returns an idle session, or says at once why there is none.
func (t *Token) borrow(ctx context.Context, op string) (*session, error) {
	if err := ctx.Err(); err != nil {
		return nil, fault.Wrap(fault.Unavailable, op, "the request ended before it reached the token", err)
	}
	var s *session
	for taken := false; !taken; {
		h := t.health.Load()
		if err := h.downError(op); err != nil {
			return nil, err
		}
		if s, taken = takeSession(ctx, t.pool.idle, t.cfg.Wait, h.changed); !taken && (ctx.Err() != nil || !t.pool.held.Load()) {
			break
		}
	}
	taken := s != nil
	// Look again: whoever holds a session of a token that is up may call it, because recovery needs that session first.
	if err := t.health.Load().downError(op); err != nil {
		if taken {
			s.release()
		}
		return nil, err
	}
	if taken {
		return s, nil
	}
	if err := ctx.Err(); err != nil {
		return nil, fault.Wrap(fault.Unavailable, op, "the request ended before the token was free", err)
	}
	return nil, fault.New(fault.HSMUnavailable, op, "every session of the token is busy; try again")
}

// do borrows a session for one operation. f may run twice, the second time with a new session, so all it does before its
// last call must be repeatable. The error f returns decides what is thought of the token; see attempt.
func (t *Token) do(ctx context.Context, op string, f func(*session) error) error {
	s, err := t.borrow(ctx, op)
	if err != nil {
		t.stats.rejected.Add(1)
		return err
	}
	defer s.release()
	began := time.Now()
	err = t.attempt(s, f)
	t.stats.operation(op).record(time.Since(began), err == nil)
	return toFault(op, err)
}

// attempt runs f, once more with a new session when the old one was lost, and marks the token down when the error means
// that, or when the error means nothing and the token then fails the health check.
func (t *Token) attempt(s *session, f func(*session) error) error {
	err := f(s)
	if classOf(err) == classSession {
		if rerr := t.replaceSession(s); rerr != nil {
			t.markDown(rerr)
			return err
		}
		if err = f(s); classOf(err) == classSession {
			// A new session is lost at once: that is not about a session.
			t.markDown(err)
		}
	}
	switch classOf(err) {
	case classNone, classRequest, classSession:
	case classObject, classUnspecific:
		if perr := t.retryHealthCheck(s); perr != nil {
			t.markDown(perr)
		}
	case classUnavailable, classPIN:
		t.markDown(err)
	}
	return err
}

// retryHealthCheck is the health check with a session that may have been left in a bad state by the call that failed.
func (t *Token) retryHealthCheck(s *session) error {
	err := t.checkHealth(s)
	if classOf(err) != classSession {
		return err
	}
	if err := t.replaceSession(s); err != nil {
		return err
	}
	return t.checkHealth(s)
}

// replaceSession opens a new session before it closes the old one: modules take the end of the last session for a logout, and
// SoftHSM2 can lose another thread's new session with it.
func (t *Token) replaceSession(s *session) error {
	fresh, err := t.module.OpenSession(t.slot, sessionFlags)
	if err != nil {
		return err
	}
	t.stats.reopened.Add(1)
	old := s.handle
	s.handle = fresh
	// The old session is lost or useless, so there is nothing to learn from how its end went.
	_ = t.module.CloseSession(old)
	return nil
}

// exclusively runs f while it holds every session, so that no call to the token runs and none can begin. Operations wait
// for it as for a busy token. It waits for running calls as long as the context lets it.
func (t *Token) exclusively(ctx context.Context, op string, f func(all []*session) error) error {
	select {
	case <-t.pool.exclusive:
	case <-ctx.Done():
		return fault.Wrap(fault.Unavailable, op, "the request ended before the token was free", ctx.Err())
	}
	defer func() { t.pool.exclusive <- struct{}{} }()
	t.pool.held.Store(true)
	defer t.pool.held.Store(false)
	var all []*session
	defer func() {
		for _, s := range all {
			s.release()
		}
	}()
	for len(all) < t.pool.size() {
		// The keeper comes last: an operation with a session of its own may wait for it.
		var keeper chan *session
		if len(all) == t.pool.size()-1 {
			keeper = t.pool.keySession
		}
		select {
		case s := <-t.pool.idle:
			all = append(all, s)
		case s := <-t.pool.probe:
			all = append(all, s)
		case s := <-keeper:
			all = append(all, s)
		case <-ctx.Done():
			return fault.Wrap(fault.HSMUnavailable, op, "a call to the token has not returned", ctx.Err())
		}
	}
	return f(all)
}
