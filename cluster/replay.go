package cluster

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// A node takes a snapshot once replaying its log would take minReplay, and replayPerSnapshot times as long as its last
	// snapshot took. The first bounds the startup time, and the second the share of snapshots in the cost of a write.
	minReplay         = 2 * time.Second
	replayPerSnapshot = 2
	replayInterval    = time.Second

	// Raft limits the log by its number of entries, so rejected writes of large secrets could fill the disk. A node
	// truncates its log once the entries above largeEntryBytes add up to maxLargeLogBytes.
	largeEntryBytes  = 128 << 10
	maxLargeLogBytes = 512 << 20
)

// replayCost estimates how long a start would spend on the log. Raft's own trigger counts entries, and only every few
// minutes.
type replayCost struct {
	applying     atomic.Int64 // nanoseconds since the latest snapshot began
	lastSnapshot atomic.Int64 // nanoseconds
	largeBytes   atomic.Int64 // since the latest truncation by replayLoop
}

func (r *replayCost) startApply(logs []*raft.Log) (done func()) {
	for _, l := range logs {
		if len(l.Data) > largeEntryBytes {
			r.largeBytes.Add(int64(len(l.Data)))
		}
	}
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
		truncates := n.fsm.replay.largeBytes.Load() >= maxLargeLogBytes
		if !truncates && !n.fsm.replay.due() {
			continue
		}
		release, err := n.lockSnapshots(n.ctx)
		if err != nil {
			return
		}
		if truncates {
			n.fsm.replay.largeBytes.Store(0)
			_ = n.snapshotAndTruncate(n.ctx, offloadTrailingLogs) // Raft logs a failure
		} else if n.fsm.replay.due() {
			n.fsm.replay.applying.Store(0)
			_ = n.snapshot(n.ctx) // Raft logs a failure
		}
		release()
	}
}
