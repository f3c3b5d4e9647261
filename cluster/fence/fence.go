package fence

import (
	"crypto/rand"
	"math"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Lease is how long a node may serve from local state, measured from when it requested the renewal. It must exceed
	// the worst-case failover time plus RefreshInterval and TickInterval, or leases would lapse at every failover.
	Lease = 15 * time.Second
	// ShortLease replaces Lease before cluster protocol version 8. Nodes of older releases wait no longer for a peer.
	ShortLease = 2 * time.Second
	// RefreshInterval is how often a node asks the leader to renew its lease.
	RefreshInterval = 250 * time.Millisecond
	// TickInterval is how often the leader appends a tick, the log entry that grants the renewal requests collected
	// since the previous tick.
	TickInterval = 100 * time.Millisecond
	// Drift bounds the relative rate difference between two nodes' clocks. NTP slews each by at most 5e-4.
	Drift = 1.0 / 1000
	// Slack is added to every wait to cover clock granularity.
	Slack = 10 * time.Millisecond
)

// infiniteLease is the lease in a single-node cluster, where no other node can revoke a permission.
const infiniteLease = math.MaxInt64

// maxOutstanding limits the lease renewal requests that this node has sent but not yet seen in the log. It covers more
// than a lease, so that a request is still known however slowly it commits.
const maxOutstanding = 2 * int(Lease/RefreshInterval)

// Nonce is the random ID of a lease renewal request. The requesting node remembers when it created the nonce, and
// measures the resulting lease from that time.
type Nonce [16]byte

// Refresh is a node's lease renewal request, as sent to the leader and stored in a tick.
type Refresh struct {
	Node  string
	Nonce Nonce
}

// Clock returns nanoseconds on a monotonic clock that never stops. Readings are compared only within one node.
type Clock func() int64

// Config configures a Fence.
type Config struct {
	Node string // this node's ID
	// Clock is BootClock if nil.
	Clock Clock
}

// Fence tracks this node's lease, and lets the node wait after a revocation until no peer can serve from an older
// state. It is safe for concurrent use, but only the state machine's goroutine may call SetDuration, Applied, Revoked,
// Advance and Restored.
type Fence struct {
	node  string
	clock Clock

	// lease is the expiry of this node's lease: infiniteLease in single-node mode, or 0 without a lease.
	lease atomic.Int64
	// lastReading is an earlier clock reading, used to detect backward jumps.
	lastReading atomic.Int64

	mu             sync.Mutex
	duration       int64 // nanoseconds of lease that the next tick grants
	peerLeaseBound int64 // nanoseconds that a peer's lease can last after this node applies the renewal
	solo           bool
	released       bool  // see Release
	granted        int64 // latest lease expiry granted by a tick that readers can see, or 0
	requestedAt    int64 // when the latest granted renewal was requested
	outstanding    []outstandingNonce
	pending        []grant // leases from ticks that are applied but not yet visible to readers
	peers          map[string]peerLease
	assumed        peerLease // of the nodes that are missing from peers
	applied        uint64
	appliedChanged chan struct{} // closed and replaced when applied grows
	steppedBack    uint64        // number of backward clock jumps detected

	revoked    revocation    // the latest one that this node has applied
	confirmed  uint64        // no node serves from a state older than this index
	repeatTurn chan struct{} // held by the caller of WaitRevoked that asks the peers
}

// outstandingNonce is a lease renewal request that has not been granted yet, with the time at which it was created.
type outstandingNonce struct {
	nonce Nonce
	at    int64
}

// grant is a lease that takes effect once the log entry at index is visible to readers.
type grant struct {
	index uint64
	until int64
}

// New returns a Fence with no applied entries, no lease and the duration ShortLease. The Fence does not know when the
// peers' leases were last renewed, so it assumes that all of them were renewed just now.
func New(config Config) *Fence {
	if config.Clock == nil {
		config.Clock = BootClock
	}

	f := &Fence{
		node:           config.Node,
		clock:          config.Clock,
		peers:          map[string]peerLease{},
		appliedChanged: make(chan struct{}),
		repeatTurn:     make(chan struct{}, 1),
	}
	f.SetDuration(ShortLease)
	f.restart()
	return f
}

// SetDuration sets the length of the leases that the following ticks grant. It must be a function of the replicated
// state, so that all nodes agree on it for each tick. For a snapshot's state, call it before Restored.
func (f *Fence) SetDuration(lease time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.duration = int64(lease)

	// The bound never shrinks, so a later renewal cannot hide an earlier, longer one.
	bound := int64(float64(lease)*(1+2*Drift)) + int64(Slack)
	f.peerLeaseBound = max(f.peerLeaseBound, bound)
}

// Refresh starts a lease renewal. It records the current time and returns a new nonce to send to the leader. The lease
// is measured from the recorded time, so delays can only shorten it. Refresh may be called more often than
// RefreshInterval; if maxOutstanding nonces are pending, it replaces the newest.
func (f *Fence) Refresh() Nonce {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := outstandingNonce{at: f.now()}
	_, _ = rand.Read(n.nonce[:]) // never fails (package crypto/rand)
	for len(f.outstanding) > 0 && f.outstanding[0].at+f.duration <= n.at {
		f.outstanding = f.outstanding[1:] // its lease would already have expired
	}
	if len(f.outstanding) == maxOutstanding {
		f.outstanding = f.outstanding[:maxOutstanding-1]
	}
	f.outstanding = append(f.outstanding, n)
	return n.nonce
}

