package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"cryptoserve/api/client"
)

const (
	unlimitedRetries = math.MaxInt
	minRetryWait     = 250 * time.Millisecond
	maxRetryWait     = 4 * time.Second
	// rateLimitTimeout is how long a rate limit may block all requests, unless --timeout is set.
	rateLimitTimeout = 10 * time.Minute
)

// temporaryError is the failure of an attempt that may succeed later.
type temporaryError struct {
	error
	rateLimited bool
	retryAfter  time.Duration // zero if the server named no delay
}

func (e *temporaryError) Unwrap() error { return e.error }

// retrier takes the concurrent requests of a long command through one server's rate limits and outages.
type retrier struct {
	server           string // as messages name it
	outageTimeout    time.Duration
	rateLimitTimeout time.Duration
	warn             func(string)

	mu          sync.Mutex
	pausedUntil time.Time // a rate limit pauses all requests
	lastServed  time.Time
}

func (a *app) newRetrier(server string) *retrier {
	r := &retrier{server: server, outageTimeout: a.timeout, rateLimitTimeout: rateLimitTimeout, warn: a.warnOnce}
	if a.timeoutSet {
		r.rateLimitTimeout = a.timeout
	}
	return r
}

// do repeats an attempt while it returns a temporaryError. maxRetries does not apply to rate limits.
func (r *retrier) do(ctx context.Context, maxRetries int, attempt func() error) error {
	began := time.Now()
	var failingSince time.Time
	failures := 0

	for backoff := minRetryWait; ; backoff = min(2*backoff, maxRetryWait) {
		if err := sleepFor(ctx, r.remainingPause()); err != nil {
			return err
		}

		err := attempt()
		failure, temporary := errors.AsType[*temporaryError](err)
		if !temporary {
			r.markServed()
			return err
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}

		if failure.rateLimited {
			failures = 0
			if err := r.pause(began, failure); err != nil {
				return err
			}
			continue
		}

		if failures == 0 {
			failingSince = time.Now()
		}
		failures++
		wait := max(failure.retryAfter, backoff+rand.N(backoff/4)) //nolint:gosec // jitter is not security-sensitive
		if failures > maxRetries || time.Since(failingSince)+wait > r.outageTimeout {
			return err
		}

		if wait >= maxRetryWait {
			r.warn(r.server + " is unavailable; retrying")
		}
		if err := sleepFor(ctx, wait); err != nil {
			return err
		}
	}
}

// pause delays all requests after a rate limit. A request that loses to the others keeps waiting while they are served.
func (r *retrier) pause(began time.Time, failure *temporaryError) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	wait := max(failure.retryAfter, time.Second)
	blocked := wait + min(time.Since(began), time.Since(r.lastServed))
	if blocked > r.rateLimitTimeout {
		return fmt.Errorf("the rate limit of %s blocks requests for %v or more: %w",
			r.server, blocked.Round(time.Second), error(failure))
	}

	if wait > time.Until(r.pausedUntil) {
		r.pausedUntil = time.Now().Add(wait)
	}
	r.warn("waiting for the rate limit of " + r.server)
	return nil
}

func (r *retrier) remainingPause() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Until(r.pausedUntil)
}

func (r *retrier) markServed() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastServed = time.Now()
}

// callAppliance repeats a call after the client's own retries, which cover only a few seconds.
func (r *retrier) callAppliance(ctx context.Context, call func() error) error {
	return r.do(ctx, unlimitedRetries, func() error {
		err := call()
		if problem, ok := errors.AsType[*client.Error](err); ok {
			limited := problem.Status == http.StatusTooManyRequests
			if limited || problem.Retryable {
				return &temporaryError{error: err, rateLimited: limited, retryAfter: problem.RetryAfter}
			}
		}

		_, disconnected := errors.AsType[*client.ConnectError](err)
		_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
		if disconnected && !untrusted {
			return &temporaryError{error: err}
		}
		return err
	})
}

// sleepFor waits for d, and returns the cause if ctx is canceled.
func sleepFor(ctx context.Context, d time.Duration) error {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}
