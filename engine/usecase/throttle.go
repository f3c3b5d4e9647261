package usecase

import (
	"crypto/sha256"
	"fmt"
	"sync"
	"time"

	"cryptoserve/engine/access/limit"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/lp"
)

// How many keys each limit for guests remembers.
const (
	maxThrottleKeys = 100_000
	maxDenialKeys   = 1024
)

// anonymousRate limits costly requests without a credential, for each address.
var anonymousRate = limit.Rate{PerSecond: 1, Burst: 30}

// AttemptKind separates the failed tries of different operations.
type AttemptKind uint8

const (
	attemptLogin AttemptKind = iota + 1
	AttemptPassword
	AttemptReadCode
	AttemptDecideCode
	attemptJoin
)

// networkFailureRate limits wrong passwords and codes from one address, whatever names they are for. One person who
// goes on failing has 12 tries an hour, so many must fail before others at the address have to wait.
var networkFailureRate = limit.Rate{PerSecond: 1.0 / 30, Burst: 100}

// Attempter identifies whose failed tries are counted together: a name from an address, a user, or an address that asks
// to join.
type Attempter struct {
	key     attemptKey
	network string // whose failures are counted in all, too; empty is none
}

type attemptKey struct {
	kind AttemptKind
	id   [32]byte
}

// networkKey keeps apart what an address fails at.
type networkKey struct {
	kind    AttemptKind
	network string
}

func (g Attempter) networkKey() networkKey { return networkKey{g.key.kind, g.network} }

// throttles holds this node's limits for unauthenticated callers, and for guesses by authenticated ones.
type throttles struct {
	attempts        *limit.Failures[attemptKey]
	networkFailures *limit.Buckets[networkKey]
	anonymous       *limit.Buckets[string]
	barriers        *limit.Buckets[string] // log barriers
	denials         *denialCounter
}

func newThrottles() throttles {
	return throttles{
		attempts: limit.NewFailures[attemptKey](maxThrottleKeys), networkFailures: limit.NewBuckets[networkKey](maxThrottleKeys), anonymous: limit.NewBuckets[string](maxThrottleKeys),
		barriers: limit.NewBuckets[string](maxThrottleKeys),
		denials:  &denialCounter{byKey: map[string]*denialCount{}},
	}
}

const causeLimited fault.Cause = "limited"

// ReserveAttempt reserves a try for a guest, or refuses. The caller must report how it ended with AttemptFailed,
// AttemptSucceeded or CancelAttempt.
func (b *Base) ReserveAttempt(g Attempter) error {
	now := b.Now()
	if retry, ok := b.throttles.attempts.Check(g.key, now); !ok {
		return RateLimitError("tries", retry)
	}
	if g.network == "" {
		return nil
	}
	if retry, ok := b.throttles.networkFailures.Allow(g.networkKey(), networkFailureRate, 1, now); !ok {
		return RateLimitError("tries", retry)
	}
	return nil
}

// AttemptFailed counts a failed try.
func (b *Base) AttemptFailed(g Attempter) { b.throttles.attempts.Failed(g.key, b.Now()) }

// AttemptSucceeded forgets the failed attempts of an Attempter after a successful one. Those of others at the address
// stay.
func (b *Base) AttemptSucceeded(g Attempter) {
	b.throttles.attempts.Succeeded(g.key)
	b.CancelAttempt(g)
}

// CancelAttempt ends an attempt that was neither right nor wrong.
func (b *Base) CancelAttempt(g Attempter) {
	if g.network != "" {
		b.throttles.networkFailures.Return(g.networkKey(), 1, b.Now())
	}
}

// LoginAttempter returns the Attempter for a login: the name from that address. A name alone does not count, or anybody
// could lock its owner out.
func LoginAttempter(address, tenant, name string) Attempter {
	network := quota.NetworkOf(address)
	return Attempter{attemptKey{attemptLogin,
		sha256.Sum256(lp.Append(lp.Append(lp.Append(nil, network), tenant), name))}, network}
}

