package quota

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"cryptoserve/engine/fault"
)

// Resource is a limited thing.
type Resource struct {
	Name     string // in refusals and documents: "streams"
	Unit     string // of its numbers, when they do not count the thing itself: "bytes"
	Capacity int64  // of all callers
	Reserved int64  // of the sum, for administrators and operators
	// Shares is how much of what the others leave each caller may hold, in percent; 0 is all of it.
	Shares Shares
	// Preemptive has even a busy hold end for a newcomer who holds less than its owner.
	Preemptive bool
	// Unbounded has a share hold for a single hold too: nothing else bounds what one may ask for.
	Unbounded bool
}

// Shares are parts in percent.
type Shares struct{ Network, Subject, Creator, Tenant int64 }

func (s Shares) of(l level) int64 {
	share := [levels]int64{network: s.Network, subject: s.Subject, creator: s.Creator, tenant: s.Tenant}[l]
	if share == 0 {
		return 100
	}
	return share
}

// Pool counts what is held of a resource. Goroutines share it.
type Pool struct {
	Resource

	mu       sync.Mutex
	held     int64
	accounts map[account]*balance
	unused   int // accounts of which nothing is held; a few are remembered, as the next call comes soon
}

// maxUnusedAccounts is how many unused accounts are remembered.
const maxUnusedAccounts = 1024

// account names who holds something.
type account struct {
	level level
	name  string
}

// balance is what an account holds.
type balance struct {
	account
	held      int64
	holdCount int // holds that count here
	// holds are those for which this is the narrowest account.
	holds []*Hold
	idle  idleQueue
}

// NewPool returns a pool of which nothing is held.
func NewPool(r Resource) *Pool { return &Pool{Resource: r, accounts: map[account]*balance{}} }

// EvictIdle ends the longest idle hold of the subject that has the most, and reports whether there was one.
func (p *Pool) EvictIdle() bool {
	p.mu.Lock()
	var largest *balance
	for _, b := range p.accounts {
		if len(b.holds) > 0 && (largest == nil || b.held > largest.held) {
			largest = b
		}
	}
	var victim *Hold
	if largest != nil {
		victim = largest.oldestIdle(nil)
	}
	if victim == nil {
		p.mu.Unlock()
		return false
	}
	f := victim.Evict
	p.drop(victim)
	p.mu.Unlock()
	f()
	return true
}

// Held returns what all callers hold together.
func (p *Pool) Held() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.held
}

// Acquire counts n for a caller in h. It never waits. It returns fault.RateLimited when the caller's share is used up, and
// fault.Unavailable when the whole sum is; both say what to do. h must not be in use, and the caller calls h.Give after success.
func (p *Pool) Acquire(h *Hold, caller *Caller, n int64) error {
	names, count := caller.accounts()
	h.Working()
	p.mu.Lock()
	h.pool, h.privileged, h.released, h.n, h.count = p, caller.Privileged, false, 0, count
	for i, name := range names[:count] {
		b := p.accounts[name]
		if b == nil {
			b = &balance{account: name}
			p.accounts[name] = b
		} else if b.holdCount == 0 {
			p.unused--
		}
		b.holdCount++
		h.balances[i] = b
	}
	if count > 0 {
		h.balances[0].add(h)
	}
	ended, err := p.grow(h, n)
	if err != nil {
		p.drop(h)
		h.pool = nil
	}
	p.mu.Unlock()
	runEvictions(ended)
	return err
}

// runEvictions calls the End functions of evicted holds. Call it without the lock, since they may give back other
// holds.
func runEvictions(list []func()) {
	for _, f := range list {
		f()
	}
}

// grow adds n to a hold and returns the End functions of the holds that were evicted for it. The caller holds p.mu.
func (p *Pool) grow(h *Hold, n int64) (ended []func(), err error) {
	for {
		full, fits := p.fits(h, n)
		if fits {
			p.held += n
			h.n += n
			for _, b := range h.balances[:h.count] {
				b.held += n
			}
			return ended, nil
		}
		victim := p.findVictim(h, full)
		if victim == nil {
			return ended, p.limitError(full)
		}
		if victim.Evict != nil {
			ended = append(ended, victim.Evict)
		}
		p.drop(victim)
	}
}

// fits reports whether a hold may have n more, and if not, whose share is in the way; nil is everybody's.
func (p *Pool) fits(h *Hold, n int64) (full *balance, fits bool) {
	if n <= 0 {
		return nil, true // to give back is never refused
	}
	sum := p.Capacity
	if !h.privileged {
		sum -= p.Reserved
	}
	// Each account has a share of what the next wider one may hold and its other members leave.
	room, held := sum, p.held
	for _, b := range slices.Backward(h.balances[:h.count]) {
		limit := (room - held + b.held) * p.Shares.of(b.level) / 100
		// A hold that is alone may have all that is left where requests have bounds of their own.
		if b.held+n > limit && (b.held > h.n || p.Unbounded) {
			return b, false
		}
		room, held = limit, b.held
	}
	return nil, p.held+n <= sum
}

// findVictim returns a hold that has to make room for another one, or nil: the greediest caller's, of those who share
// the full account.
func (p *Pool) findVictim(h *Hold, full *balance) *Hold {
	if h.count == 0 {
		return nil
	}
	own := h.balances[0]
	largest := own
	if full != own {
		for _, b := range p.accounts {
			if len(b.holds) > 0 && b.held > largest.held && (full == nil || b.holds[0].countsIn(full)) {
				largest = b
			}
		}
	}
	victim := largest.oldestIdle(h)
	if victim == nil && p.Preemptive && largest != own {
		victim = largest.holds[0]
	}
	return victim
}

// countsIn reports whether a hold counts in an account. The caller holds the pool's lock.
func (h *Hold) countsIn(b *balance) bool { return slices.Contains(h.balances[:h.count], b) }

// drop removes a hold from all accounts. The caller holds p.mu.
func (p *Pool) drop(h *Hold) {
	if h.released {
		return
	}
	h.released = true
	p.held -= h.n
	for i, b := range h.balances[:h.count] {
		b.held -= h.n
		if i == 0 {
			b.remove(h)
		}
		if b.holdCount--; b.holdCount == 0 {
			p.unused++
		}
		h.balances[i] = nil
	}
	h.n, h.count = 0, 0
	if p.unused > maxUnusedAccounts {
		maps.DeleteFunc(p.accounts, func(_ account, b *balance) bool { return b.holdCount == 0 })
		p.unused = 0
	}
}

// limitError says which limit is in the way and what to do.
func (p *Pool) limitError(full *balance) error {
	what := p.Name
	if p.Unit != "" {
		what = p.Unit + " of " + what
	}
	e := &fault.Error{Kind: fault.Unavailable, Op: "quota." + p.Name, RetryAfter: time.Second}
	if full == nil {
		e.Detail = fmt.Sprintf("all %d %s of this node are in use; try again in a moment, or on another node", p.Capacity, what)
		return e
	}
	e.Kind = fault.RateLimited
	e.Detail = fmt.Sprintf("%s holds %d of this node's %d %s, which is its share; try again when some of its own calls have ended",
		levelNames[full.level], full.held, p.Capacity, what)
	return e
}
