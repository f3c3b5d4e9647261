package quota

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"cryptoserve/engine/fault"
)

// Resource describes a limited resource.
type Resource struct {
	Name     string // used in errors and documentation, such as "streams"
	Unit     string // such as "bytes"; empty for a plain count
	Capacity int64  // total for all callers
	Reserved int64  // part of Capacity kept for administrators and operators
	// Shares limits each network, subject, creator and tenant to a fraction of the capacity that the others leave free.
	Shares Shares
	// Preemptive allows the pool to take the resource away from a caller that is actively using it, to make room for
	// another caller that uses less. Otherwise only idle claims are evicted.
	Preemptive bool
	// Unbounded marks a resource of which a single request could otherwise use any amount. The caller's share of the
	// pool is then always enforced. For other resources, a caller with only one request in progress may exceed its
	// share.
	Unbounded bool
}

// Shares holds the percentage of the free capacity that one network, subject, creator or tenant may use. Zero means 100.
type Shares struct{ Network, Subject, Creator, Tenant int64 }

func (s Shares) of(l level) int64 {
	share := [levels]int64{network: s.Network, subject: s.Subject, creator: s.Creator, tenant: s.Tenant}[l]
	if share == 0 {
		return 100
	}
	return share
}

// Pool tracks the use of a resource. It is safe for concurrent use.
type Pool struct {
	Resource

	mu       sync.Mutex
	held     int64
	accounts map[account]*balance
	unused   int // number of accounts that hold nothing, kept for reuse
}

// maxUnusedAccounts is the maximum number of quota accounts that a Pool keeps for reuse while they hold nothing.
const maxUnusedAccounts = 1024

// account identifies a network, subject, creator or tenant.
type account struct {
	level level
	name  string
}

// balance is the current usage of one quota account: a network, subject, creator or tenant.
type balance struct {
	account
	held      int64
	holdCount int // number of holds charged to the account
	// holds lists the claims on the resource that this network or subject owns. It is empty for creator and tenant
	// accounts, which only add up the usage of their subjects.
	holds []*Hold
	idle  idleQueue
}

// NewPool returns an empty pool for r.
func NewPool(r Resource) *Pool { return &Pool{Resource: r, accounts: map[account]*balance{}} }

// Resize sets the capacity and the reserve to those of r. Existing claims stay, even if they exceed the new capacity.
func (p *Pool) Resize(r Resource) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Capacity, p.Reserved = r.Capacity, r.Reserved
}

// Usage returns the total amount held by all callers, and the capacity.
func (p *Pool) Usage() (held, capacity int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.held, p.Capacity
}

// EvictIdle finds the caller that uses the most of the resource, and evicts that caller's longest-idle Hold. It reports
// whether a Hold was evicted.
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

// Held returns the total amount held by all callers.
func (p *Pool) Held() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.held
}

// Acquire charges n units of the resource to a caller and records the claim in h, which must not be in use. It never
// blocks. It returns fault.RateLimited if the caller's share is exhausted, and fault.Unavailable if the whole pool is
// exhausted. On success, the caller must call h.Release.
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

// runEvictions calls the Evict functions of evicted Holds. Call it without the pool's lock, because those functions may
// release other Holds.
func runEvictions(list []func()) {
	for _, f := range list {
		f()
	}
}

// grow adds n units to h, evicting other Holds if necessary, and returns their Evict functions. The caller must have
// locked p.mu.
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

// fits reports whether h can grow by n units. If it cannot, the first result is the account that has exhausted its
// share, or nil if the whole pool is exhausted.
func (p *Pool) fits(h *Hold, n int64) (full *balance, fits bool) {
	if n <= 0 {
		return nil, true // shrinking always succeeds
	}
	sum := p.Capacity
	if !h.privileged {
		sum -= p.Reserved
	}
	// Compute the limits from the tenant down to the subject. Each account may use a percentage of the room available
	// to it. That room is the limit one level up, minus what the other accounts at the same level already use.
	room, held := sum, p.held
	for _, b := range slices.Backward(h.balances[:h.count]) {
		limit := (room - held + b.held) * p.Shares.of(b.level) / 100
		// An account whose only claim is h may exceed its share, unless the resource is Unbounded.
		if b.held+n > limit && (b.held > h.n || p.Unbounded) {
			return b, false
		}
		room, held = limit, b.held
	}
	return nil, p.held+n <= sum
}

// findVictim selects a Hold to evict to make room for h, or returns nil if there is none. The second argument is the
// account that has exhausted its share, or nil if the whole pool is exhausted. The victim belongs to the caller that
// uses the most within that account or pool.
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

// countsIn reports whether h is charged to the account b. The caller must have locked the pool.
func (h *Hold) countsIn(b *balance) bool { return slices.Contains(h.balances[:h.count], b) }

// drop releases h and subtracts its amount from the pool and from each of its accounts. The caller must have locked
// p.mu.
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

// limitError returns the error for an account that has exhausted its share. If the account is nil, it returns the error
// for an exhausted pool.
func (p *Pool) limitError(full *balance) error {
	what := p.Name
	if p.Unit != "" {
		what = p.Unit + " of " + what
	}
	e := &fault.Error{Kind: fault.Unavailable, Op: "quota." + p.Name, RetryAfter: time.Second}
	if full == nil {
		e.Detail = fmt.Sprintf("all %d %s on this node are in use; retry shortly, or use another node", p.Capacity, what)
		return e
	}
	e.Kind = fault.RateLimited
	e.Detail = fmt.Sprintf("quota exceeded: %s is using %d of this node's %d %s; retry when some of its requests "+
		"have finished",
		levelNames[full.level], full.held, p.Capacity, what)
	return e
}
