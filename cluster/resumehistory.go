package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/storage"
	"cryptoserve/engine/record/command"
)

// A resume that accepts data loss must start a new history before any other write. It has no leader to propose that to,
// so it stores the history's ID on a quorum, and every leader asks a quorum for such IDs before its first write. See
// DESIGN.md, "Shutdown and resume".

// forkMessage is the request and the response of methodFork. A request with an ID stores it on the peer. The response
// has the ID that the peer stores, or 0.
type forkMessage struct {
	History uint64 `cbor:"1,keyasint,omitempty"`
}

// pendingForks holds the IDs of the histories that Resume has requested.
type pendingForks struct {
	mu     sync.Mutex // protects own and its file
	own    uint64     // the ID that this node stores, or 0
	quorum atomic.Pointer[quorumForks]
}

// quorumForks lists the IDs that a quorum reported to this node as the leader of a term.
type quorumForks struct {
	term uint64
	ids  []uint64
}

func (n *Node) serveFork(c forkMessage) (forkMessage, error) {
	n.forks.mu.Lock()
	defer n.forks.mu.Unlock()
	if c.History != 0 {
		if err := storage.MarkFork(n.cfg.Dir, c.History); err != nil {
			return forkMessage{}, err
		}
		n.forks.own = c.History
	}
	return forkMessage{n.forks.own}, nil
}

// callFork sends methodFork to a voter, which may be this node.
func (n *Node) callFork(ctx context.Context, id string, c forkMessage) (r forkMessage, err error) {
	if id == n.cfg.NodeID {
		return n.serveFork(c)
	}
	err = n.call(ctx, id, methodFork, c, &r)
	return r, err
}

// clearStartedFork deletes this node's ID once the node has applied the start of that history.
func (n *Node) clearStartedFork() error {
	n.forks.mu.Lock()
	defer n.forks.mu.Unlock()
	if n.forks.own == 0 || !n.View().HasHistory(n.forks.own) {
		return nil
	}
	n.forks.own = 0
	return storage.ClearFork(n.cfg.Dir)
}

// collectForks returns the IDs that the first quorum of voters to respond stores.
func (n *Node) collectForks(ctx context.Context) (ids []uint64, err error) {
	type response struct {
		forkMessage
		err error
	}
	voters := voterIDs(n.servers())
	responses := make(chan response, len(voters))
	for _, id := range voters {
		go func() {
			callCtx, cancel := context.WithTimeout(n.ctx, rpcTimeout)
			defer cancel()
			r, failed := n.callFork(callCtx, id, forkMessage{})
			responses <- response{r, failed}
		}()
	}
	missing := len(voters)/2 + 1
	for range voters {
		select {
		case r := <-responses:
			if r.err != nil {
				err = errors.Join(err, r.err)
				continue
			}
			if r.History != 0 && !slices.Contains(ids, r.History) {
				ids = append(ids, r.History)
			}
			if missing--; missing == 0 {
				return ids, nil
			}
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	return nil, errors.Join(errors.New("the new leader cannot reach a quorum"), err)
}

// startPendingHistories commits the start of every history that Resume has requested, and any renewal that is due. The
// leader must call it before it appends a write. Concurrent calls may commit the same command, which takes effect once.
// Before protocol version 5, the requests stay pending.
func (n *Node) startPendingHistories(ctx context.Context) error {
	term, pending := n.raft.CurrentTerm(), n.forks.quorum.Load()
	if pending == nil || pending.term != term {
		if !n.isLeader() { // a response from before the election may miss a resume
			return raft.ErrNotLeader
		}
		ids, err := n.collectForks(ctx)
		if err == nil && len(ids) > 0 {
			_, err = n.appendBarrier(ctx, false) // the view must show the protocol version
		}
		if err != nil {
			return err
		}
		pending = &quorumForks{term, ids}
		n.forks.quorum.Store(pending)
	}
	for _, id := range pending.ids {
		if v := n.View(); !v.Cluster().Since5() || v.HasHistory(id) {
			continue
		}
		if err := n.commitHistory(ctx, command.StartHistory{History: id, At: time.Now().UnixMilli()}); err != nil {
			return err
		}
	}
	return n.renewHistory(ctx)
}

// commitHistory commits a command that starts or renews a history. This node must be the leader.
func (n *Node) commitHistory(ctx context.Context, c command.Command) error {
	data, err := n.fsm.keys.SealCommand(mustEncode(c))
	if err != nil {
		return err
	}

	_, outcome, err := n.raftApply(ctx, data)
	if err == nil {
		err = outcome.Err(opPropose)
	}
	if err != nil {
		return fmt.Errorf("start a new history: %w", err)
	}

	n.announceCommit()
	return nil
}

// reconcileForks starts a requested history without waiting for a write, so that clients see its version numbers.
func (n *Node) reconcileForks() error {
	if n.stoppedErr() == nil && n.isLeader() {
		ctx, cancel := context.WithTimeout(n.ctx, rpcTimeout)
		defer cancel()
		_ = n.startPendingHistories(ctx) // on failure, the next call or write tries again
	}
	return n.clearStartedFork()
}
