package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"cryptoserve/cluster/rollback"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/stamp"
)

// The rollback guard keeps a starting node out of Raft until its peers confirm that its disk was not rolled back. This
// file holds the two exceptions: a planned shutdown of the whole cluster, and an operator's confirmation. See
// DESIGN.md, "Shutdown and resume".

const (
	opResume = "cluster.Resume"
	// resumeTimeout bounds each round of peer RPCs in Resume.
	resumeTimeout = 5 * time.Second
)

// Blockage describes a cluster in which a quorum of voters is running but cannot elect a leader. This happens when the
// startup rollback check cannot rule out that a node was restored from an older copy.
type Blockage struct {
	// RolledBack is set when a blocked node is known to have been restored from an older copy.
	RolledBack bool `cbor:"1,keyasint,omitempty"`
}

// guardResponse is the state of a voter's startup rollback check.
type guardResponse struct {
	Term     uint64    `cbor:"1,keyasint"` // term of the last log entry
	Index    uint64    `cbor:"2,keyasint"`
	Shutdown bool      `cbor:"3,keyasint,omitempty"` // the log ends at a planned cluster shutdown
	Blocked  *Blockage `cbor:"4,keyasint,omitempty"`
}

func (r guardResponse) end() rollback.Position {
	return rollback.Position{Term: r.Term, Index: r.Index}
}

type resumeRequest struct {
	AcceptLoss bool `cbor:"1,keyasint,omitempty"`
}

// PlanShutdown declares that the whole cluster is stopping. Close then writes a shutdown marker, which lets any quorum
// restart without waiting for the remaining nodes. A node that has not passed its startup rollback check writes no
// marker.
func (n *Node) PlanShutdown() { n.shutdown.Store(true) }

// markShutdown writes the shutdown marker if PlanShutdown was called and the node has passed its startup rollback
// check, as indicated by the "verified" argument. Raft must have stopped.
func (n *Node) markShutdown(verified bool) error {
	if !n.shutdown.Load() || !verified {
		return nil
	}
	if err := n.storage.MarkShutdown(); err != nil {
		return fmt.Errorf("cluster: write the shutdown marker: %w", err)
	}
	return nil
}

func (n *Node) guardState() guardResponse {
	end := n.lastPosition()
	r := guardResponse{Term: end.Term, Index: end.Index, Shutdown: n.storage.ShutDownAt(end)}
	if n.guard.Blocked() {
		r.Blocked = &Blockage{RolledBack: n.rolledBack.Load()}
	}
	return r
}

// guardStates returns the state of the rollback guard on each voter that responds, including this node.
func (n *Node) guardStates(ctx context.Context, voters []string) map[string]guardResponse {
	states := map[string]guardResponse{n.cfg.NodeID: n.guardState()}
	var mu sync.Mutex
	var wait sync.WaitGroup
	for _, id := range voters {
		if id == n.cfg.NodeID {
			continue
		}
		wait.Go(func() {
			var r guardResponse
			if err := n.call(ctx, id, methodGuard, struct{}{}, &r); err == nil {
				mu.Lock()
				defer mu.Unlock()
				states[id] = r
			}
		})
	}
	wait.Wait()
	return states
}

// reviewQuorum examines the voters that responded to the startup rollback check. If they form a quorum and the newest
// of their logs ends at a planned cluster shutdown, it lets this node rejoin Raft without waiting for the other voters.
// It also records, for Status, whether the check is blocking any voter.
func (n *Node) reviewQuorum(voters []string, comparisons map[string]rollback.Comparison) {
	n.rollbackCheckVoters.Store(&voters)
	if len(comparisons)+1 <= len(voters)/2 {
		n.blockage.Store(nil)
		return
	}
	ctx, cancel := context.WithTimeout(n.ctx, rollbackCheckTimeout)
	defer cancel()
	states := n.guardStates(ctx, slices.Collect(maps.Keys(comparisons)))
	newest := n.lastPosition()
	for _, a := range comparisons {
		if newest.Before(a.End) {
			newest = a.End
		}
	}
	for _, s := range states {
		if s.Shutdown && s.end() == newest {
			n.guard.Trust(false)
		}
	}
	_, blockage := blockedNodes(states)
	n.blockage.Store(blockage)
}