// Applied tells the Fence that the state machine has applied the tick (lease renewal entry) at index, which contains
// the given renewal requests. The entry need not be visible to readers yet, so a lease that it grants takes effect only
// at Advance(index). Applied must be called for every tick, including during log replay.
func (f *Fence) Applied(index uint64, ticks []Refresh) {
	f.mu.Lock()
	defer f.mu.Unlock()

	now := f.now()
	f.forgetExpiredPeers(now)

	for _, t := range ticks {
		if t.Node != f.node {
			f.peers[t.Node] = peerLease{index: index, until: now + f.peerLeaseBound}
			continue
		}
		for i, n := range f.outstanding {
			if n.nonce == t.Nonce {
				f.pending = append(f.pending, grant{index, n.at + f.duration})
				f.requestedAt = n.at
				f.outstanding = f.outstanding[i+1:] // older nonces could only grant shorter leases
				break
			}
		}
	}
}

// Advance reports that all entries up to index are applied and visible to readers. It activates the leases granted by
// those entries and wakes waiters.
func (f *Fence) Advance(index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	waiting := f.pending[:0]
	for _, g := range f.pending {
		if g.index > index {
			waiting = append(waiting, g)
			continue
		}
		f.granted = max(f.granted, g.until)
	}
	f.pending = waiting
	f.publish()
	if index > f.applied {
		f.applied = index
		close(f.appliedChanged)
		f.appliedChanged = make(chan struct{})
	}
}

// Restored reports that the snapshot at index is about to replace the state. Call it before the new state becomes
// visible to readers, and call Advance afterward. It ends this node's lease, including an unlimited one,
// and voids pending renewal requests. A snapshot does not record lease renewals, so the Fence assumes that every peer's
// lease has just been renewed.
func (f *Fence) Restored(index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.now()
	f.solo = false
	f.applied = 0
	f.assumed.index = index
	f.restart()
}

// Revoke ends this node's lease, including an unlimited one, and voids pending renewal requests. Unlike Restored, it
// keeps the applied index, so WaitApplied still succeeds for applied entries.
func (f *Fence) Revoke() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.solo = false
	f.dropGrants()
}

// Release ends this node's lease permanently: no later tick grants one. It returns the index that the node's peers may
// pass to PeerReleased.
func (f *Fence) Release() (index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.released = true
	f.dropGrants()
	return f.applied
}

// Renewing reports whether this node has yet to publish the tick for its latest renewal request.
func (f *Fence) Renewing() bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	return len(f.outstanding) > 0 || len(f.pending) > 0
}

// SetSolo turns single-node mode, with its unlimited lease, on or off. Turn it on only if all of the following hold:
//
//   - The latest Raft configuration, committed or not, has no other voter, and every non-voter is a standby.
//   - No former member can still hold a lease.
//   - A barrier has confirmed that the whole log is applied and visible to readers.
//
// Turn it off before adding a voter to Raft. That ends the unlimited lease immediately, even for requests in progress,
// and leaves only the leases granted through the log.
func (f *Fence) SetSolo(alone bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.solo = alone
	f.publish()
}

// Lease returns the expiry of this node's lease on its own clock: 0 without a lease, or math.MaxInt64 in single-node
// mode. Callers must call Lease, then read the state, then call Expired. Any other order can honor a revoked permission.
func (f *Fence) Lease() int64 { return f.lease.Load() }

// Expired reports whether a value from Lease has expired or been revoked. If so, the caller must not respond, but may
// start over with a new lease and the latest state.
func (f *Fence) Expired(lease int64) bool {
	switch lease {
	case 0:
		return true
	case infiniteLease:
		return f.lease.Load() != infiniteLease
	}
	// Load lastReading, then the clock, then the lease. In this order a backward clock jump is always detected: either
	// here, or by another goroutine, which revokes the lease before it updates lastReading.
	seen := f.lastReading.Load()
	now := f.clock()
	if now < seen {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.now()
		return true
	}
	return now >= lease || lease > f.lease.Load()
}

// Remaining returns the remaining lease time for display: 0 without a lease, and the maximum duration in single-node
// mode.
func (f *Fence) Remaining() time.Duration {
	lease := f.lease.Load()
	if lease == infiniteLease {
		return math.MaxInt64
	}
	return time.Duration(max(0, lease-f.clock()))
}

// Age returns how long ago this node requested its lease. It is 0 without a lease, and in single-node mode.
func (f *Fence) Age() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.solo || f.granted == 0 {
		return 0
	}
	return time.Duration(f.clock() - f.requestedAt)
}

// now reads the clock. A backward jump makes earlier readings meaningless. In that case, the method ends this node's
// lease and assumes that every peer's lease was just renewed. f.mu must be held.
func (f *Fence) now() int64 {
	now := f.clock()
	if now < f.lastReading.Load() {
		f.steppedBack++
		f.restart()
		return f.lastReading.Load()
	}
	f.lastReading.Store(now)
	return now
}

// restart discards this node's granted leases and pending renewal requests, and assumes that every peer's lease was
// just renewed. f.mu must be held.
func (f *Fence) restart() {
	f.dropGrants()

	now := f.clock()
	f.lastReading.Store(now)

	f.assumed.until = now + f.peerLeaseBound
	for node, known := range f.peers {
		f.peers[node] = peerLease{index: max(known.index, f.assumed.index), until: f.assumed.until}
	}
}

// dropGrants discards this node's granted leases and pending renewal requests. It does not turn off single-node mode.
// f.mu must be held.
func (f *Fence) dropGrants() {
	f.granted, f.outstanding, f.pending = 0, nil, nil
	f.publish()
}

// publish updates f.lease. f.mu must be held.
func (f *Fence) publish() {
	switch {
	case f.released:
		f.lease.Store(0)
	case f.solo:
		f.lease.Store(infiniteLease)
	default:
		f.lease.Store(f.granted)
	}
}
