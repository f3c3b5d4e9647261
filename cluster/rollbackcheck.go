package cluster

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/rollback"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

const (
	// rollbackCheckInterval is the delay between rounds of the startup rollback check, and rollbackCheckTimeout bounds
	// each round.
	rollbackCheckInterval = 100 * time.Millisecond
	rollbackCheckTimeout  = time.Second
	// rollbackRecheckInterval is how often a node that is catching up repeats the rollback check. The check is repeated
	// because a new leader may have truncated the entries that the node is waiting for.
	rollbackRecheckInterval = 5 * time.Second
	// maxCountedTicks is the count at which a log comparison stops counting ticks (lease renewal entries). It only
	// needs to exceed rollback.maxTickLag, because any larger count already makes two logs inconsistent.
	maxCountedTicks = 8
)

// compareLogsRequest asks a voter to compare its log with the caller's, which ends at Term and Index.
type compareLogsRequest struct {
	Term    uint64 `cbor:"1,keyasint"`
	Index   uint64 `cbor:"2,keyasint"`
	Address string `cbor:"3,keyasint,omitempty"` // the caller's address
}

type compareLogsResponse struct {
	Now    uint64   `cbor:"1,keyasint"` // the responder's current term
	Term   uint64   `cbor:"2,keyasint"` // term of its last log entry
	Index  uint64   `cbor:"3,keyasint"`
	Missed int      `cbor:"4,keyasint"` // lease renewals for the caller after the caller's last entry
	Voters []string `cbor:"5,keyasint"` // voters known to the responder
	Gap    int      `cbor:"7,keyasint"` // compacted entries after the caller's last entry
	// Members lists the active members, which may have joined or moved while the caller was down.
	Members []entity.Member `cbor:"8,keyasint,omitempty"`
}

// end returns the position of the responder's last log entry.
func (r compareLogsResponse) end() rollback.Position {
	return rollback.Position{Term: r.Term, Index: r.Index}
}

// runRollbackCheck keeps this node out of elections until a rollback is ruled out or repaired. See DESIGN.md, "Rollback
// protection".
func (n *Node) runRollbackCheck() {
	defer n.checkingRollback.Store(false)
	wasRolledBack := n.storage.RolledBack() || n.rebuilding
	var voters []string
	var newest rollback.Position // end of the newest log seen so far, which supplies the voter list
	for {
		if end := n.observeLogEnd(); voters == nil || newest.Before(end) {
			voters, newest = voterIDs(n.servers()), end
		}
		if len(voters) == 0 || wasRolledBack && len(voters) == 1 { // joining, or rolled back to a single-node configuration
			voters = n.seedIDs()
		}
		if !slices.Contains(voters, n.cfg.NodeID) || len(voters) == 1 {
			n.guard.Release()
			return
		}
		asked := voters
		comparisons := n.compareLogsWithVoters(asked, func(r compareLogsResponse) {
			if end := r.end(); newest.Before(end) && len(r.Voters) > 0 {
				voters, newest = r.Voters, end
				n.learnMembers(r.Members)
			}
		})
		if slices.Equal(asked, voters) {
			n.reviewQuorum(voters, comparisons)
			_, wasRolledBack = n.guard.Decide(n.cfg.NodeID, voters, comparisons, wasRolledBack)
			if wasRolledBack && !n.rolledBack.Swap(true) && !n.rebuilding {
				n.cfg.raftLog().Error("this node was rolled back to an older copy; it cannot vote until it has " +
					"caught up")
			}
		}
		if n.awaitRollbackCatchUp() {
			return
		}
	}
}

// learnMembers stores the members that a peer reported.
func (n *Node) learnMembers(members []entity.Member) {
	n.learnedMembers.Store(&members)
	if n.cfg.Learn != nil {
		n.cfg.Learn(members)
	}
}

// awaitRollbackCatchUp waits until this node has caught up. It returns false if the rollback check must be repeated.
// The node requests no lease while it waits. Peers detect a rollback by counting the node's lease renewals in their
// logs, and new renewals would distort that count.
func (n *Node) awaitRollbackCatchUp() bool {
	for end := time.Now().Add(rollbackRecheckInterval); n.guard.Reason(n.observeLogEnd()) != ""; {
		if !n.sleep(n.ctx, rollbackCheckInterval) {
			return true
		}
		if n.guard.Waiting() || time.Now().After(end) {
			return false
		}
	}
	return true
}

// votingSuspendedReason returns why this node cannot vote yet, or "" if it can. The reason names the nodes that it is
// waiting for.
func (n *Node) votingSuspendedReason() string {
	if !n.checkingRollback.Load() {
		return ""
	}

	end := cmp.Or(n.observedLogEnd.Load(), new(rollback.Position))
	return n.withNames(n.guard.Reason(*end))
}

// observeLogEnd is like lastPosition, and keeps the result for Status, which must not wait for the disk.
func (n *Node) observeLogEnd() rollback.Position {
	end := n.lastPosition()
	n.observedLogEnd.Store(&end)
	return end
}

// withNames replaces each known member ID in text with "name (ID)".
func (n *Node) withNames(text string) string {
	names := map[string]string{} // from both sources, since either may be empty
	for _, m := range n.cfg.Seeds {
		names[m.ID] = m.Name
	}
	if learned := n.learnedMembers.Load(); learned != nil {
		for _, m := range *learned {
			names[m.ID] = m.Name
		}
	}
	for id, name := range names {
		if name != "" {
			text = strings.ReplaceAll(text, id, name+" ("+id+")")
		}
	}
	return text
}

