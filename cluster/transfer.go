package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/engine/fault"
)

const opTransfer = "cluster.TransferLeadership"

const (
	// unfitDelay is how long a leader must be unable to serve before it looks for a successor, and the pause between its
	// attempts. A master key rotation, for example, makes each node unfit for a moment.
	unfitDelay = 2 * time.Second
	// successorTimeout bounds the wait for a voter to accept entries.
	successorTimeout = electionTimeout
)

var errNoSuccessor = fault.New(fault.LedgerUnavailable, opTransfer, "leadership transfer failed because the successor "+
	"does not accept entries, or is much slower than the other voters; check its disk and network, and retry")

// TransferLeadership transfers leadership to the voter with the given ID. If the ID is empty, it prefers a voter that
// can serve.
func (n *Node) TransferLeadership(ctx context.Context, to string) error {
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()
	leader := n.leader()
	for ; leader == ""; leader = n.leader() {
		if !n.sleep(ctx, pollInterval) {
			return fault.Wrap(fault.LedgerUnavailable, opTransfer, "the cluster has no leader; retry after the election", errNoLeader)
		}
	}
	switch leader {
	case to:
		return nil
	case n.cfg.NodeID:
		return n.transferLeadership(ctx, to)
	}
	var r leaderResponse
	if err := n.call(ctx, leader, methodTransfer, transferRequest{to}, &r); err != nil {
		return fault.Wrap(fault.LedgerUnavailable, opTransfer, "the leader did not respond; retry", err)
	}
	switch r.Code {
	case resultOK:
		return nil
	case resultRejected:
		return fault.New(fault.Conflict, opTransfer, r.Detail)
	default:
		return fault.New(fault.LedgerUnavailable, opTransfer, r.Detail)
	}
}

func (n *Node) serveTransfer(ctx context.Context, c transferRequest) leaderResponse {
	err := n.transferLeadership(ctx, c.To)
	switch {
	case err == nil:
		return leaderResponse{Code: resultOK}
	case errors.Is(err, fault.Conflict):
		return leaderResponse{Code: resultRejected, Detail: detailOf(err)}
	default:
		return leaderResponse{Code: resultIndeterminate, Detail: "leadership transfer failed: " + err.Error()}
	}
}

// detailOf returns the caller-visible detail of a fault.Error, or "".
func detailOf(err error) string {
	if e, ok := errors.AsType[*fault.Error](err); ok {
		return e.Detail
	}
	return ""
}

// transferLeadership transfers leadership from this node, which must be the leader.
func (n *Node) transferLeadership(ctx context.Context, to string) error {
	servers := n.servers()
	switch {
	case to == n.cfg.NodeID:
		return nil
	case countVoters(servers) < 2:
		return fault.New(fault.Conflict, opTransfer, "leadership cannot be transferred because the cluster has no "+
			"other voter")
	case n.isStandby(to):
		return fault.New(fault.Conflict, opTransfer, "the target node is a standby; choose a voter")
	case to != "" && !n.isVoter(to):
		return fault.New(fault.Conflict, opTransfer, "the target node is not a voter; choose a member that has caught up")
	}

	if to == "" {
		to = n.chooseSuccessor(ctx).id
	}
	if to == "" || !n.awaitReplication(ctx, to) {
		return errNoSuccessor
	}

	if err := n.runTransfer(ctx, to); err != nil {
		return fault.Wrap(fault.LedgerUnavailable, opTransfer, "leadership transfer failed; retry", err)
	}
	return nil
}

// runTransfer asks Raft for a transfer. If ctx is canceled, the transfer continues.
func (n *Node) runTransfer(ctx context.Context, to string) error {
	result := make(chan error, 1)
	go func() {
		done := n.watchdog.transferring()
		defer done()

		err := n.futureError(n.raft.LeadershipTransferToServer(raft.ServerID(to), raft.ServerAddress(to)))
		if err != nil {
			n.trans.progress.transferFailed(to)
		}
		result <- err
	}()

	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// resign transfers leadership from a node that is about to lose its vote or to stop.
func (n *Node) resign(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, leadershipTransferTimeout)
	defer cancel()

	return n.transferLeadership(ctx, "")
}

// successor is a voter that could take over leadership. The zero value means that there is none.
type successor struct {
	id          string
	clockAgrees bool // otherwise it would transfer leadership back; see leaderClockLoop
	serves      bool
}

// chooseSuccessor returns the first other voter that proves able to serve, or else one that at least accepts entries.
func (n *Node) chooseSuccessor(ctx context.Context) successor {
	ctx, cancel := context.WithTimeout(ctx, successorTimeout)
	defer cancel()

	others := slices.DeleteFunc(voterIDs(n.servers()), func(id string) bool {
		return id == n.cfg.NodeID || n.isStandby(id)
	})

	results := make(chan successor, len(others))
	for _, id := range others {
		go func() { results <- n.examineSuccessor(ctx, id) }()
	}

	var fallback successor
	for range others {
		candidate := <-results
		if candidate.serves {
			return candidate
		}
		if fallback.id == "" || candidate.clockAgrees {
			fallback = candidate
		}
	}
	return fallback
}

func (n *Node) examineSuccessor(ctx context.Context, id string) successor {
	if !n.awaitReplication(ctx, id) {
		return successor{}
	}

	status := n.statusOf(ctx, id)
	skew := time.Duration(status.Skew) * time.Millisecond
	clockAgrees := status.Reachable && skew.Abs() <= maxLeaderSkew
	return successor{id: id, clockAgrees: clockAgrees, serves: status.Healthy && clockAgrees}
}

// awaitReplication reports whether a follower accepts this leader's next request, and is not slow. Raft rejects all writes
// during a transfer, so it must not start one that cannot succeed or that the successor would reverse.
func (n *Node) awaitReplication(ctx context.Context, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, successorTimeout)
	defer cancel()

	began := time.Now()
	for !n.trans.progress.eligible(id, began) || n.writeTimes().slow(id) {
		if !n.isLeader() || !n.sleep(ctx, pollInterval) {
			return false
		}
	}
	return true
}

func (n *Node) unfitReason() string {
	if n.cfg.Unfit == nil {
		return ""
	}
	return n.cfg.Unfit()
}

// unfitLeaderLoop transfers leadership from a node that cannot serve to one that can.
func (n *Node) unfitLeaderLoop() {
	unfitLeader := func() bool {
		return n.isLeader() && countVoters(n.servers()) > 1 && n.unfitReason() != ""
	}

	n.every(n.ctx, reconcileInterval, func(ctx context.Context) {
		if !unfitLeader() || !n.sleep(ctx, unfitDelay) {
			return
		}

		next := n.chooseSuccessor(ctx)
		if !next.serves || !unfitLeader() {
			return
		}

		n.cfg.raftLog().Warn("this node cannot serve; transferring leadership", "reason", n.unfitReason())
		n.tryTransfer(ctx, next.id, leadershipTransferTimeout)
	})
}

// tryTransfer transfers leadership and logs a failure.
func (n *Node) tryTransfer(ctx context.Context, to string, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	if err := n.transferLeadership(ctx, to); err != nil {
		n.cfg.raftLog().Warn("failed to transfer leadership", "error", err.Error())
	}
}