// blockedNodes returns the sorted IDs of the nodes that the startup rollback check blocks, and a Blockage that
// summarizes them. Both results are nil if no node is blocked.
func blockedNodes(states map[string]guardResponse) (ids []string, all *Blockage) {
	rolledBack := false
	for id, s := range states {
		if s.Blocked != nil {
			ids, rolledBack = append(ids, id), rolledBack || s.Blocked.RolledBack
		}
	}
	if len(ids) == 0 {
		return nil, nil
	}
	slices.Sort(ids)
	return ids, &Blockage{RolledBack: rolledBack}
}

// Resume overrides the startup rollback check, so that a quorum of blocked nodes can elect a leader. It returns the
// names of the nodes that it unblocked. Membership is unchanged, and only a node with the newest log among the
// reachable nodes can win the election. Committed entries are lost only if one of the reachable nodes was rolled back.
// If a rollback was detected, acceptLoss must be set. The cluster then starts a new history before its next write at
// protocol version 5.
//
// The "begin" callback runs after all checks and before anything changes. If it returns an error, Resume aborts. Other
// errors are fault.Conflict (nothing changed) and fault.Unavailable (safe to retry).
func (n *Node) Resume(ctx context.Context, acceptLoss bool, begin func() error) ([]string, error) {
	voters := voterIDs(n.servers())
	if known := n.rollbackCheckVoters.Load(); known != nil && n.checkingRollback.Load() {
		voters = *known
	}
	queryCtx, cancel := context.WithTimeout(ctx, resumeTimeout)
	defer cancel()
	states := n.guardStates(queryCtx, voters)
	absent := slices.DeleteFunc(slices.Clone(voters), func(id string) bool { _, ok := states[id]; return ok })
	blocked, blockage := blockedNodes(states)
	switch present := len(voters) - len(absent); {
	case present <= len(voters)/2:
		return nil, fault.New(fault.Unavailable, opResume, fmt.Sprintf(
			"only %d of %d voters are reachable, which is not a quorum: %s",
			present, len(voters), n.withNames(n.guard.Advice(absent, false))))
	case blockage == nil:
		return nil, fault.New(fault.Conflict, opResume, "no reachable node is blocked, so there is nothing to resume")
	case blockage.RolledBack && !acceptLoss:
		return nil, fault.New(fault.Conflict, opResume, n.withNames(fmt.Sprintf(
			"a node was rolled back to an older copy, so writes stored only on %s would be lost: "+
				"start that node, or add --accept-data-loss", strings.Join(absent, " or "))))
	}
	if err := begin(); err != nil {
		return nil, err
	}
	ctx, cancel = context.WithTimeout(ctx, resumeTimeout)
	defer cancel()
	if acceptLoss {
		request := forkMessage{stamp.NewHistory()}
		for id := range states { // a quorum must store the request before any node can elect a leader
			if _, err := n.callFork(ctx, id, request); err != nil {
				return nil, fault.Wrap(fault.Unavailable, opResume,
					n.withNames(id)+" could not record the data loss: check its log and run the command again", err)
			}
		}
	}
	for i, id := range blocked {
		var err error
		if id == n.cfg.NodeID {
			err = n.unblock(acceptLoss)
		} else {
			err = n.call(ctx, id, methodResume, resumeRequest{acceptLoss}, nil)
		}
		if blocked[i] = n.withNames(id); err != nil {
			return nil, fault.Wrap(fault.Unavailable, opResume,
				blocked[i]+" could not be resumed: check its log and run the command again", err)
		}
	}
	return blocked, nil
}

func (n *Node) serveResume(from string, c resumeRequest) error {
	if n.cfg.Resuming != nil {
		if err := n.cfg.Resuming(from, c.AcceptLoss); err != nil {
			return err
		}
	}
	return n.unblock(c.AcceptLoss)
}

// unblock lets this node pass the startup rollback check with any quorum of voters. This takes effect in the next round
// of the check, which verifies again that a quorum is present.
func (n *Node) unblock(acceptLoss bool) error {
	if acceptLoss && n.storage.RolledBack() { // otherwise the next start would report the same rollback again
		if err := n.storage.ResetExternalMark(n.lastPosition().Index); err != nil {
			return err
		}
	}
	n.resumed.Store(true)
	n.guard.Trust(acceptLoss)
	return nil
}
