package cluster

import (
	"sync/atomic"
	"time"
)

const (
	// A node takes a snapshot once replaying its log would take minReplay, and replayPerSnapshot times as long as its last
	// snapshot took. The first bounds the startup time, and the second the share of snapshots in the cost of a write.
	minReplay         = 2 * time.Second
	replayPerSnapshot = 2
	replayInterval    = time.Second
)

// replayCost estimates how long a start would spend on the log. Raft's own trigger counts entries, and only every few
// minutes.
type replayCost struct {
	applying     atomic.Int64 // nanoseconds since the latest snapshot began
	lastSnapshot atomic.Int64 // nanoseconds
}

func (r *replayCost) startApply() (done func()) {
	began := time.Now()
	return func() { r.applying.Add(int64(time.Since(began))) }
}

// startSnapshot resets the estimate even if the snapshot then fails, so that a full disk causes no series of attempts.
func (r *replayCost) startSnapshot() (done func()) {
	began := time.Now()
	r.applying.Store(0)
	return func() { r.lastSnapshot.Store(int64(time.Since(began))) }
}

func (r *replayCost) due() bool {
	return r.applying.Load() >= max(int64(minReplay), replayPerSnapshot*r.lastSnapshot.Load())
}

// replayLoop takes a snapshot whenever one is due.
func (n *Node) replayLoop() {
	for n.sleep(n.ctx, replayInterval) {
		if !n.fsm.replay.due() {
			continue
		}
		release, err := n.lockSnapshots(n.ctx)
		if err != nil {
			return
		}
		if n.fsm.replay.due() {
			n.fsm.replay.applying.Store(0)
			_ = n.snapshot(n.ctx) // Raft logs a failure
		}
		release()
	}
}
