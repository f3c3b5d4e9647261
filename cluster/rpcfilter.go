package cluster

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/rollback"
)

// rpcFilter intercepts the Raft RPCs that a node must not process while it may have been rolled back; see package
// rollback.
type rpcFilter struct {
	guard        *rollback.Guard
	lastPosition func() rollback.Position // end of this node's log
	// compactedAt is Node.compactedAt.
	compactedAt func(index uint64) (rollback.Position, bool)
	// abstaining is set while this node casts no vote in a leadership transfer; see slowLeaderLoop.
	abstaining atomic.Bool

	accepted chan raft.RPC
	done     chan struct{}
	once     sync.Once
}

var errRollbackCheckPending = errors.New("this node has not completed its startup rollback check")

// withRPCFilter returns t with the rollback guard applied to incoming RPCs.
func (t raftTransport) withRPCFilter(n *Node) raftTransport {
	t.rpcFilter = &rpcFilter{
		guard: &n.guard, lastPosition: n.lastPosition, compactedAt: n.compactedAt, accepted: make(chan raft.RPC), done: make(chan struct{}),
	}
	go t.run(t.baseTransport.Consumer())
	return t
}

func (s *rpcFilter) run(from <-chan raft.RPC) {
	for {
		select {
		case rpc := <-from:
			if result, err := s.intercept(rpc.Command); result != nil || err != nil {
				if rpc.Reader != nil {
					_, _ = io.Copy(io.Discard, rpc.Reader) // drain the stream for the next message
				}
				rpc.Respond(result, err)
				continue
			}
			if q, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && (q.PrevLogEntry > 0 || len(q.Entries) > 0) {
				if snapshot, ok := s.compactedAt(q.PrevLogEntry); ok {
					rpc.Command = skipCompacted(q, snapshot)
				}
			}
			select {
			case s.accepted <- rpc:
			case <-s.done:
				return
			}
		case <-s.done:
			return
		}
	}
}

// intercept returns a response for an RPC that Raft must not see, or nil to let it through. A response with a newer
// term makes the sender adopt that term.
func (s *rpcFilter) intercept(command any) (result any, err error) {
	if s.guard.Waiting() {
		return nil, errRollbackCheckPending
	}
	switch q := command.(type) {
	case *raft.AppendEntriesRequest:
		if newest := s.guard.RequiredTerm(q.Term); newest > 0 {
			return &raft.AppendEntriesResponse{RPCHeader: q.RPCHeader, Term: newest}, nil
		}
	case *raft.InstallSnapshotRequest:
		if newest := s.guard.RequiredTerm(q.Term); newest > 0 {
			return &raft.InstallSnapshotResponse{RPCHeader: q.RPCHeader, Term: newest}, nil
		}
	case *raft.RequestVoteRequest:
		if q.LeadershipTransfer && s.abstaining.Load() {
			return &raft.RequestVoteResponse{RPCHeader: q.RPCHeader}, nil
		}
		if ok, newest := s.guard.MayElect(q.Term, rollback.Position{Term: q.LastLogTerm, Index: q.LastLogIndex}, s.lastPosition()); !ok {
			return &raft.RequestVoteResponse{RPCHeader: q.RPCHeader, Term: newest}, nil
		}
	case *raft.RequestPreVoteRequest:
		if ok, newest := s.guard.MayElect(q.Term, rollback.Position{Term: q.LastLogTerm, Index: q.LastLogIndex}, s.lastPosition()); !ok {
			return &raft.RequestPreVoteResponse{RPCHeader: q.RPCHeader, Term: newest}, nil
		}
	case *raft.TimeoutNowRequest:
		if s.guard.Reason(s.lastPosition()) != "" {
			return nil, errRollbackCheckPending
		}
	}
	return nil, nil
}

// mayCampaign reports whether this node may request votes in term with its current log.
func (s *rpcFilter) mayCampaign(term, lastTerm, lastIndex uint64) (ok bool, newest uint64) {
	if s == nil {
		return true, 0
	}
	own := rollback.Position{Term: lastTerm, Index: lastIndex}
	return s.guard.MayElect(term, own, own)
}
