package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/engine/record/entity"
)

const (
	// standbyPollInterval is how often a node asks each standby for its status, and how often a non-voter without a
	// leader asks its peers for the member list.
	standbyPollInterval = 500 * time.Millisecond
	// standbyStatusLifetime is how long the result of a poll is used. It covers two polls that time out.
	standbyStatusLifetime = 3 * rpcTimeout

	// raftBatch is the number of entries that Raft sends in one request. A full request is extended to at most
	// extendedBatch entries, while it has fewer than extendedBatchBytes.
	raftBatch          = 64
	extendedBatch      = 2048
	extendedBatchBytes = 512 << 10
)

// Standby reports whether this node is a standby: a permanent non-voter that holds no lease.
//
// A node replays its log only once a leader confirms it, so after a restart its member record may be missing or out of
// date. Config.Standby applies until the node has reapplied the entries of its previous run. Standby only
// loads atomic values.
func (n *Node) Standby() bool {
	if m := n.fsm.self.Load(); m != nil && n.View().Applied() >= n.appliedBefore {
		return m.Standby
	}
	return n.cfg.Standby
}

// Replicating reports whether this node is a standby that is in contact with a leader, and has applied the entries of
// its previous run and the member records of itself and the leader. Unlike a lease, this does not bound how stale the
// node's state is.
func (n *Node) Replicating() bool {
	v := n.View()
	return n.Standby() && v.Member(n.leader()) != nil && v.Applied() >= n.appliedBefore &&
		v.Member(n.cfg.NodeID) != nil && n.stoppedErr() == nil
}

// KnowsMembers reports whether this node's member records are recent enough to ignore the members that it has cached or
// learned from peers.
func (n *Node) KnowsMembers() bool { return n.Current() || n.Replicating() }

// StandbyUnreachable reports whether the given member is a standby that did not respond to this node's latest poll.
func (n *Node) StandbyUnreachable(id string) bool {
	status, ok := n.lag.recent(id, time.Now().Add(-standbyStatusLifetime))
	return ok && !status.Reachable && n.isStandby(id)
}

// isStandby reports whether the replicated state records the given member as a standby.
func (n *Node) isStandby(id string) bool {
	m := n.View().Member(id)
	return m != nil && m.Standby
}

// alone reports whether all other servers in the Raft configuration are non-voters, and all other active members are
// standbys. No other node can then commit an entry or obtain a lease.
func (n *Node) alone() bool {
	return slices.Equal(voterIDs(n.servers()), []string{n.cfg.NodeID}) &&
		!slices.ContainsFunc(n.View().ActiveMembers(), func(m *entity.Member) bool {
			return m.ID != n.cfg.NodeID && !m.Standby
		})
}

// errRolledBackPrimary is returned by Open for a single voter whose standby may have a newer log.
var errRolledBackPrimary = errors.New("this node was rolled back to an older copy of its data, and another node has " +
	"newer data; promote the standby if there is one (see runbooks/standby.md), or run 'cryptoserved cluster " +
	"force-new --config FILE --credential FILE' on this host to give up the other nodes and their data")

// checkSoleVoter keeps a rolled-back node from starting if it is the only voter and has non-voters. The startup rollback
// check cannot stop such a node, which needs no votes. It would reuse a term, and its standbys would silently diverge.
func (n *Node) checkSoleVoter() error {
	servers := n.servers()
	if n.storage.RolledBack() && len(servers) > 1 && slices.Equal(voterIDs(servers), []string{n.cfg.NodeID}) {
		return errRolledBackPrimary
	}
	return nil
}

// extendBatch adds the following log entries to a full request. Raft sends one request per round trip, which would limit
// a standby that is 50 ms away to 1280 entries per second, and a voter with 1 s syncs to 64. Raising Raft's own limit would
// also enlarge batches of large entries. Raft continues after the last entry of the extended request.
func (n *Node) extendBatch(q *raft.AppendEntriesRequest) {
	if len(q.Entries) < raftBatch {
		return
	}
	size := 0
	for _, l := range q.Entries {
		size += len(l.Data)
	}
	for size < extendedBatchBytes && len(q.Entries) < extendedBatch {
		// A new leader may rewrite this node's log at any time. Only an entry of the same term is certain to be the
		// successor of the previous one.
		last, next := q.Entries[len(q.Entries)-1], new(raft.Log)
		if n.storage.Logs().GetLog(last.Index+1, next) != nil || next.Term != last.Term {
			return
		}
		q.Entries, size = append(q.Entries, next), size+len(next.Data)
	}
}

// standbyLoop monitors the standbys. On a standby or other non-voter without a leader, it looks for the leader instead.
func (n *Node) standbyLoop() {
	n.every(n.ctx, standbyPollInterval, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
		defer cancel()

		mayBeStandby := n.Standby() || n.isNonvoter() // Config.Standby can be out of date after a crash
		if mayBeStandby && n.leader() == "" {
			n.discoverMembers(ctx)
		} else {
			n.pollStandbys(ctx)
		}
	})
}

// isNonvoter reports whether this node's Raft configuration lists it as a non-voter.
func (n *Node) isNonvoter() bool {
	return slices.ContainsFunc(n.servers(), func(s raft.Server) bool {
		return string(s.ID) == n.cfg.NodeID && s.Suffrage == raft.Nonvoter
	})
}

// pollStandbys refreshes the cached status of each standby.
func (n *Node) pollStandbys(ctx context.Context) {
	var wait sync.WaitGroup
	for _, m := range n.View().ActiveMembers() {
		if m.Standby && m.ID != n.cfg.NodeID {
			wait.Go(func() { n.pollStandby(ctx, m.ID) })
		}
	}
	wait.Wait()
}

// pollStandby asks a standby for its status, adds its lag and caches the result.
func (n *Node) pollStandby(ctx context.Context, id string) entity.NodeStatus {
	applied, asked := n.View().Applied(), time.Now()
	return n.lag.observe(n.statusOf(ctx, id), applied, asked)
}

// standbyStatus returns the status of a standby. It prefers the result of the latest poll, so that an unreachable
// standby does not delay the operations that check the state of the cluster.
func (n *Node) standbyStatus(ctx context.Context, id string) entity.NodeStatus {
	status, ok := n.lag.recent(id, time.Now().Add(-standbyStatusLifetime))
	if !ok {
		status = n.pollStandby(ctx, id)
	}
	if !n.isLeader() { // this node may itself be behind the leader
		status.LagKnown, status.LagEntries, status.LagMillis = false, 0, 0
	}
	return status
}

// discoverMembers asks the known members for their member lists, and keeps the one from the newest log. The leader may
// have joined while this node was down, and this node accepts no connections from one that it does not know.
func (n *Node) discoverMembers(ctx context.Context) {
	ids := slices.Concat(n.seedIDs(), n.activeIDs())
	slices.Sort(ids)
	newest := n.lastPosition()
	request := compareLogsRequest{newest.Term, newest.Index, n.cfg.Address}
	var mu sync.Mutex
	var wait sync.WaitGroup
	for _, id := range slices.Compact(ids) {
		wait.Go(func() {
			var r compareLogsResponse
			if id == n.cfg.NodeID || n.call(ctx, id, methodCompareLogs, request, &r) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if end := r.end(); newest.Before(end) && len(r.Members) > 0 {
				newest = end
				n.learnMembers(r.Members)
			}
		})
	}
	wait.Wait()
}