// JoinAttempter returns the guest that a node without a valid invitation counts for.
func JoinAttempter(address string) Attempter {
	return Attempter{key: attemptKey{attemptJoin, sha256.Sum256([]byte(quota.NetworkOf(address)))}}
}

// UserAttempter returns the Attempter for guesses by an authenticated user.
func UserAttempter(p AttemptKind, address, user string) Attempter {
	return Attempter{attemptKey{p, sha256.Sum256([]byte(user))}, quota.NetworkOf(address)}
}

// ChargeAnonymous charges a request without a credential to its address.
func (b *Base) ChargeAnonymous(c *Call) error {
	if retry, ok := b.throttles.anonymous.Allow(quota.NetworkOf(c.Source), anonymousRate, 1, b.Now()); !ok {
		return RateLimitError("tries", retry)
	}
	return nil
}

// FinishCoalesced is Finish for unauthenticated callers. Of the refusals by a limit it records one a second for each action
// and address, with the number of the others, so that they cannot fill the disk.
func (b *Base) FinishCoalesced(c *Call, r *audit.Record, err error) error {
	if fault.Of(err) != fault.RateLimited {
		return b.Finish(c, r, err)
	}
	n, due := b.throttles.denials.add(r, b.Now())
	if !due {
		c.AuditCoalesced = true
		return err
	}
	r.Cause = coalescedCause(n + 1)
	return b.Finish(c, r, err)
}

// coalescedCause gives the number of refusals that a record stands for.
func coalescedCause(n int) string {
	if n == 1 {
		return string(causeLimited)
	}
	return fmt.Sprintf("%s, %d times", causeLimited, n)
}

// denialInterval is how long refusals are only counted after a recorded one.
const denialInterval = time.Second

// denialCounter holds the refusals without an audit record of their own. Goroutines may share it.
type denialCounter struct {
	mu    sync.Mutex
	byKey map[string]*denialCount
}

// denialCount is the number of refusals of one action to one address.
type denialCount struct {
	at     time.Time // of the last record
	n      int       // since then
	record audit.Record
}

// add counts a refusal. It reports whether to record it, and then the number of unrecorded ones before it. Above the
// maximum number of keys, the rest share one.
func (d *denialCounter) add(r *audit.Record, now time.Time) (n int, due bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	key := r.Action + " " + quota.NetworkOf(r.Source)
	if d.byKey[key] == nil && len(d.byKey) >= maxDenialKeys {
		key = ""
	}
	one := d.byKey[key]
	if one == nil {
		d.byKey[key] = &denialCount{at: now, record: *r}
		return 0, true
	}
	if since := now.Sub(one.at); since >= 0 && since < denialInterval {
		one.n++
		return 0, false
	}
	n, one.n, one.at, one.record = one.n, 0, now, *r
	return n, true
}

// due removes and returns the counts that have waited long enough.
func (d *denialCounter) due(now time.Time) []denialCount {
	d.mu.Lock()
	defer d.mu.Unlock()
	var list []denialCount
	for key, one := range d.byKey {
		if since := now.Sub(one.at); since >= 0 && since < denialInterval {
			continue
		}
		if one.n > 0 {
			list = append(list, *one)
		}
		delete(d.byKey, key)
	}
	return list
}

// FlushDenials records the counted refusals that no later refusal has recorded. Write errors lose the counts; the
// node's log has the error.
func (b *Base) FlushDenials() {
	for _, one := range b.throttles.denials.due(b.Now()) {
		r := one.record
		r.Result, r.Code, r.Cause = audit.Denied, fault.RateLimited.Code(), coalescedCause(one.n)
		if err := b.Record(&Call{}, &r); err != nil {
			b.Log.Warn("refusals that were counted could not be recorded", "count", one.n, "error", err)
		}
	}
}
