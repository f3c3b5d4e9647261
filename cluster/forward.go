package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
)

const (
	// proposeTimeout bounds a proposal whose context has no deadline: several failovers.
	proposeTimeout = 5 * time.Second
	// forwardTimeout is how long one leader is waited for before the leader is asked for again.
	forwardTimeout = 2 * time.Second
	// pollInterval is how long a node that waits for a leader sleeps before it checks again.
	pollInterval = 10 * time.Millisecond
)

var (
	errNoLeader  = errors.New("there is no leader")
	errNewLeader = errors.New("another node leads now")
)

// submitError describes one failed attempt to commit an entry.
type submitError struct {
	err         error
	mayBeLogged bool // the entry may be part of the log, or become it
	permanent   bool // the next try would fail in the same way
}

func (a *submitError) Error() string { return a.err.Error() }

func (a *submitError) Unwrap() error { return a.err }

// replicate commits an encoded command of a cluster of several nodes, wherever the leader is. It takes effect once however many
// tries that takes. With fenced it returns when no node acts on the state before it any more.
func (n *Node) replicate(ctx context.Context, encoded []byte, fenced bool) (command.Outcome, error) {
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()
	once := command.Once{Command: encoded, After: n.View().Applied()}
	_, _ = rand.Read(once.ID[:]) // never returns an error: crypto/rand documents that it ends the program instead
	wrapped, err := command.Encode(once)
	if err != nil {
		return command.Outcome{}, unavailable(err)
	}
	data, err := n.fsm.keys.SealCommand(wrapped)
	if err != nil {
		return command.Outcome{}, unavailable(err)
	}
	index, outcome, err := n.submitWithRetry(ctx, data, fenced)
	if err != nil {
		return command.Outcome{}, err
	}
	if err := n.fence.WaitApplied(ctx, index); err != nil {
		return command.Outcome{}, fault.Wrap(fault.LedgerUnavailable, opPropose,
			"the change was made, but this node has not seen it yet", err)
	}
	if !fenced || outcome.Refused != 0 {
		return outcome, nil
	}
	return n.awaitFence(ctx, index, outcome)
}

// awaitFence returns when no node acts any more on the state before the entry at index.
func (n *Node) awaitFence(ctx context.Context, index uint64, outcome command.Outcome) (command.Outcome, error) {
	waited, err := n.fence.Wait(ctx, index, n.peerIDs(), n.awaitPeerApplied)
	if err != nil {
		return command.Outcome{}, fault.Wrap(fault.LedgerUnavailable, opPropose, fmt.Sprintf("the change was made, but it is not known "+
			"that every node has seen it: one that is cut off may act on the old state for %v more; repeating the change is safe, and "+
			"answers when that is over", fenceLease), err)
	}
	outcome.Fenced = max(waited, 1)
	return outcome, nil
}

// withDefaultTimeout gives a context without a deadline one.
func withDefaultTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, proposeTimeout)
}

// submitWithRetry tries to commit an entry until that succeeds, the next try would fail too, or ctx ends.
func (n *Node) submitWithRetry(ctx context.Context, data []byte, fenced bool) (uint64, command.Outcome, error) {
	maybeLogged := false
	for pause := pollInterval; ; pause = min(2*pause, 100*time.Millisecond) {
		index, outcome, failed := n.submit(ctx, data, fenced)
		if failed == nil {
			return index, outcome, nil
		}
		maybeLogged = maybeLogged || failed.mayBeLogged
		if failed.permanent || !n.sleep(ctx, pause) {
			if maybeLogged {
				return 0, command.Outcome{}, unavailable(failed)
			}
			return 0, command.Outcome{}, fault.Wrap(fault.NotLeader, opPropose, "no leader took the change, and nothing was changed", failed)
		}
	}
}

// sleep returns false when ctx or the node has ended.
func (n *Node) sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return n.fsm.failure() == nil
	case <-ctx.Done():
		return false
	case <-n.ctx.Done():
		return false
	}
}

// submit tries to commit an entry once.
func (n *Node) submit(ctx context.Context, data []byte, fenced bool) (uint64, command.Outcome, *submitError) {
	if err := n.stoppedErr(); err != nil {
		return 0, command.Outcome{}, &submitError{err: err, permanent: true}
	}
	leader := n.leader()
	switch leader {
	case "":
		return 0, command.Outcome{}, &submitError{err: errNoLeader}
	case n.cfg.NodeID:
		index, outcome, err := n.raftApply(ctx, data)
		if err != nil {
			return 0, command.Outcome{}, &submitError{err: err, mayBeLogged: mayBeLogged(err)}
		}
		if fenced {
			n.announceCommit()
		}
		return index, outcome, nil
	}
	ctx, cancel := n.leaderContext(ctx, leader)
	defer cancel()
	var r leaderResponse
	if err := n.call(ctx, leader, methodPropose, proposeRequest{data}, &r); err != nil {
		return 0, command.Outcome{}, &submitError{err: err, mayBeLogged: !isUnreachable(err)}
	}
	switch {
	case r.Code == resultOK && r.Outcome != nil:
		return r.Index, r.Outcome.Outcome, nil
	case r.Code == resultNotLeader, r.Code == resultRejected:
		return 0, command.Outcome{}, &submitError{err: errors.New(r.Detail), permanent: r.Code == resultRejected}
	default:
		return 0, command.Outcome{}, &submitError{err: errors.New(r.Detail), mayBeLogged: true}
	}
}

