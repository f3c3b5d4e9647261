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
	maxGuests  = 100_000
	maxCounted = 1024
)

// visitRate limits costly requests without a credential, for each address.
var visitRate = limit.Rate{PerSecond: 1, Burst: 30}

// Purpose separates the failed tries of different operations.
type Purpose uint8

const (
	forLogin Purpose = iota + 1
	ForPassword
	ForReadingCode
	ForDecidingCode
	forJoining
)

// wrongRate limits wrong passwords and codes from one address, whatever names they are for. One person who goes on failing has
// 12 tries an hour, so many must fail before others at the address have to wait.
var wrongRate = limit.Rate{PerSecond: 1.0 / 30, Burst: 100}

// Guest identifies whose failed tries are counted together: a name from an address, a user, or an address that asks to join.
type Guest struct {
	key     guestKey
	network string // whose failures are counted in all, too; empty is none
}

type guestKey struct {
	purpose Purpose
	who     [32]byte
}

// networkKey keeps apart what an address fails at.
type networkKey struct {
	purpose Purpose
	network string
}

func (g Guest) everybody() networkKey { return networkKey{g.key.purpose, g.network} }

// guests holds this node's limits for unauthenticated callers, and for guesses by authenticated ones.
type guests struct {
	tries   *limit.Failures[guestKey]
	wrong   *limit.Buckets[networkKey]
	visits  *limit.Buckets[string]
	waits   *limit.Buckets[string] // log barriers
	counted *counted
}

func newGuests() guests {
	return guests{
		tries: limit.NewFailures[guestKey](maxGuests), wrong: limit.NewBuckets[networkKey](maxGuests), visits: limit.NewBuckets[string](maxGuests),
		waits:   limit.NewBuckets[string](maxGuests),
		counted: &counted{byKey: map[string]*count{}},
	}
}

const causeLimited fault.Cause = "limited"

// CheckTries reserves a try for a guest, or refuses. The caller must report how it ended with CountFailure, ForgetFailures or
// DropTry.
func (b *Base) CheckTries(g Guest) error {
	now := b.Now()
	if retry, ok := b.guests.tries.Check(g.key, now); !ok {
		return TooMany("tries", retry)
	}
	if g.network == "" {
		return nil
	}
	if retry, ok := b.guests.wrong.Allow(g.everybody(), wrongRate, 1, now); !ok {
		return TooMany("tries", retry)
	}
	return nil
}

// CountFailure counts a failed try.
func (b *Base) CountFailure(g Guest) { b.guests.tries.Failed(g.key, b.Now()) }

// ForgetFailures forgets the failed tries of a guest after a good one. Those of others at the address stay.
func (b *Base) ForgetFailures(g Guest) {
	b.guests.tries.Succeeded(g.key)
	b.DropTry(g)
}

// DropTry ends a try that was neither right nor wrong.
func (b *Base) DropTry(g Guest) {
	if g.network != "" {
		b.guests.wrong.Return(g.everybody(), 1, b.Now())
	}
}

// LoginGuest returns whom a login counts for: the name from that address. A name alone does not count, or anybody could lock its
// owner out.
func LoginGuest(address, tenant, name string) Guest {
	network := quota.NetworkOf(address)
	return Guest{guestKey{forLogin, sha256.Sum256(lp.Append(lp.Append(lp.Append(nil, network), tenant), name))}, network}
}

// JoinGuest returns the guest that a node without a valid invitation counts for.
func JoinGuest(address string) Guest {
	return Guest{key: guestKey{forJoining, sha256.Sum256([]byte(quota.NetworkOf(address)))}}
}

// UserGuest returns the guest for guesses by an authenticated user.
func UserGuest(p Purpose, address, user string) Guest {
	return Guest{guestKey{p, sha256.Sum256([]byte(user))}, quota.NetworkOf(address)}
}

// ChargeVisit charges a request without a credential to its address.
func (b *Base) ChargeVisit(c *Call) error {
	if retry, ok := b.guests.visits.Allow(quota.NetworkOf(c.Source), visitRate, 1, b.Now()); !ok {
		return TooMany("tries", retry)
	}
	return nil
}

// FinishGuest is Finish for unauthenticated callers. Of the refusals by a limit it records one a second for each action and
// address, with the number of the others, so that they cannot fill the disk.
func (b *Base) FinishGuest(c *Call, r *audit.Record, err error) error {
	if fault.Of(err) != fault.RateLimited {
		return b.Finish(c, r, err)
	}
	n, due := b.guests.counted.add(r, b.Now())
	if !due {
		c.Counted = true
		return err
	}
	r.Cause = countedCause(n + 1)
	return b.Finish(c, r, err)
}

// countedCause gives the number of refusals that a record stands for.
func countedCause(n int) string {
	if n == 1 {
		return string(causeLimited)
	}
	return fmt.Sprintf("%s, %d times", causeLimited, n)
}

// countEvery is how long refusals are only counted after a recorded one.
const countEvery = time.Second

// counted holds the refusals without an audit record of their own. Goroutines may share it.
type counted struct {
	mu    sync.Mutex
	byKey map[string]*count
}

// count is the number of refusals of one action to one address.
type count struct {
	at     time.Time // of the last record
	n      int       // since then
	record audit.Record
}

// add counts a refusal. It reports whether to record it, and then the number of unrecorded ones before it. Above the maximum
// number of keys, the rest share one.
func (d *counted) add(r *audit.Record, now time.Time) (n int, due bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	key := r.Action + " " + quota.NetworkOf(r.Source)
	if d.byKey[key] == nil && len(d.byKey) >= maxCounted {
		key = ""
	}
	one := d.byKey[key]
	if one == nil {
		d.byKey[key] = &count{at: now, record: *r}
		return 0, true
	}
	if since := now.Sub(one.at); since >= 0 && since < countEvery {
		one.n++
		return 0, false
	}
	n, one.n, one.at, one.record = one.n, 0, now, *r
	return n, true
}

// due removes and returns the counts that have waited long enough.
func (d *counted) due(now time.Time) []count {
	d.mu.Lock()
	defer d.mu.Unlock()
	var list []count
	for key, one := range d.byKey {
		if since := now.Sub(one.at); since >= 0 && since < countEvery {
			continue
		}
		if one.n > 0 {
			list = append(list, *one)
		}
		delete(d.byKey, key)
	}
	return list
}

// RecordDropped records the counted refusals that no later refusal has recorded. Write errors lose the counts; the node's log
// has the error.
func (b *Base) RecordDropped() {
	for _, one := range b.guests.counted.due(b.Now()) {
		r := one.record
		r.Result, r.Code, r.Cause = audit.Denied, fault.RateLimited.Code(), countedCause(one.n)
		if err := b.Record(&Call{}, &r); err != nil {
			b.Log.Warn("refusals that were counted could not be recorded", "count", one.n, "error", err)
		}
	}
}
