package cluster

import (
	"errors"
	"io"
	"sync"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/rollback"
)

// screen keeps from Raft what a node must not answer that may have forgotten what it promised: package rollback decides.
type screen struct {
	guard *rollback.Guard
	end   func() rollback.Place // of this node's log
	// compactedAt is Node.compactedAt.
	compactedAt func(index uint64) (rollback.Place, bool)

	passed chan raft.RPC
	done   chan struct{}
	once   sync.Once
}

var errNotSure = errors.New("this node is not sure yet that its records are the newest that it had")

// screened puts the guard before what comes over a transport.
func (t raftTransport) screened(n *Node) raftTransport {
	t.screen = &screen{
		guard: &n.guard, end: n.end, compactedAt: n.compactedAt, passed: make(chan raft.RPC), done: make(chan struct{}),
	}
	go t.pass(t.baseTransport.Consumer())
	return t
}

func (s *screen) pass(from <-chan raft.RPC) {
	for {
		select {
		case rpc := <-from:
			if answer, err := s.refuse(rpc.Command); answer != nil || err != nil {
				if rpc.Reader != nil {
					_, _ = io.Copy(io.Discard, rpc.Reader) // the next message comes behind it
				}
				rpc.Respond(answer, err)
				continue
			}
			if q, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && (q.PrevLogEntry > 0 || len(q.Entries) > 0) {
				if snapshot, ok := s.compactedAt(q.PrevLogEntry); ok {
					rpc.Command = skipCompacted(q, snapshot)
				}
			}
			select {
			case s.passed <- rpc:
			case <-s.done:
				return
			}
		case <-s.done:
			return
		}
	}
}

// refuse returns the answer to what Raft must not see, nil when it may. An answer with a newer term makes the other node take that.
func (s *screen) refuse(command any) (answer any, err error) {
	if s.guard.Waits() {
		return nil, errNotSure
	}
	switch q := command.(type) {
	case *raft.AppendEntriesRequest:
		if newest := s.guard.Follows(q.Term); newest > 0 {
			return &raft.AppendEntriesResponse{RPCHeader: q.RPCHeader, Term: newest}, nil
		}
	case *raft.InstallSnapshotRequest:
		if newest := s.guard.Follows(q.Term); newest > 0 {
			return &raft.InstallSnapshotResponse{RPCHeader: q.RPCHeader, Term: newest}, nil
		}
	case *raft.RequestVoteRequest:
		if ok, newest := s.guard.Elects(q.Term, rollback.Place{Term: q.LastLogTerm, Index: q.LastLogIndex}, s.end()); !ok {
			return &raft.RequestVoteResponse{RPCHeader: q.RPCHeader, Term: newest}, nil
		}
	case *raft.RequestPreVoteRequest:
		if ok, newest := s.guard.Elects(q.Term, rollback.Place{Term: q.LastLogTerm, Index: q.LastLogIndex}, s.end()); !ok {
			return &raft.RequestPreVoteResponse{RPCHeader: q.RPCHeader, Term: newest}, nil
		}
	case *raft.TimeoutNowRequest:
		if s.guard.Reason(s.end()) != "" {
			return nil, errNotSure
		}
	}
	return nil, nil
}

// mayStand reports whether this node may ask for votes in a term, with its log as it is.
func (s *screen) mayStand(term, lastTerm, lastIndex uint64) (ok bool, newest uint64) {
	if s == nil {
		return true, 0
	}
	own := rollback.Place{Term: lastTerm, Index: lastIndex}
	return s.guard.Elects(term, own, own)
}
