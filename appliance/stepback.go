package appliance

import (
	"context"
	"sync/atomic"
	"time"

	"cryptoserve/engine/record/entity"
)

// A node without its HSM steps back while another voter is healthy: it fails readiness and releases its clients, but
// still serves what its cached keys allow.
//
// Two nodes never step back for each other. A node reports itself unfit before it asks its peers, and until it is ready
// again, so the node that asks second gets no healthy status from the first.
//
// A node also steps back while a healthy voter has a much faster disk. It is not unfit, because it can still take the
// clients of a node without an HSM. That faster voter, or a still faster one, is ready.

const steppedBackForDisk = "The node is not ready while its data disk is much slower than another node's, so that clients " +
	"use the other nodes."

const (
	hsmWatchInterval  = 50 * time.Millisecond  // how often the HSM's cached status is read
	peerWatchInterval = 200 * time.Millisecond // the pause between polls of the peers during an outage
)

// hsmSettleTime is how long the HSM must work before a node that has stepped back is ready again.
func hsmSettleTime() time.Duration { return timing(5*time.Second, 500*time.Millisecond) }

// timing returns short if shortTiming is set, and otherwise normal.
func timing(normal, short time.Duration) time.Duration {
	if shortTiming != "" {
		return short
	}
	return normal
}

// stepBack holds the result of its watch method. The zero value is a node with a working HSM.
type stepBack struct {
	unfit  atomic.Bool // the peers must not rely on this node
	active atomic.Bool // the node has stepped back; implies unfit
}

// watch updates s until ctx is canceled.
func (s *stepBack) watch(ctx context.Context, lacksHSM func() bool, hasHealthyPeer func(context.Context) bool) {
	var lastLacked time.Time
	for {
		lacks := lacksHSM()
		if lacks {
			lastLacked = time.Now()
		}
		settling := s.active.Load() && time.Since(lastLacked) < hsmSettleTime()

		pause := hsmWatchInterval
		if lacks || settling {
			s.unfit.Store(true)
			s.active.Store(hasHealthyPeer(ctx))
			pause = peerWatchInterval
		} else {
			s.active.Store(false)
			s.unfit.Store(false)
		}

		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

func (n *node) watchHSMOutages(ctx context.Context) {
	lacksHSM := func() bool { return n.hsm.Status().Down || n.hsm.Stalled() }
	healthy := func(peer entity.NodeStatus) bool { return peer.Healthy } // includes the peer's lease and unfitReason
	hasHealthyPeer := func(ctx context.Context) bool { return n.cluster.AnyOtherVoter(ctx, healthy) }

	n.stepBack.watch(ctx, lacksHSM, hasHealthyPeer)
}

func (n *node) watchSlowDisk(ctx context.Context) {
	for {
		n.slowDisk.Store(n.cluster.HasFasterPeer(ctx))

		select {
		case <-ctx.Done():
			return
		case <-time.After(peerWatchInterval):
		}
	}
}

func (n *node) steppedBack() bool { return n.stepBack.active.Load() || n.slowDisk.Load() }
