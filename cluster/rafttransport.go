package cluster

import (
	"errors"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// baseTransport is a Raft transport with pre-vote support, which Raft detects by type assertion.
type baseTransport interface {
	raft.Transport
	raft.WithPreVote
}

// raftTransport wraps a transport to disable two unsafe code paths in hashicorp/raft 1.7.3.
//
// The heartbeat fast path runs concurrently with Raft's main goroutine and can raise the term while it works. A deposed
// leader may then store an entry under the new leader's term, and state machines diverge (hashicorp/raft#695). Without
// a handler, heartbeats are queued with all other messages.
//
// Pipelined replication can stall permanently after a follower rejects one request (hashicorp/raft#611, #612). Without
// it, each follower has one request in flight, as with MaxRPCsInFlight 1.
//
// The wrapper also mutes a failed node. Raft would keep sending heartbeats while its disk hangs, which prevents an
// election.
type raftTransport struct {
	baseTransport
	node  string // this node's ID, also its Raft address
	muted *atomic.Bool
	*rpcFilter
	// extend, if not nil, may add entries to a request before it is sent.
	extend func(raft.ServerID, *raft.AppendEntriesRequest)
	// mayShareSnapshot, if not nil, returns an error if no snapshot may be sent.
	mayShareSnapshot func() error
}

var errMuted = errors.New("this node has stopped")

func newRaftTransport(base baseTransport, node string) raftTransport {
	return raftTransport{baseTransport: base, node: node, muted: new(atomic.Bool)}
}

// mute stops outgoing AppendEntries requests, vote requests and snapshots.
func (t raftTransport) mute() { t.muted.Store(true) }

// LocalAddr returns this node's ID.
func (t raftTransport) LocalAddr() raft.ServerAddress { return raft.ServerAddress(t.node) }

// AppendEntries sends entries or a heartbeat.
func (t raftTransport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse,
) error {
	if t.muted.Load() {
		return errMuted
	}
	if t.extend != nil {
		t.extend(id, q)
	}
	trimBatch(q)
	return t.baseTransport.AppendEntries(id, to, q, a)
}

// InstallSnapshot sends a snapshot, unless this node has failed or its state is in dispute.
func (t raftTransport) InstallSnapshot(
	id raft.ServerID, to raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, data io.Reader,
) error {
	if t.muted.Load() {
		return errMuted
	}
	if t.mayShareSnapshot != nil {
		if err := t.mayShareSnapshot(); err != nil {
			return err
		}
	}
	return t.baseTransport.InstallSnapshot(id, to, q, a, data)
}

// RequestVote requests a vote, unless this node has failed or its startup rollback check forbids it to campaign.
func (t raftTransport) RequestVote(id raft.ServerID, to raft.ServerAddress, q *raft.RequestVoteRequest, a *raft.RequestVoteResponse) error {
	if t.muted.Load() {
		return errMuted
	}
	if ok, newest := t.mayCampaign(q.Term, q.LastLogTerm, q.LastLogIndex); !ok {
		a.Term = newest
		return nil
	}
	return t.baseTransport.RequestVote(id, to, q, a)
}

// RequestPreVote is like RequestVote for a pre-vote.
func (t raftTransport) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse,
) error {
	if t.muted.Load() {
		return errMuted
	}
	if ok, newest := t.mayCampaign(q.Term, q.LastLogTerm, q.LastLogIndex); !ok {
		a.Term = newest
		return nil
	}
	return t.baseTransport.RequestPreVote(id, to, q, a)
}

// SetHeartbeatHandler does nothing, which disables the heartbeat fast path.
func (raftTransport) SetHeartbeatHandler(func(raft.RPC)) {}

// AppendEntriesPipeline reports that pipelining is unsupported, so Raft sends requests sequentially.
func (raftTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// Consumer returns the incoming RPCs that rpcFilter lets through to Raft.
func (t raftTransport) Consumer() <-chan raft.RPC {
	if t.rpcFilter == nil {
		return t.baseTransport.Consumer()
	}
	return t.accepted
}

// Close closes the underlying transport, if it supports that.
func (t raftTransport) Close() error {
	if t.rpcFilter != nil {
		t.once.Do(func() { close(t.done) })
	}
	c, ok := t.baseTransport.(io.Closer)
	if !ok {
		return errors.ErrUnsupported
	}
	return c.Close()
}