func voterIDs(servers []raft.Server) []string {
	voters := []string{}
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			voters = append(voters, string(s.ID))
		}
	}
	slices.Sort(voters)
	return voters
}

// seedIDs returns the sorted IDs of this node and of the members in Config.Seeds that have not been removed.
func (n *Node) seedIDs() []string {
	ids := []string{n.cfg.NodeID}
	for _, m := range n.cfg.Seeds {
		if m.ID != n.cfg.NodeID && !n.Removed(m.ID) {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// compareLogsWithVoters queries all other voters concurrently. The result lacks those that fail to respond.
func (n *Node) compareLogsWithVoters(voters []string, each func(compareLogsResponse)) map[string]rollback.Comparison {
	ctx, cancel := context.WithTimeout(n.ctx, rollbackCheckTimeout)
	defer cancel()
	comparisons := map[string]rollback.Comparison{}
	end, err := n.storage.LastPosition()
	if err != nil {
		return comparisons
	}
	var mu sync.Mutex
	var wait sync.WaitGroup
	for _, id := range voters {
		if id == n.cfg.NodeID {
			continue
		}
		wait.Go(func() {
			var r compareLogsResponse
			err := n.call(ctx, id, methodCompareLogs, compareLogsRequest{end.Term, end.Index, n.cfg.Address}, &r)
			if err != nil {
				return
			}
			lacks, gap := n.countTicksAfter(ctx, r.Index, "")

			mu.Lock()
			defer mu.Unlock()
			each(r)
			comparisons[id] = rollback.Comparison{
				Term: r.Now, End: rollback.Position{Term: r.Term, Index: r.Index}, Missed: r.Missed, Lacks: lacks, Gap: r.Gap + gap,
			}
		})
	}
	wait.Wait()
	return comparisons
}

func (n *Node) serveCompareLogs(ctx context.Context, from string, c compareLogsRequest) (compareLogsResponse, error) {
	n.recordAddressChange(from, c.Address)
	end, err := n.storage.LastPosition()
	if err != nil {
		return compareLogsResponse{}, err
	}
	missed, gap := n.countTicksAfter(ctx, c.Index, from)
	r := compareLogsResponse{
		Now: n.raft.CurrentTerm(), Term: end.Term, Index: end.Index, Missed: missed, Voters: voterIDs(n.servers()), Gap: gap,
	}
	for _, m := range n.View().ActiveMembers() {
		if !n.Removed(m.ID) {
			r.Members = append(r.Members, *m)
		}
	}
	return r, nil
}

// lastPosition returns the position of the last log entry, or zero if it cannot be read.
func (n *Node) lastPosition() rollback.Position {
	end, err := n.storage.LastPosition()
	if err != nil {
		return rollback.Position{}
	}
	return end
}

// countTicksAfter counts the ticks (lease renewal entries) after index that renew the given node's lease. An empty node
// ID matches any node. Counting stops at maxCountedTicks. The second result is the number of entries after index that
// cannot be inspected, because they were compacted into a snapshot and applied before this node started.
func (n *Node) countTicksAfter(ctx context.Context, index uint64, node string) (count, gap int) {
	end, applied := n.lastPosition().Index, n.View().Applied()
	count, since := n.fsm.ticks.countBetween(index, applied, node)
	logs := n.storage.Logs()
	first, err := logs.FirstIndex()
	if err != nil {
		return count, maxCountedTicks
	}
	last, err := logs.LastIndex()
	if err != nil {
		return count, maxCountedTicks
	}
	if index < since {
		if first == 0 || last < since { // the log ends before the snapshot
			first = since + 1
		}
		gap = cappedDistance(min(first-1, since), index)
		more, complete := n.countTicksInLog(ctx, max(index+1, first), since, node)
		if count += more; !complete {
			return count, maxCountedTicks
		}
	}
	more, complete := n.countTicksInLog(ctx, max(index, applied, first-min(first, 1))+1, last, node)
	if count += more; !complete {
		return count, maxCountedTicks
	}
	return min(count, maxCountedTicks), gap + cappedDistance(end, max(index, applied, last))
}

// countTicksInLog counts the log entries in [from, to] that renew the given node's lease. An empty node ID matches any
// node. Counting stops at maxCountedTicks. The second result is false if an entry could not be read.
func (n *Node) countTicksInLog(ctx context.Context, from, to uint64, node string) (count int, complete bool) {
	for i := from; i <= to && count < maxCountedTicks; i++ {
		var l raft.Log
		if ctx.Err() != nil || n.storage.Logs().GetLog(i, &l) != nil {
			return count, false
		}
		if l.Type != raft.LogCommand {
			continue
		}
		encoded, err := n.fsm.keys.OpenCommand(l.Data)
		if err != nil {
			return count, false
		}
		if c, err := command.Decode(encoded); err == nil {
			if t, ok := c.(command.Tick); ok && slices.ContainsFunc(t.Refreshes, func(r command.Refresh) bool { return cmp.Or(node, r.Node) == r.Node }) {
				count++
			}
		}
	}
	return count, true
}

// cappedDistance returns last-index, clamped to [0, maxCountedTicks].
func cappedDistance(last, index uint64) int { return int(min(last-min(last, index), maxCountedTicks)) }
