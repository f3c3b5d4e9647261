// Package expiry derives the list of credentials and certificates that expire soon. It only reads state.
package expiry

import (
	"cmp"
	"math"
	"slices"
	"time"

	"cryptoserve/engine/record/credential"
)

// Kind is the source of an item.
type Kind string

// An item of the kind Tenant summarizes a tenant's items for a user who may not see them.
const (
	Credential        Kind = "credential"
	StoredCertificate Kind = "stored-certificate"
	Setting           Kind = "setting"
	Tenant            Kind = "tenant"
)

// State is how close an item is to its expiry.
type State string

// An Upcoming item is listed but not counted, so that a weekly token does not raise a permanent alert.
const (
	Upcoming State = "upcoming"
	Due      State = "due"
	Expired  State = "expired"
)

// Periods, in milliseconds.
const (
	day        = int64(24 * time.Hour / time.Millisecond)
	notice     = 30 * day
	longLived  = 400 * day // longer than a yearly certificate with its grace period
	longNotice = 90 * day
	// retention is how long an expired item stays listed. It is finite because CA bundles keep obsolete certificates.
	retention = 30 * day
)

// Item is an entry of the list.
type Item struct {
	Kind           Kind
	Name, NextStep string
	ExpiresAt      int64 // Unix milliseconds
	State          State
	// ownFinding means that another finding reports the item.
	ownFinding bool
}

func (i *Item) counted() bool { return i.State != Upcoming && !i.ownFinding }

// compareItems sorts by expiry, with the upcoming items last, so that they cannot displace others from a full list.
func compareItems(a, b Item) int {
	rank := func(s State) int { return slices.Index([]State{Expired, Due, Upcoming}, s) }
	return cmp.Or(rank(a.State)-rank(b.State), cmp.Compare(a.ExpiresAt, b.ExpiresAt), cmp.Compare(a.Name, b.Name))
}

// role is equal for the candidates that can replace each other.
type role struct{ kind, holder, purpose string }

// candidate is a credential or certificate, whether or not it expires soon.
type candidate struct {
	role        role
	from, until int64
	overdue     int64       // see credential.Term
	describe    func() Item // deferred, because few candidates are listed
}

// horizon returns how long before its expiry a candidate is listed.
func horizon(lifetime int64) int64 {
	if lifetime > longLived {
		return longNotice
	}
	return notice
}

// stateAt returns "" if the candidate does not belong in the list.
func (c *candidate) stateAt(now int64) State {
	lifetime := c.until - c.from
	left := c.until - now

	switch {
	case lifetime < credential.ShortLived, left > horizon(lifetime), left < -retention:
		return ""
	case left <= 0:
		return Expired
	case left <= lifetime/3:
		return Due
	default:
		return Upcoming
	}
}

// stableFor returns the time until a candidate next reaches a threshold of stateAt, becomes valid or becomes overdue.
func stableFor(candidates []candidate, now int64) int64 {
	shortest := int64(math.MaxInt64)
	for _, c := range candidates {
		lifetime := c.until - c.from
		left := c.until - now
		waits := [...]int64{
			left - horizon(lifetime), left - lifetime/3, left, left + retention + 1,
			c.from - now, c.overdue - now,
		}

		for _, wait := range waits {
			if wait > 0 {
				shortest = min(shortest, wait)
			}
		}
	}
	return shortest
}

// selectItems returns the candidates that expire soon and have not been replaced. A successor has the same role, is
// no older, is already valid and expires later. One that is due itself hides only expired candidates, because tokens
// that were issued together for several hosts all need replacing.
func selectItems(candidates []candidate, now int64) (items []Item) {
	slices.SortFunc(candidates, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(b.from, a.from), cmp.Compare(b.until, a.until))
	})

	type successors struct{ anyUntil, freshUntil int64 }
	newer := map[role]successors{}
	for _, c := range candidates {
		state := c.stateAt(now)
		next := newer[c.role]
		outlived := state == Expired && next.anyUntil > c.until
		replaced := next.freshUntil > c.until || outlived
		if state != "" && !replaced {
			item := c.describe()
			item.ExpiresAt = c.until
			item.State = state
			items = append(items, item)
		}

		if c.from > now {
			continue
		}
		next.anyUntil = max(next.anyUntil, c.until)
		if state != Due {
			next.freshUntil = max(next.freshUntil, c.until)
		}
		newer[c.role] = next
	}

	slices.SortFunc(items, compareItems)
	return items
}
