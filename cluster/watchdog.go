package cluster

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// watchdog notices a leader whose own entries do not commit. Raft does not: a leader whose disk hangs goes on sending
// heartbeats and keeps its leadership (hashicorp/raft#503), and one whose leadership transfer was left half done refuses
// every entry (hashicorp/raft#696).
type watchdog struct {
	timeout  time.Duration
	isLeader func() bool
	// localDiskSlow reports whether this node's own disk is the cause. When the others are, stopping helps nobody for a while: one that has started
	// answers only when it has applied its log, and the next leader would wait as long for this node.
	localDiskSlow func() bool
	// onTrip is called when the watchdog has tripped, and may be nil.
	onTrip func()
	stuck  atomic.Bool
	// transferStartedAt is since when Raft refuses every entry because a transfer is in progress, lastRejectedAt when it did last, in
	// nanoseconds since 1970. A transfer takes an election timeout at most.
	transferStartedAt, lastRejectedAt atomic.Int64
}

// followerTimeoutFactor is how many limits a leader waits for the others when its own disk is well.
const followerTimeoutFactor = 60

func newWatchdog(limit time.Duration, leads, slow func() bool, onTrip func()) *watchdog {
	return &watchdog{timeout: limit, isLeader: leads, localDiskSlow: slow, onTrip: onTrip}
}

func (w *watchdog) trip() {
	w.stuck.Store(true)
	if w.onTrip != nil {
		w.onTrip()
	}
}

// watch begins the wait for one entry. The function that it returns ends it, with the entry's result.
func (w *watchdog) watch() (stop func(err error)) {
	var ended atomic.Bool
	timer := time.AfterFunc(w.timeout, func() {
		if !w.isLeader() {
			return
		}
		// A process that was paused finds its timers over. What else was due has time to happen.
		time.AfterFunc(w.timeout/4, func() {
			if !w.isLeader() || ended.Load() {
				return
			}
			if w.localDiskSlow() {
				w.trip()
				return
			}
			w.stuck.Store(true)
			time.AfterFunc(followerTimeoutFactor*w.timeout, func() {
				if w.isLeader() && !ended.Load() {
					w.trip()
				}
			})
		})
	})
	return func(err error) {
		ended.Store(true)
		timer.Stop()
		switch {
		case err == nil:
			if w.stuck.Load() {
				w.stuck.Store(false)
			}
			if w.transferStartedAt.Load() != 0 {
				w.transferStartedAt.Store(0)
			}
		case errors.Is(err, raft.ErrLeadershipTransferInProgress):
			w.recordTransferRejection(time.Now().UnixNano())
		default:
			w.transferStartedAt.Store(0)
		}
	}
}

// recordTransferRejection notes that Raft refused an entry for a transfer at a time. Ticks come ten times a second: when the last refusal was
// long ago, it was for another transfer.
func (w *watchdog) recordTransferRejection(now int64) {
	last := w.lastRejectedAt.Swap(now)
	if now-last > int64(w.timeout) {
		w.transferStartedAt.Store(now)
		return
	}
	if w.transferStartedAt.CompareAndSwap(0, now) {
		return
	}
	if now-w.transferStartedAt.Load() > int64(w.timeout) && w.isLeader() {
		w.trip()
	}
}

// tripped reports whether an entry waited too long and none was committed since.
func (w *watchdog) tripped() bool { return w.stuck.Load() }
