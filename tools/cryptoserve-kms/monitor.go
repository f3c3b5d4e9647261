package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"cryptoserve/api/client"
)

// How long the result of a check is reused. These bound the plugin's audit records, however often Status is called.
const (
	healthyTTL  = 30 * time.Second
	rejectedTTL = 10 * time.Second
	outageTTL   = 2 * time.Second
	// roundTripTTL is the interval between checks that encrypt and decrypt. The checks in between only rewrap, which
	// needs the same grants but is not subject to the same policies, and does not use the decryption budget.
	roundTripTTL = 10 * time.Minute
)

const canaryText = "cryptoserve-kms health check"

// monitor tracks the health of a remoteKey and its active version.
//
// Key IDs have no order, and a lagging node may encrypt with the previous version after a rotation. The monitor
// therefore learns the active version only by rewrapping a test message, the canary: a node catches up with the Raft
// log before each rewrap.
type monitor struct {
	key *remoteKey
	log *slog.Logger
	now func() time.Time

	suspect atomic.Bool // a request was denied, so a healthy result is out of date

	lock          chan struct{} // guards the fields below; a channel, so that waiting honors deadlines
	canary        encrypted     // zero until a round trip succeeds, and after a rejection
	err           error         // result of the last check
	nextCheck     time.Time
	nextRoundTrip time.Time
}

func newMonitor(key *remoteKey, log *slog.Logger) *monitor {
	return &monitor{key: key, log: log, now: time.Now, lock: make(chan struct{}, 1)}
}

// status returns the active key ID and the result of a recent check. During an outage it returns the last known key ID
// with the error. After a rejection, such as a revoked grant, it returns no key ID.
func (m *monitor) status(ctx context.Context) (keyID string, err error) {
	return m.checkIf(ctx, func() bool {
		if m.suspect.Swap(false) && m.err == nil {
			m.nextRoundTrip = time.Time{}
			return true
		}
		return !m.now().Before(m.nextCheck)
	})
}

// isActive reports whether a node that has just encrypted with keyID used the active version. If so, status returns that
// ID from now on.
func (m *monitor) isActive(ctx context.Context, keyID string) (bool, error) {
	active, err := m.checkIf(ctx, func() bool { return m.canary.keyID != keyID })
	if active == keyID {
		return true, nil
	}
	return false, err
}

// checkIf runs a check if due returns true, and returns the latest result. It calls due with the lock held.
func (m *monitor) checkIf(ctx context.Context, due func() bool) (keyID string, err error) {
	select {
	case m.lock <- struct{}{}:
		defer func() { <-m.lock }()
	case <-ctx.Done():
		return "", fmt.Errorf("wait for the running health check: %w", context.Cause(ctx))
	}
	if !due() {
		return m.canary.keyID, m.err
	}
	previous := m.canary.keyID
	err = m.check(ctx)
	if errors.Is(ctx.Err(), context.Canceled) && err != nil { // the caller left, which is no result
		return m.canary.keyID, err
	}
	ttl := healthyTTL
	switch {
	case isRejection(err):
		m.canary, ttl = encrypted{}, rejectedTTL
	case errors.Is(err, client.ErrRateLimited):
		ttl = rejectedTTL
	case err != nil:
		ttl = outageTTL
	}
	switch {
	case err != nil && (m.err == nil || isRejection(err) != isRejection(m.err)):
		m.log.Error("unhealthy", "error", err)
	case err == nil && (m.err != nil || m.canary.keyID != previous):
		m.log.Info("healthy", "key_id", m.canary.keyID)
	}
	m.err, m.nextCheck = err, m.now().Add(ttl)
	return m.canary.keyID, err
}

func (m *monitor) check(ctx context.Context) error {
	if m.canary.keyID != "" && m.now().Before(m.nextRoundTrip) {
		next, err := m.key.rewrap(ctx, m.canary)
		if err == nil && next.keyID == m.canary.keyID {
			return nil
		}
		// A rejection may concern only the canary, whose key version can be destroyed or lost in a restore.
		if err != nil && !isRejection(err) {
			return err
		}
	}
	return m.roundTrip(ctx)
}

// roundTrip encrypts a new canary, and decrypts it as kube-apiserver would.
func (m *monitor) roundTrip(ctx context.Context) error {
	canary, err := m.key.encrypt(ctx, []byte(canaryText))
	if err != nil {
		return err
	}
	if canary, err = m.key.rewrap(ctx, canary); err != nil {
		return err
	}
	plaintext, err := m.key.decrypt(ctx, canary)
	if err != nil {
		return err
	}
	if string(plaintext) != canaryText {
		return errors.New("the test message decrypted to a different text; check for a proxy in front of the nodes")
	}
	m.canary, m.nextRoundTrip = canary, m.now().Add(roundTripTTL)
	return nil
}
