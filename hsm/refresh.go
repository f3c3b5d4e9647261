package hsm

import (
	"context"
	"maps"
	"strings"
	"sync"
	"time"

	"cryptoserve/hsm/profile"
)

// Reinitializing the module pauses all HSM calls, so refreshes that do not find their key are limited: within
// refreshWindow, there is at most one for each label and maxFailedRefreshes in total. Master keys are exempt from the
// total, so that missing resident keys cannot stall a master key rotation. A label that was missing before gets
// a refresh only if none has failed within refreshWindow, so that lost keys leave room for refreshes that find new keys.
const (
	refreshWindow      = time.Minute
	maxFailedRefreshes = 4
	maxMissedLabels    = 10_000
)

// refreshLimit records the recent refreshes that did not find their key.
type refreshLimit struct {
	mu     sync.Mutex
	failed map[string]time.Time // by label
	missed map[string]bool      // labels for which a refresh ever failed or was denied
}

// allows reports whether the module may be reinitialized to look for label.
func (l *refreshLimit) allows(label string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.failed, func(_ string, at time.Time) bool { return now.Sub(at) >= refreshWindow })
	_, tried := l.failed[label]
	limit := maxFailedRefreshes
	if l.missed[label] {
		limit = 1
	}
	allowed := !tried && (len(l.failed) < limit || strings.HasPrefix(label, profile.MasterPrefix))
	if !allowed {
		l.recordMiss(label)
	}
	return allowed
}

// recordMiss adds label to l.missed. The caller must hold l.mu.
func (l *refreshLimit) recordMiss(label string) {
	if l.missed == nil || len(l.missed) >= maxMissedLabels {
		l.missed = map[string]bool{}
	}
	l.missed[label] = true
}

func (l *refreshLimit) recordFailure(label string, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failed == nil {
		l.failed = map[string]time.Time{}
	}
	l.failed[label] = now
	l.recordMiss(label)
}

// refresh reinitializes the module and reports whether an object with the given label exists afterward. Call it before
// declaring a key missing: some modules, such as tpm2-pkcs11, show a process only the objects that existed at its last
// C_Initialize. If the rate limit is exceeded, refresh returns false without calling the HSM.
//
// The caller must not hold a session or a cached key. All object handles become invalid.
func (t *Token) refresh(ctx context.Context, label string) (found bool, err error) {
	if !t.refreshes.allows(label, time.Now()) {
		return false, nil
	}
	err = t.doExclusive(ctx, "hsm.refresh", func(all []*session) error {
		// A concurrent refresh may have found the key or reached the limit while this one waited.
		objects, err := t.findLabel(all[0], label)
		if found = len(objects) > 0; err != nil || found || !t.refreshes.allows(label, time.Now()) {
			return err
		}
		if err = t.tryReopen(all); err == nil {
			objects, err = t.findLabel(all[0], label)
		}
		if found = len(objects) > 0; !found {
			t.refreshes.recordFailure(label, time.Now())
		}
		return err
	})
	return found, err
}

// FindGeneration loads the keys of a master key generation if another node or the vendor utility has added them to the
// HSM. It is not an error if the HSM lacks them.
func (t *Token) FindGeneration(ctx context.Context, generation uint32) error {
	label := LabelOf(LabelMaster, generation)
	load := func(s *session) error {
		found, err := t.findLabel(s, label)
		if _, loaded := t.Generations()[generation]; err != nil || len(found) == 0 && !loaded {
			return err
		}
		t.known.add(generation)
		return t.load(s)
	}
	err := t.doSearch(ctx, "hsm.Load", load)
	if _, loaded := t.Generations()[generation]; err != nil || loaded {
		return err
	}
	t.known.add(generation) // for the load that follows the reinitialization
	_, err = t.refresh(ctx, label)
	return err
}
