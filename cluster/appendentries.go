package cluster

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/rollback"
)

// maxBatchBytes limits an AppendEntries request with several entries. Raft limits only their number, and would repeat
// a request forever that a slow link cannot carry within transportTimeout.
const maxBatchBytes = 1 << 20

// resendInterval is the pause before the leader repeats a failed AppendEntries request.
const resendInterval = 200 * time.Millisecond

// awaitResend pauses, and reports whether this node should repeat a request that it sent as the leader of term.
func (n *Node) awaitResend(follower string, term uint64) bool {
	if !n.sleep(n.ctx, resendInterval) || !n.raftStarted.Load() {
		return false
	}

	_, active := n.Address(follower)
	return active && n.isLeader() && n.raft.CurrentTerm() == term
}

// trimBatch drops the entries beyond maxBatchBytes from a request. Raft continues after the last one that remains.
func trimBatch(q *raft.AppendEntriesRequest) {
	size := 0
	for i, l := range q.Entries {
		if size += len(l.Data); size > maxBatchBytes && i > 0 {
			q.Entries = q.Entries[:i]
			q.LeaderCommitIndex = min(q.LeaderCommitIndex, l.Index-1) // as in skipCompacted
			return
		}
	}
}

// skipCompacted removes from an AppendEntries request the entries that this node's snapshot already covers.
//
// A leader repeats a request whose response was lost. If the follower has compacted its log in between, Raft cannot
// read the entry that precedes the request. It rejects that request and every earlier one, so the follower never
// catches up.
//
// If the request includes or directly follows the snapshot's last entry, with the same term, the two logs match up to
// that entry (Raft paper, section 5.3) and Raft's check can be skipped. Any other request is returned unchanged.
func skipCompacted(q *raft.AppendEntriesRequest, snapshot rollback.Position) *raft.AppendEntriesRequest {
	last := slices.IndexFunc(q.Entries, func(l *raft.Log) bool {
		return rollback.Position{Term: l.Term, Index: l.Index} == snapshot
	})
	if last < 0 && (rollback.Position{Term: q.PrevLogTerm, Index: q.PrevLogEntry}) != snapshot {
		return q
	}
	rest := *q
	rest.PrevLogEntry, rest.PrevLogTerm, rest.Entries = 0, 0, q.Entries[last+1:]
	// Cap the commit index at the last entry of this request. Raft would otherwise commit up to the end of the
	// follower's log, which may include entries that do not match the leader's.
	rest.LeaderCommitIndex = min(q.LeaderCommitIndex, q.PrevLogEntry+uint64(len(q.Entries)))
	return &rest
}

// compactedAt reports whether the entry at index has been compacted out of the log. If so, it also returns the position
// of the newest snapshot's last entry.
func (n *Node) compactedAt(index uint64) (snapshot rollback.Position, ok bool) {
	if first, err := n.storage.Logs().FirstIndex(); err != nil || max(index, 1) >= first {
		return snapshot, false
	}
	metas, err := n.storage.Snapshots().List()
	if err != nil || len(metas) == 0 {
		return snapshot, false
	}
	return rollback.Position{Term: metas[0].Term, Index: metas[0].Index}, true
}
