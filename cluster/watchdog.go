package cluster

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// watchdog detects a leader that cannot commit entries. Raft itself misses two such cases. A leader whose disk hangs
// keeps sending heartbeats and stays leader (hashicorp/raft#503). A leader whose leadership transfer never completes
// rejects every entry (hashicorp/raft#696).
type watchdog struct {
	timeout  time.Duration
	isLeader func() bool
	// localDiskSlow reports whether a stalled commit is caused by this node's disk. If it is not, the followers are
	// slow and the watchdog waits longer. Restarting this node would not help in that case: while it replays its log,
	// a new leader would depend on the same slow followers for a quorum.
	localDiskSlow func() bool
	// onTrip is called when the watchdog decides that the leader is stuck. It may be nil.
	onTrip func()
	stuck  atomic.Bool
	// transferStartedAt and lastRejectedAt are the first and latest times, in Unix nanoseconds, at which Raft rejected
	// an entry because of a leadership transfer. A transfer normally takes at most one election timeout.
	transferStartedAt, lastRejectedAt atomic.Int64
}

// followerTimeoutFactor multiplies the watchdog's timeout when the local disk is healthy and the leader is waiting for
// followers.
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

// watch starts timing the commit of one log entry. The caller must call the returned function with the result of the
// commit.
func (w *watchdog) watch() (stop func(err error)) {
	var ended atomic.Bool
	timer := time.AfterFunc(w.timeout, func() {
		if !w.isLeader() {
			return
		}
		// If the process was paused, this timer may fire before the commit has had a chance to run. Wait a little
		// longer.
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

// recordTransferRejection records that Raft rejected an entry because of a leadership transfer, and trips the watchdog
// if the transfer has outlasted the timeout. The leader submits lease renewals up to ten times per second, so a
// rejection after a long gap must belong to a new transfer.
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

// tripped reports whether a log entry has timed out and no entry has been committed since then.
func (w *watchdog) tripped() bool { return w.stuck.Load() }
