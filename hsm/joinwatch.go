package hsm

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"cryptoserve/engine/fault"
)

const (
	// joinKeyInterval is the time between sweeps. They find the key of a node that shares the HSM and never restarts.
	joinKeyInterval = 30 * time.Second
	// joinKeyRecheck is the time between sweeps while a join key remains.
	joinKeyRecheck = 5 * time.Second
	// maxJoinKeyPause limits the pause after sweeps that keep ending in an HSM outage.
	maxJoinKeyPause = 10 * time.Minute
	// maxFailedSearches is the number of consecutive failures at which a search counts as broken.
	maxFailedSearches = 5
)

const opDeleteJoinKeys = "hsm.DeleteJoinKeys"

// joinKeyState holds the results of the last sweep.
type joinKeyState struct {
	// keygenState.objects guards these fields.
	firstSeen map[joinKey]time.Time
	failure   string // the last one that was logged

	// hidden has the labels of trusted keys that searches omit since their deletion failed. SoftHSM2 hides an object whose
	// file it cannot remove until it is reinitialized. Sweeps hold a session, so detach may reset this field.
	hidden []string

	failedSearches atomic.Int64             // since the last one that succeeded
	leftovers      atomic.Pointer[[]string] // see LeftoverJoinKeys
	wake           chan struct{}            // signals WatchJoinKeys
}

func (j *joinKeyState) requestSweep() {
	select {
	case j.wake <- struct{}{}:
	default:
	}
}

// LeftoverJoinKeys returns the sorted labels of the trusted join keys that remained after the last sweep, except those
// that another node has just created. It does not call the HSM.
func (t *Token) LeftoverJoinKeys() []string {
	labels := t.joinKeys.leftovers.Load()
	if labels == nil {
		return nil
	}

	return slices.Compact(slices.Sorted(slices.Values(*labels)))
}

// JoinKeySearchFails reports whether the search for join keys keeps failing although the HSM is up, so that
// LeftoverJoinKeys may be incomplete. It does not call the HSM.
func (t *Token) JoinKeySearchFails() bool {
	return t.joinKeys.failedSearches.Load() >= maxFailedSearches && !t.health.Load().down()
}

// DeleteJoinKeys deletes the join keys of interrupted transfers when a node starts, before Run. A key that remains is
// not an error; see LeftoverJoinKeys. It fails only if the connection is lost and cannot be restored.
func (t *Token) DeleteJoinKeys(ctx context.Context) error {
	t.trySweep(ctx)
	if !t.Status().Down {
		return nil
	}

	return t.exclusively(ctx, opDeleteJoinKeys, func(all []*session) error {
		if err := t.tryReopen(all); err != nil {
			return err
		}
		t.markUp()

		return nil
	})
}

// DeleteJoinKeysWithoutLogin is DeleteJoinKeys for a node that has no PIN or must not use it. Join keys are public
// objects, which any read/write session may delete in standard PKCS#11. It returns the labels of the trusted join keys
// that remain, or an error if it could not search for them.
func DeleteJoinKeysWithoutLogin(ctx context.Context, c Config) ([]string, error) {
	c.NoLogin = true
	c.publicSession = true
	c.Sessions = 1

	t, err := Open(ctx, c)
	if err != nil {
		return nil, err
	}

	clean := t.trySweep(ctx)
	searched := t.joinKeys.leftovers.Load() != nil
	if !clean && !searched {
		err = fault.New(fault.HSMUnavailable, opDeleteJoinKeys, "failed to search the HSM for join keys")
	}

	return t.LeftoverJoinKeys(), errors.Join(err, t.Close(context.WithoutCancel(ctx)))
}

// WatchJoinKeys deletes the join keys of interrupted transfers until ctx is canceled: after an outage, after a transfer
// that failed to delete its key, and periodically.
func (t *Token) WatchJoinKeys(ctx context.Context) {
	var pause time.Duration
	for ctx.Err() == nil {
		before := t.health.Load()
		wake := t.joinKeys.wake
		wait := joinKeyInterval
		if t.AwaitsKeygen() || !t.trySweep(ctx) {
			wait = joinKeyRecheck
		}

		// A deletion that crashes the module must not do so after every reconnection.
		switch {
		case before.down():
		case before == t.health.Load():
			pause = 0
		default:
			pause = min(max(2*pause, joinKeyRecheck), maxJoinKeyPause)
			wait = pause
			wake = nil
		}

		select {
		case <-ctx.Done():
		case <-wake:
		case <-time.After(wait):
		}
	}
}

// trySweep runs a sweep, and returns false if it failed or a join key remains. A failed call does not mark the HSM
// down, so that one undeletable object cannot stop the node; the health check detects real outages.
func (t *Token) trySweep(ctx context.Context) (clean bool) {
	if t.cfg.ReadOnly || !t.module.profile.SupportsTransfer() {
		return true
	}

	err := t.doSearch(ctx, opDeleteJoinKeys, func(s *session) error {
		err := t.sweepJoinKeys(opDeleteJoinKeys, s)
		if classOf(err) == classSession && t.replaceSession(s) == nil {
			err = t.sweepJoinKeys(opDeleteJoinKeys, s)
		}
		clean = err == nil && len(t.joinKeys.firstSeen) == 0

		if err != nil && err.Error() != t.joinKeys.failure {
			t.joinKeys.failure = err.Error()
			t.cfg.Log.Error("failed to delete leftover join keys; will retry", "token", t.cfg.TokenLabel, "error", err)
		}
		if helperLost(err) {
			return err
		}

		return nil
	})

	return err == nil && clean
}
