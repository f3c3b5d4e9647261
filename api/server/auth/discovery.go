package auth

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"cryptoserve/engine/format/jwks"
	"cryptoserve/engine/record/entity"
)

// FetchKeys returns an issuer's current JWK Set. It must limit the size of the document and return when ctx is done.
type FetchKeys func(ctx context.Context) ([]byte, error)

const (
	// keysRefresh is the age at which an issuer's keys are fetched again in the background.
	keysRefresh = 5 * time.Minute
	// keysIdle is the time without any fetch attempt after which a request waits for the fetch. It keeps a rarely used
	// issuer's withdrawn key from being accepted one more time.
	keysIdle = 2 * keysRefresh
	// keysMaxAge limits how long fetched keys are used while the issuer is unreachable.
	keysMaxAge = 6 * time.Hour
	// keysMaxAgeEmpty replaces keysMaxAge once the issuer publishes no usable key. That is usually a brief fault, but
	// may be a withdrawal of all keys.
	keysMaxAgeEmpty = 2 * keysRefresh
	// probeRetry is the time between the node's own fetches from an issuer that fails.
	probeRetry = 30 * time.Second
	// fetchInterval is the minimum time between the fetches that requests trigger, so that forged tokens cannot flood
	// the issuer.
	fetchInterval = 10 * time.Second
	fetchTimeout  = 5 * time.Second
	// maxFetchWaiters limits the requests that wait for one issuer. They are not authenticated yet, so no quota
	// applies to them.
	maxFetchWaiters = 256
)

// discoveredKeys caches the keys of one issuer. At most one fetch runs at a time, and only requests that need its result
// wait for it. It is safe for concurrent use.
type discoveredKeys struct {
	issuer string
	fetch  FetchKeys
	now    func() time.Time
	log    *slog.Logger

	mu          sync.Mutex
	keys        []entity.IssuerKey
	fetchedAt   time.Time     // end of the last successful fetch
	attemptedAt time.Time     // end of the last fetch
	requestedAt time.Time     // end of the last fetch that a request triggered
	failed      bool          // whether the last fetch failed
	emptied     bool          // whether the issuer has published no usable key since the last successful fetch
	logged      string        // the problems of the last fetch
	running     chan struct{} // closed when the running fetch ends; nil if there is none
	waiters     int
}

// get returns the issuer's keys for verifying a token with the given key ID. It returns false if the keys are too old,
// or if they lack that key ID and the issuer could not be asked for newer ones.
func (d *discoveredKeys) get(keyID string) ([]entity.IssuerKey, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	known := d.has(keyID)
	if !known || !d.within(d.fetchedAt, keysRefresh) {
		d.request()
	}
	if (!known || !d.within(d.attemptedAt, keysIdle)) && !d.wait() {
		return nil, false
	}
	return d.keys, d.has(keyID) || !d.failed
}

// refetch returns the keys for a token that those from get did not verify, after a fetch if the rate limit allows one.
// The issuer may have replaced a key without changing its ID.
func (d *discoveredKeys) refetch() []entity.IssuerKey {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.request()
	if !d.wait() || d.failed {
		return nil
	}
	return d.keys
}

// probe starts a fetch if one is due, and reports whether the last one failed. It does not count toward the rate limit,
// so it never keeps a request from fetching.
func (d *discoveredKeys) probe() (failed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.within(d.attemptedAt, keysRefresh) || d.failed && !d.within(d.attemptedAt, probeRetry) {
		d.start(false)
	}
	return d.failed
}

// request starts a fetch for a request, unless the rate limit forbids it.
func (d *discoveredKeys) request() {
	if !d.within(d.requestedAt, fetchInterval) {
		d.start(true)
	}
}

func (d *discoveredKeys) start(requested bool) {
	if d.running == nil {
		d.running = make(chan struct{})
		go d.refresh(requested)
	}
}

// wait releases d.mu until the running fetch, if any, has ended. It returns false if too many requests are waiting.
func (d *discoveredKeys) wait() bool {
	done := d.running
	if done == nil || d.waiters >= maxFetchWaiters {
		return done == nil
	}
	d.waiters++
	d.mu.Unlock()
	<-done
	d.mu.Lock()
	d.waiters--
	return true
}

// has reports whether the cached keys are recent enough to use and include one for the key ID.
func (d *discoveredKeys) has(keyID string) bool {
	return d.within(d.fetchedAt, keysMaxAge) && (!d.emptied || d.within(d.fetchedAt, keysMaxAgeEmpty)) &&
		slices.ContainsFunc(d.keys, func(k entity.IssuerKey) bool { return keyIDMatches(&k, keyID) })
}

// within reports whether less than limit has passed since t. The distance counts in both directions, so that setting
// the clock back neither extends the use of old keys indefinitely nor blocks fetches.
func (d *discoveredKeys) within(t time.Time, limit time.Duration) bool {
	return d.now().Sub(t).Abs() < limit
}

// refresh fetches the keys and wakes the waiting requests. It is not tied to any one request.
func (d *discoveredKeys) refresh(requested bool) {
	ctx, cancel := context.WithTimeout(context.Background(), fetchTimeout)
	defer cancel()
	document, err := d.fetch(ctx)
	var keys []entity.IssuerKey
	var warnings []string
	if err == nil {
		keys, warnings, err = jwks.Parse(document)
	}
	d.report(warnings, err)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.attemptedAt, d.failed = d.now(), err != nil
	if requested || d.waiters > 0 {
		d.requestedAt = d.attemptedAt
	}
	if err == nil {
		d.keys, d.fetchedAt, d.emptied = keys, d.attemptedAt, false
	} else if errors.Is(err, jwks.ErrNoKeys) {
		d.emptied = true
	}
	close(d.running)
	d.running = nil
}

// report logs the problems of a fetch, unless they are those of the previous one. Only the running fetch calls it.
func (d *discoveredKeys) report(warnings []string, err error) {
	problems := fmt.Sprint(warnings, err)
	if problems == d.logged {
		return
	}
	d.logged = problems
	if err != nil {
		d.log.Warn("failed to fetch the JWKS of a workload issuer", "issuer", d.issuer, "error", err)
	}
	for _, warning := range warnings {
		d.log.Warn("the JWKS of a workload issuer has an unusable key", "issuer", d.issuer, "detail", warning)
	}
}

// keyIDMatches reports whether a key is a candidate for a token's kid, which is optional in both (RFC 7515 section
// 4.1.4).
func keyIDMatches(key *entity.IssuerKey, keyID string) bool {
	return key.ID == keyID || key.ID == "" || keyID == ""
}
