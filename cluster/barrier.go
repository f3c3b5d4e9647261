package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/sys/deadline"
)

// barrierGroup lets concurrent callers share one barrier. A barrier is a log index: a node that has applied it has also
// applied every earlier write. Each round obtains one barrier. A caller joins the next round, not the running one, so
// that its barrier follows everything committed before the call.
type barrierGroup struct {
	mu      sync.Mutex
	next    *barrierRound
	running bool
}

type barrierRound struct {
	done  chan struct{}
	index uint64
	err   error
}

// join waits for a round that starts after the call. A running round continues even if ctx is canceled.
func (r *barrierGroup) join(ctx context.Context, do func() (uint64, error)) (uint64, error) {
	r.mu.Lock()
	if r.next == nil {
		r.next = &barrierRound{done: make(chan struct{})}
	}
	joined := r.next
	if !r.running {
		r.running = true
		go r.run(do)
	}
	r.mu.Unlock()
	select {
	case <-joined.done:
		return joined.index, joined.err
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
}

func (r *barrierGroup) run(do func() (uint64, error)) {
	for {
		r.mu.Lock()
		now := r.next
		r.next = nil
		r.running = now != nil
		r.mu.Unlock()
		if now == nil {
			return
		}
		now.index, now.err = do()
		close(now.done)
	}
}

// Barrier blocks until this node has applied everything committed before the call. If ctx has no deadline, the timeout
// is ten seconds.
func (n *Node) Barrier(ctx context.Context) error {
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()

	_, err := n.awaitBarrier(ctx, n.readIndex)
	return err
}

// awaitBarrier calls the "get" function to obtain the index of a barrier, retrying while there is no leader. It then
// waits until this node has applied that index.
func (n *Node) awaitBarrier(ctx context.Context, get func(context.Context) (uint64, error)) (uint64, error) {
	for pause := pollInterval; ; pause = min(2*pause, 100*time.Millisecond) {
		err := n.stoppedErr()
		if err != nil {
			return 0, unavailable(err)
		}
		var index uint64
		if index, err = get(ctx); err == nil {
			err = errors.Join(n.fence.WaitApplied(ctx, index), n.stoppedErr()) // a node that has stopped is not up to date
		}
		if err == nil {
			return index, nil
		}
		if !n.sleep(ctx, pause) {
			return 0, fault.Wrap(fault.LedgerUnavailable, "cluster.Barrier", "this node cannot confirm that it is "+
				"up to date; retry, or use another node", err)
		}
	}
}

// catchUp is like sharedBarrierIndex, but also waits for the index, which may take a whole snapshot. It renews the
// timeouts of ctx for as long as the cluster has a quorum.
func (n *Node) catchUp(ctx context.Context) (uint64, error) {
	index, err := n.sharedBarrierIndex(ctx)
	for err == nil {
		deadline.Renew(ctx)
		round, cancel := context.WithTimeout(ctx, proposeTimeout)
		err = n.fence.WaitApplied(round, index)
		cancel()
		if err == nil || ctx.Err() != nil || n.stoppedErr() != nil {
			break
		}
		_, err = n.sharedBarrierIndex(ctx)
	}
	return index, err
}

// sharedBarrierIndex is like barrierIndex, but concurrent callers share one barrier entry.
func (n *Node) sharedBarrierIndex(ctx context.Context) (uint64, error) {
	return n.barriers.join(ctx, func() (uint64, error) {
		ctx, cancel := context.WithTimeout(n.ctx, forwardTimeout)
		defer cancel()
		return n.barrierIndex(ctx, false)
	})
}

// barrierIndex asks the leader to append a barrier entry and returns the entry's index. If mark is set, every node
// retains its state at that index for a digest comparison.
func (n *Node) barrierIndex(ctx context.Context, mark bool) (uint64, error) {
	leader := n.leader()
	switch leader {
	case "":
		return 0, errNoLeader
	case n.cfg.NodeID:
		return n.appendBarrier(ctx, mark)
	}
	ctx, cancel := n.leaderContext(ctx, leader)
	defer cancel()
	var r leaderResponse
	if err := n.call(ctx, leader, methodBarrier, barrierRequest{mark}, &r); err != nil {
		return 0, err
	}
	if r.Code != resultOK {
		return 0, errors.New(r.Detail)
	}
	return r.Index, nil
}

// appendBarrier appends a barrier entry. This node must be the leader.
func (n *Node) appendBarrier(ctx context.Context, mark bool) (uint64, error) {
	encoded := encodedTick
	if mark {
		encoded = mustEncode(command.Tick{Mark: true})
	}
	data, err := n.fsm.keys.SealCommand(encoded)
	if err != nil {
		return 0, err
	}
	index, _, err := n.raftApply(ctx, data)
	return index, err
}

func (n *Node) serveBarrier(ctx context.Context, c barrierRequest) leaderResponse {
	if !n.isLeader() {
		return leaderResponse{Code: resultNotLeader, Detail: errNotLeader.Error()}
	}
	get := n.sharedBarrierIndex
	if c.Mark {
		get = func(ctx context.Context) (uint64, error) { return n.appendBarrier(ctx, true) }
	}
	index, err := get(ctx)
	if err != nil {
		return leaderResponse{Code: resultNotLeader, Detail: err.Error()}
	}
	n.announceCommit()
	return leaderResponse{Code: resultOK, Index: index}
}
