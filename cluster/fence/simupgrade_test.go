package fence

import (
	"math"
	"time"
)

// simLongLease stands in for Lease, which would outlast a simulation.
const simLongLease = 2 * ShortLease

func (w *world) finalize() {
	if w.leader >= 0 {
		w.propose(w.leader, entry{kind: finalize})
	}
}

// tickLease returns the lease that a tick grants in state s.
func (n *simNode) tickLease(s state) time.Duration {
	early := n.w.rule.longEarly && n.i == 1
	if s.finalized || early {
		return simLongLease
	}
	return ShortLease
}

// restore tells the fence about a snapshot.
func (n *simNode) restore(snapshot state) {
	if !n.w.rule.shortSnapshot {
		n.f.SetDuration(n.tickLease(snapshot))
	}
	n.f.Restored(snapshot.index)
}

// release gives up the node's lease. Its announcements may arrive long after it has restarted.
func (n *simNode) release() {
	index := n.f.Release()

	covered := index
	if n.w.rule.releaseAll {
		covered = math.MaxUint64
	}

	for _, peer := range n.w.nodes {
		peer.do(n.w.between(0, 3*time.Second), func() {
			peer.until(index, func() { peer.f.PeerReleased(n.id, covered) })
		})
	}
}
