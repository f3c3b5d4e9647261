package stall

import (
	"context"
	"time"
)

// Session is a sequence of calls that share a resource, such as an open file. Its calls never overlap, even if one is
// abandoned, so they may share variables and buffers. A Session is not safe for concurrent use.
type Session struct {
	mount     *mount // an open file stays on its file system
	started   bool
	abandoned <-chan struct{}
	err       error // why the call was abandoned
}

// Session starts a Session, which the caller must end.
func (g *Guard) Session() *Session { return &Session{mount: g.mount()} }

// Do is like Guard.Do. After it has abandoned a call, it keeps returning that error.
func (s *Session) Do(ctx context.Context, call func() error) error {
	if s.abandoned != nil {
		return s.err
	}
	s.abandoned, s.err = s.mount.run(ctx, func() error {
		s.started = true
		return call()
	})
	return s.err
}

// End runs cleanup after the last call has returned, unless no call has run. It waits only briefly for that.
func (s *Session) End(cleanup func()) {
	abandoned, done := s.abandoned, make(chan struct{})
	go func() {
		defer close(done)
		if abandoned != nil {
			<-abandoned
		}
		if s.started {
			cleanup()
		}
	}()
	select {
	case <-done:
	case <-time.After(cleanupWait):
	}
}
