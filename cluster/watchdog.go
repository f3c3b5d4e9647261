package cluster

import (
	"container/list"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/fence"
)

const (
	// hungCommitTimeout is how long an entry may stay uncommitted, although no local write is pending, before the leader
	// steps aside. The cause is usually slow followers, on which another leader would depend too.
	hungCommitTimeout = time.Minute

	// stuckTransferTicks is the number of tick intervals with rejected entries after which a transfer is stuck. Unlike
	// elapsed time, this count does not grow while the process is paused.
	stuckTransferTicks = 10
)

// watchdog detects a leader that cannot commit entries. Raft itself misses two such cases. A leader that hangs keeps
// sending heartbeats and stays leader (hashicorp/raft#503). A leader whose leadership transfer never completes rejects
// every entry until it is restarted (hashicorp/raft#696).
type watchdog struct {
	onStuckTransfer func()

	mu        sync.Mutex
	pending   list.List // of time.Time: when each uncommitted entry was submitted, oldest first
	transfers int       // steps of leadership transfers that are in progress
	// rejections counts the tick intervals in which Raft rejected entries for a transfer although none was in progress.
	rejections  int
	lastCounted time.Time

	released atomic.Pointer[chan struct{}] // closed when the latest holdEntries ends
}

// holdEntries makes watch block until release is called. Calls must not overlap.
func (w *watchdog) holdEntries() (release func()) {
	released := make(chan struct{})
	w.released.Store(&released)
	return func() { close(released) }
}

// watch starts timing the commit of one log entry, once entries are no longer held. The caller must call the returned
// function with the result of the commit.
func (w *watchdog) watch() (stop func(err error)) {
	if released := w.released.Load(); released != nil {
		<-*released
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	entry := w.pending.PushBack(time.Now())
	return func(err error) {
		if stuck := w.finish(entry, err); stuck {
			w.onStuckTransfer()
		}
	}
}

// finish records the result of a commit, and reports whether a leadership transfer is stuck.
func (w *watchdog) finish(entry *list.Element, err error) (stuck bool) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.pending.Remove(entry)

	unexplained := errors.Is(err, raft.ErrLeadershipTransferInProgress) && w.transfers == 0
	if !unexplained {
		w.rejections = 0
		return false
	}

	if time.Since(w.lastCounted) >= fence.TickInterval {
		w.lastCounted = time.Now()
		w.rejections++
	}
	return w.rejections >= stuckTransferTicks
}

// transferring marks a step of a leadership transfer, which a slow disk or network may delay for any time. The caller
// must call done when the step has ended.
func (w *watchdog) transferring() (done func()) {
	w.addTransfers(1)
	return func() { w.addTransfers(-1) }
}

func (w *watchdog) addTransfers(delta int) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.transfers += delta
}

// oldestPending returns how long the oldest uncommitted entry has waited, or 0.
func (w *watchdog) oldestPending() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()

	oldest := w.pending.Front()
	if oldest == nil {
		return 0
	}
	return time.Since(oldest.Value.(time.Time))
}

// diskStalled reports whether a write to the Raft directory is overdue.
func (n *Node) diskStalled() bool { return n.storage.Latency().Pending >= n.cfg.timing().stall }

// stalled reports whether this node must step aside. It cannot transfer leadership, because Raft's main goroutine may be
// in the write. Its transport falls silent instead, so that the other voters elect a leader. When the stall ends, the
// node learns of that leader and follows it.
func (n *Node) stalled() bool {
	return n.diskStalled() || n.watchdog.oldestPending() >= hungCommitTimeout
}

// failOnStuckTransfer stops the leader, so that another voter can take over.
func (n *Node) failOnStuckTransfer() {
	if n.isLeader() && countVoters(n.servers()) > 1 {
		n.fail(errors.New("this node was the leader but could not commit an entry, because a leadership transfer did " +
			"not complete; restart the node"))
	}
}
