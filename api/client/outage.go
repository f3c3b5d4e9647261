package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// trialInterval is the time between the calls that are sent during an outage.
	trialInterval = time.Second
	// silenceMemory is how long an idle client remembers unanswered calls. Older ones reveal nothing about the nodes.
	silenceMemory = time.Minute
)

// errOutage is the error of a call that was not sent because of an outage.
var errOutage = errors.New("the request was not sent, because no node has responded")

// silence measures how long calls have waited since any node last responded. Time without a waiting call does not
// count. Times are offsets from created.
type silence struct {
	created      time.Time
	lastResponse atomic.Int64
	waited       atomic.Int64                 // written under mu
	lastFailure  atomic.Pointer[ConnectError] // set before waited grows

	mu        sync.Mutex
	counted   time.Duration // the end of the last wait that is included in waited
	nextTrial time.Duration
}

// end records a response.
func (s *silence) end() {
	s.lastResponse.Store(int64(time.Since(s.created)))
	if s.waited.Load() == 0 {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.waited.Store(0)
	s.nextTrial = 0
}

// extend records that a call has waited from began until now.
func (s *silence) extend(began time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	start := began.Sub(s.created)
	if start-s.counted > silenceMemory {
		s.waited.Store(0)
	}

	start = max(start, s.counted, time.Duration(s.lastResponse.Load()))
	s.counted = time.Since(s.created)
	s.waited.Add(int64(s.counted - start))
}

// reaches reports whether the silence has lasted for timeout. The margin covers concurrent calls, which began just before
// the last response.
func (s *silence) reaches(timeout time.Duration) bool {
	return time.Duration(s.waited.Load()) >= timeout-timeout/20
}

// allowsCall reports whether a call may be sent during an outage.
func (s *silence) allowsCall() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Since(s.created)
	if now-max(s.counted, s.nextTrial) > silenceMemory {
		s.waited.Store(0)
		return true
	}
	if now < s.nextTrial {
		return false
	}

	s.nextTrial = now + trialInterval
	return true
}

// trialKey marks the context of a call that is sent during an outage, so that its token refresh is sent too.
type trialKey struct{ silence *silence }

// admit returns the context for a new call, or an error if an outage rejects the call.
func (c *Client) admit(ctx context.Context) (context.Context, error) {
	s := c.silence
	if !s.reaches(c.timeout) || c.nodes.hasUntriedNode() || ctx.Value(trialKey{s}) != nil {
		return ctx, nil
	}

	if !s.allowsCall() {
		// The last failure is not wrapped, because it may be the cancellation of another call.
		err := fmt.Errorf("%w for %v; one call per second is tried until one does; last failure: %s",
			errOutage, c.timeout, s.lastFailure.Load().Error())
		return nil, &ConnectError{Server: c.server, Err: err}
	}
	return context.WithValue(ctx, trialKey{s}, true), nil
}

// recordFailure counts a failed call toward an outage if its last attempt got no response.
func (c *Client) recordFailure(began time.Time, failed error) {
	// Such attempts fail immediately, with an error that names the cause.
	rejected := isRefused(failed) || wraps[*tls.CertificateVerificationError](failed)
	cause, unanswered := errors.AsType[*ConnectError](failed)
	if rejected || errors.Is(failed, errOutage) || !unanswered {
		return
	}

	c.silence.lastFailure.Store(cause)
	c.silence.extend(began)
	if c.silence.reaches(c.timeout) {
		c.CloseIdleConnections() // they are probably dead too, and each would cost a trial
	}
}

// hasUntriedNode reports whether the next call would go to a node that is not known to be down.
func (p *nodePool) hasUntriedNode() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.several() && p.best().state == nodeUp
}
