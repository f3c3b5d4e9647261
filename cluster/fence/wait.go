package fence

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	// retryDelay is the delay before retrying a peer that could not be reached.
	retryDelay = 25 * time.Millisecond
	// maxSleep is the longest sleep between clock readings. Timers stop while the host is suspended but the lease clock
	// does not, so a long sleep could overshoot a deadline.
	maxSleep = 100 * time.Millisecond
)

// WaitPeerFunc blocks until node reports that all entries up to index are applied and visible to its readers; see
// WaitApplied. It must return promptly when ctx is canceled.
type WaitPeerFunc func(ctx context.Context, node string, index uint64) error

// WaitApplied blocks until all entries up to index are applied on this node and visible to readers. It is the server
// side of WaitPeerFunc.
func (f *Fence) WaitApplied(ctx context.Context, index uint64) error {
	for {
		f.mu.Lock()
		applied, moved := f.applied, f.appliedChanged
		f.mu.Unlock()
		if applied >= index {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return fmt.Errorf("fence: this node has applied entry %d and is still waiting for entry %d; check "+
				"that the cluster has a leader: %w", applied, index, ctx.Err())
		}
	}
}

// Wait blocks until no node serves from a state older than index, which is the log index of a revocation. It first
// waits for this node to apply that entry. It then waits until each peer has either confirmed the entry or lost its
// lease.
//
// The "others" argument must list all current and former members. Any other node whose lease was recently renewed is
// included automatically. Wait returns the time that it took. An error means that ctx was canceled: the entry is
// committed, but a node may honor the old permission until its lease expires.
func (f *Fence) Wait(ctx context.Context, index uint64, others []string, ask WaitPeerFunc) (time.Duration, error) {
	begin := f.clock()
	if err := f.WaitApplied(ctx, index); err != nil {
		return f.since(begin), err
	}

	err := f.waitPeers(ctx, index, f.peerDeadlines(others), ask)
	return f.since(begin), err
}

func (f *Fence) since(begin int64) time.Duration { return time.Duration(max(0, f.clock()-begin)) }

// waitPeers blocks until each peer in left has confirmed index or passed its deadline.
func (f *Fence) waitPeers(ctx context.Context, index uint64, left map[string]peerDeadline, ask WaitPeerFunc) error {
	asking, stop := context.WithCancel(ctx)
	defer stop()
	answers := make(chan string, len(left)) // buffered so that late responses do not block
	for node := range left {
		go func() {
			for ask(asking, node, index) != nil {
				select {
				case <-time.After(retryDelay):
				case <-asking.Done():
					return
				}
			}
			answers <- node
		}()
	}
	look := time.NewTimer(0)
	defer look.Stop()
	for len(left) > 0 {
		select {
		case node := <-answers:
			delete(left, node)
		case <-look.C:
			look.Reset(f.dropExpired(left))
		case <-ctx.Done():
			return unconfirmedError(index, left, ctx.Err())
		}
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	f.confirmed = max(f.confirmed, index)
	return nil
}

// unconfirmedError returns the error for a wait that ended before the given nodes confirmed the entry.
func unconfirmedError(index uint64, left map[string]peerDeadline, cause error) error {
	nodes := slices.Sorted(maps.Keys(left))
	return fmt.Errorf("fence: entry %d is committed, but %s did not confirm the entry and may honor the revoked "+
		"permission for a few more seconds; retry to confirm: %w", index, strings.Join(nodes, ", "), cause)
}

// peerDeadline is the time by which a peer's lease has certainly expired. steppedBack is the number of backward clock
// jumps seen when the deadline was computed; a further jump invalidates the deadline.
type peerDeadline struct {
	until       int64
	steppedBack uint64
}

// peerDeadlines returns the latest possible lease expiry of each peer that may still hold a lease. Later renewals do
// not matter: a peer obtains one only after applying every entry that this node has applied so far.
func (f *Fence) peerDeadlines(others []string) map[string]peerDeadline {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.now()
	left := map[string]peerDeadline{}
	add := func(node string) {
		if until := f.leaseOf(node).until; until > now && node != f.node {
			left[node] = peerDeadline{until, f.steppedBack}
		}
	}
	for _, node := range others {
		add(node)
	}
	for node := range f.peers {
		add(node)
	}
	return left
}

// dropExpired removes the peers with expired or released leases from the given map and returns how long to sleep before
// checking again.
func (f *Fence) dropExpired(left map[string]peerDeadline) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.now()
	sleep := int64(maxSleep)
	for node, w := range left {
		if w.steppedBack != f.steppedBack {
			// The clock jumped backward, so wait a full lease period from the time the jump was detected.
			w = peerDeadline{f.assumed.until, f.steppedBack}
			left[node] = w
		}

		released := f.leaseOf(node).until <= now
		if w.until <= now || released {
			delete(left, node)
			continue
		}
		sleep = min(sleep, w.until-now)
	}
	return time.Duration(max(sleep, int64(time.Millisecond)))
}
