package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// digestTimeout bounds the comparison of digests, in addition to the time that a large state takes to hash.
const digestTimeout = 10 * time.Second

// nodeStatus returns this node's own status.
func (n *Node) nodeStatus() entity.NodeStatus {
	s := n.Status()
	lease := int64(-1)
	if !n.solo.Load() {
		lease = n.fence.Remaining().Milliseconds()
	}
	s.Reason = cmp.Or(s.Reason, n.unfitReason())
	unusable := 0
	if s.Standby && n.cfg.UnusableKeys != nil {
		unusable = n.cfg.UnusableKeys()
	}
	return entity.NodeStatus{
		ID: n.cfg.NodeID, Reachable: true, Reason: s.Reason, Leader: s.Leader, Voter: s.Voter, Healthy: s.Reason == "",
		Applied: s.Applied, LastIndex: s.LastIndex, Term: s.Term, Lease: lease, Program: n.cfg.Program,
		CommandVersion: command.LatestVersion(), LogWrite: s.LogWrite.Microseconds(), Standby: s.Standby,
		UnusableKeys: unusable, Replicating: s.Standby && s.Healthy,
	}
}

// Nodes returns the live status of each active member, in order of ID. The leader collects the statuses, so that all
// nodes report the same result. If there is no leader, or it does not respond, this node collects them instead. A member
// that does not respond within a second is reported as unreachable.
func (n *Node) Nodes(ctx context.Context) []entity.NodeStatus {
	if leader := n.leader(); leader != "" && leader != n.cfg.NodeID {
		ctx, cancel := context.WithTimeout(ctx, rpcTimeout+rpcTimeout/2)
		defer cancel()
		var r nodesResponse
		if n.call(ctx, leader, methodNodes, struct{}{}, &r) == nil {
			return r.Nodes
		}
	}
	return n.collectNodeStatus(ctx)
}

func (n *Node) collectNodeStatus(ctx context.Context) []entity.NodeStatus {
	ids := n.activeIDs()
	found := make([]entity.NodeStatus, len(ids))
	ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
	defer cancel()
	var wait sync.WaitGroup
	for i, id := range ids {
		if id != n.cfg.NodeID && n.isStandby(id) {
			wait.Go(func() { found[i] = n.standbyStatus(ctx, id) })
			continue
		}
		wait.Go(func() { found[i] = n.statusOf(ctx, id) })
	}
	wait.Wait()
	return found
}

// activeIDs returns the sorted IDs of the active members and this node.
func (n *Node) activeIDs() []string {
	ids := []string{n.cfg.NodeID}
	for _, m := range n.View().ActiveMembers() {
		if m.ID != n.cfg.NodeID {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

func (n *Node) statusOf(ctx context.Context, id string) entity.NodeStatus {
	if id == n.cfg.NodeID {
		return n.nodeStatus()
	}
	var r statusResponse
	asked := time.Now()
	err := n.call(ctx, id, methodStatus, struct{}{}, &r)
	if err != nil || r.Status.ID != id {
		if err == nil {
			err = fmt.Errorf("the node identified itself as %q", r.Status.ID)
		}
		return entity.NodeStatus{ID: id, Reason: err.Error(), Voter: n.isVoter(id), Standby: n.isStandby(id)}
	}
	took := time.Since(asked)
	r.Status.Skew = r.Now - asked.Add(took/2).UnixMilli()
	return r.Status
}

func (n *Node) isVoter(id string) bool {
	return slices.ContainsFunc(n.servers(), func(s raft.Server) bool { return string(s.ID) == id && s.Suffrage == raft.Voter })
}

// Digests returns the state digest of each active member at a common log index, in order of ID. To choose that index,
// it appends a log entry that makes every node retain its state. A node has no digest if it does not reach the entry in
// time or skips the entry by installing a snapshot. A node that has stopped with ErrDiverged has a reason together with
// the index at which it differed.
func (n *Node) Digests(ctx context.Context) []entity.NodeDigest {
	ids := n.activeIDs()
	found := make([]entity.NodeDigest, len(ids))
	ctx, cancel := context.WithTimeout(ctx, digestTimeout+3*time.Duration(n.fsm.digestTime.Load()))
	defer cancel()
	index, err := n.appendMark(ctx)
	if err != nil {
		for i, id := range ids {
			found[i] = entity.NodeDigest{ID: id, Reason: err.Error()}
		}
		return found
	}
	var wait sync.WaitGroup
	for i, id := range ids {
		wait.Go(func() {
			r, err := n.digestOf(ctx, id, index)
			found[i] = entity.NodeDigest{ID: id, Applied: index, Digest: r.Digest}
			if err != nil {
				found[i] = entity.NodeDigest{ID: id, Reason: err.Error()}
			} else if r.DivergedAt != 0 {
				found[i] = entity.NodeDigest{ID: id, Applied: r.DivergedAt, Reason: "stopped: " + ErrDiverged.Error()}
			}
		})
	}
	wait.Wait()
	slices.SortFunc(found, func(a, b entity.NodeDigest) int { return cmp.Compare(a.ID, b.ID) })
	return found
}

// appendMark appends a log entry that makes every node retain its state, and waits until this node has applied it.
func (n *Node) appendMark(ctx context.Context) (uint64, error) {
	return n.awaitBarrier(ctx, func(ctx context.Context) (uint64, error) { return n.barrierIndex(ctx, true) })
}

func (n *Node) digestOf(ctx context.Context, id string, index uint64) (r digestResponse, err error) {
	if id == n.cfg.NodeID {
		return n.serveDigest(ctx, indexRequest{index})
	}
	err = n.call(ctx, id, methodDigest, indexRequest{index}, &r)
	return r, err
}

func (n *Node) serveDigest(ctx context.Context, c indexRequest) (digestResponse, error) {
	if index := n.divergedAt.Load(); index != 0 {
		return digestResponse{DivergedAt: index}, nil
	}
	if err := n.fence.WaitApplied(ctx, c.Index); err != nil {
		return digestResponse{}, err
	}
	v := n.fsm.markedViews.at(c.Index)
	if v == nil {
		return digestResponse{}, fmt.Errorf("the node no longer has the state at log index %d", c.Index)
	}
	digest, err := n.fsm.digestAt(v)
	return digestResponse{Digest: digest}, err
}