// leader returns the node that leads as far as this one knows, "" when there is none.
func (n *Node) leader() string {
	_, id := n.raft.LeaderWithID()
	return string(id)
}

// leaderContext returns a context that also ends when another node leads, or when the leader took too long.
func (n *Node) leaderContext(ctx context.Context, leader string) (context.Context, context.CancelFunc) {
	ctx, stop := context.WithCancelCause(ctx)
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	ticker := time.NewTicker(pollInterval)
	go func() {
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				if n.leader() != leader {
					stop(errNewLeader)
				}
			case <-ctx.Done():
				return
			}
		}
	}()
	return ctx, func() { cancel(); stop(nil) }
}

// mayBeLogged reports whether an entry that Raft answered with this error may be part of the log, or become it.
func mayBeLogged(err error) bool {
	return !errors.Is(err, raft.ErrNotLeader) && !errors.Is(err, raft.ErrLeadershipTransferInProgress) &&
		!errors.Is(err, raft.ErrEnqueueTimeout)
}

// mayForward reports whether a member may ask the leader for a command: not for one that begins or resets a cluster, which no
// running cluster needs, and not for one in which another member speaks of itself.
func mayForward(from string, once command.Once) bool {
	inside, ok := state.Innermost(once)
	if !ok {
		return false
	}
	switch c := inside.(type) {
	case command.CreateCluster, command.AddMember, command.ResetMembers, command.Tick:
		return false
	case command.UpdateMember:
		return c.ID == from
	case command.BeginMasterKey:
		return c.Maker == from
	case command.AskMasterKey:
		return c.Node == from
	case command.HoldMasterKey:
		return c.Node == from
	case command.LoseMasterKey:
		return c.Node == from
	case command.CoverDisk:
		return c.Node == from
	case command.RecordCheckpoint:
		return c.Log.Node == from
	case command.DropMasterKey:
		return c.Node == from
	default:
		return true
	}
}

// servePropose commits an entry for another member, if it is what a member of this cluster seals and this version may write. One
// that was committed before is answered from the state.
func (n *Node) servePropose(ctx context.Context, from string, c proposeRequest) leaderResponse {
	encoded, err := n.fsm.keys.OpenCommand(c.Data)
	if err != nil {
		return leaderResponse{Code: resultRejected, Detail: "the entry does not open"}
	}
	decoded, err := command.Decode(encoded)
	if err != nil {
		return leaderResponse{Code: resultRejected, Detail: "the entry holds no command that this node knows"}
	}
	once, ok := decoded.(command.Once)
	if !ok {
		return leaderResponse{Code: resultRejected, Detail: "the entry is not one that takes effect once"}
	}
	if !mayForward(from, once) {
		return leaderResponse{Code: resultRejected, Detail: "a member does not ask for this on behalf of others"}
	}
	if !n.isLeader() {
		return leaderResponse{Code: resultNotLeader, Detail: "the node that was asked does not lead"}
	}
	if err := n.checkCommandVersion(once); err != nil {
		return leaderResponse{Code: resultRejected, Detail: err.Error()}
	}
	if before := n.View().StoredOutcome(once.ID); before != nil {
		return leaderResponse{Code: resultOK, Index: before.Index, Outcome: before}
	}
	index, outcome, err := n.raftApply(ctx, c.Data)
	switch {
	case err == nil:
		n.announceCommit()
		return leaderResponse{Code: resultOK, Index: index, Outcome: &state.StoredOutcome{ID: once.ID, Index: index, Outcome: outcome}}
	case mayBeLogged(err):
		return leaderResponse{Code: resultIndeterminate, Detail: "it is not known whether the entry was committed: " + err.Error()}
	default:
		return leaderResponse{Code: resultNotLeader, Detail: err.Error()}
	}
}

// checkCommandVersion refuses a command that the cluster's version does not allow.
func (n *Node) checkCommandVersion(c command.Command) error {
	cluster := n.View().Cluster()
	allowed := cluster.ProtocolVersion()
	if cluster == nil || allowed >= command.LatestVersion() {
		return nil
	}
	needs, err := command.RequiredVersion(c)
	if err != nil {
		return fault.Wrap(fault.Malformed, opPropose, "", err)
	}
	if needs <= allowed {
		return nil
	}
	return fault.New(fault.Conflict, opPropose, fmt.Sprintf("the change needs version %d of the cluster, which is finalised at version %d: "+
		"upgrade every node, then finalise version %d", needs, allowed, needs))
}

// peerIDs returns every other node that is or ever was a member.
func (n *Node) peerIDs() []string {
	var ids []string
	for _, m := range n.View().Members() {
		if m.ID != n.cfg.NodeID {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// awaitPeerApplied returns nil when a node has published everything up to an index.
func (n *Node) awaitPeerApplied(ctx context.Context, node string, index uint64) error {
	return n.call(ctx, node, methodApplied, indexRequest{index}, nil)
}

func (n *Node) serveApplied(ctx context.Context, c indexRequest) error {
	ctx, cancel := context.WithTimeout(ctx, 2*fenceLease)
	defer cancel()
	return n.fence.WaitApplied(ctx, c.Index)
}
