package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/engine/record/directory"
)

const (
	// reconcileInterval is how often the leader compares Raft's configuration with the records of members, besides when these change.
	reconcileInterval = 200 * time.Millisecond
	// promotionMaxLag is how many entries a new node may be behind, promotionDelay how long it must have been no further, to get a vote.
	promotionMaxLag = 500
	promotionDelay  = time.Second
	// configChangeTimeout bounds the wait for one change of Raft's configuration, enterSoloTimeout that for the last leases of others to end.
	configChangeTimeout = 5 * time.Second
	enterSoloTimeout    = 2 * fenceLease
	// removalGracePeriod is how long a removed node is still sent entries, over connections that it has, so that it learns of its removal.
	removalGracePeriod = 500 * time.Millisecond
)

// ErrRemoved is a node that is no member of the cluster any more.
var ErrRemoved = errors.New("this node was removed from the cluster; stop it, and to use the machine again clear its data " +
	"directory and let it join as a new node")

// reconcileLoop keeps Raft's configuration as the records of members say, one change at a time.
func (n *Node) reconcileLoop() {
	t := time.NewTicker(reconcileInterval)
	defer t.Stop()
	r := reconcileState{known: map[string]directory.Member{}, removed: map[string]time.Time{}, caughtUpSince: map[string]time.Time{}}
	for {
		before := r.hadLease
		if r.hadLease = n.Current(); r.hadLease {
			n.learnedMembers.Store(nil)
		}
		n.updateConnections(&r, r.hadLease && !before)
		if err := n.reconcile(n.ctx, &r); err != nil && n.ctx.Err() == nil {
			n.cfg.raftLog().Warn("the membership is not yet as recorded", "error", err.Error())
		}
		select {
		case <-t.C:
		case <-n.fsm.membersChanged:
		case <-n.raft.LeaderCh():
		case <-n.ctx.Done():
			return
		}
	}
}

// reconcileState is what reconcileLoop remembers.
type reconcileState struct {
	known         map[string]directory.Member // what the network was told of
	removed       map[string]time.Time        // since when a node is seen as removed; zero when the network was told
	caughtUpSince map[string]time.Time        // since when a node without a vote is close behind
	hadLease      bool                        // this node held a lease
}

// gracePeriodOver reports whether a node was removed so long ago that it had the time to learn of it.
func (r *reconcileState) gracePeriodOver(id string) bool {
	return time.Since(r.removed[id]) >= removalGracePeriod
}

// updateConnections ends the connections of who is no member any more. New ones are refused already: see Member. Changed says that who
// counts as a member may have changed besides the records, as it does when this node is given a lease.
func (n *Node) updateConnections(r *reconcileState, changed bool) {
	for _, m := range n.View().Members() {
		if m.ID == n.cfg.NodeID {
			continue
		}
		if since, ok := r.removed[m.ID]; ok && !since.IsZero() && r.gracePeriodOver(m.ID) {
			r.removed[m.ID], changed = time.Time{}, true
			n.net.Drop(m.ID)
		}
		before, ok := r.known[m.ID]
		if ok && before == *m {
			continue
		}
		r.known[m.ID] = *m
		if m.Status != directory.MemberRemoved {
			changed = true
			continue
		}
		if _, ok := r.removed[m.ID]; !ok {
			r.removed[m.ID] = time.Now()
		}
	}
	if changed {
		n.net.Recheck()
	}
}

// reconcile makes at most one change.
func (n *Node) reconcile(ctx context.Context, r *reconcileState) error {
	if err := n.stoppedErr(); err != nil {
		return nil //nolint:nilerr // Failed and Status tell
	}
	leads := n.isLeader()
	if n.fsm.nodeRemoved.Load() && !leads {
		n.fail(ErrRemoved)
		return nil
	}
	if !leads {
		return nil
	}
	index, servers, err := n.configuration()
	if err != nil {
		return err
	}
	if err := n.awaitTermBarrier(ctx); err != nil {
		return err
	}
	v := n.View()
	in := map[string]raft.ServerSuffrage{}
	for _, s := range servers {
		in[string(s.ID)] = s.Suffrage
	}
	for id := range in {
		if m := v.Member(id); id != n.cfg.NodeID && m != nil && m.Status == directory.MemberRemoved {
			if !r.gracePeriodOver(id) {
				continue
			}
			return n.awaitConfigChange(ctx, "remove the node "+id, n.raft.RemoveServer(raft.ServerID(id), index, configChangeTimeout))
		}
	}
	for _, m := range v.ActiveMembers() {
		if _, ok := in[m.ID]; !ok && m.ID != n.cfg.NodeID {
			if err := n.leaveSolo(ctx); err != nil {
				return err
			}
			return n.awaitConfigChange(ctx, "add the node "+m.ID,
				n.raft.AddNonvoter(raft.ServerID(m.ID), raft.ServerAddress(m.ID), index, configChangeTimeout))
		}
	}
	for _, s := range servers {
		if s.Suffrage == raft.Nonvoter && n.caughtUp(ctx, string(s.ID), r.caughtUpSince) {
			delete(r.caughtUpSince, string(s.ID))
			return n.awaitConfigChange(ctx, "give the node "+string(s.ID)+" a vote", n.raft.AddVoter(s.ID, s.Address, index, configChangeTimeout))
		}
	}
	if n.fsm.nodeRemoved.Load() {
		switch countVoters(servers) {
		case 0, 1:
			return nil
		case 2: // the other one cannot be elected without this one, of which it accepts nothing any more: it must not need it
			return n.awaitConfigChange(ctx, "leave", n.raft.RemoveServer(raft.ServerID(n.cfg.NodeID), index, configChangeTimeout))
		}
		return n.awaitConfigChange(ctx, "hand over the leadership", n.raft.LeadershipTransfer())
	}
	if len(servers) == 1 && string(servers[0].ID) == n.cfg.NodeID && !n.solo.Load() {
		return n.enterSolo(ctx)
	}
	return nil
}

// awaitTermBarrier has a new leader apply everything that was committed before it led: by older records it would add a node again that was
// removed.
func (n *Node) awaitTermBarrier(ctx context.Context) error {
	term := n.raft.CurrentTerm()
	if n.barrierTerm == term {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, configChangeTimeout)
	defer cancel()
	if _, err := n.appendBarrier(ctx, false); err != nil {
		return fmt.Errorf("apply what was committed before this node led: %w", err)
	}
	if n.raft.CurrentTerm() != term {
		return errors.New("the leader changes")
	}
	n.barrierTerm = term
	return nil
}

func countVoters(servers []raft.Server) (count int) {
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			count++
		}
	}
	return count
}

// configuration returns Raft's newest configuration, committed or not, and its index.
func (n *Node) configuration() (index uint64, servers []raft.Server, err error) {
	for range 10 {
		before := n.raft.Stats()["latest_configuration_index"]
		future := n.raft.GetConfiguration()
		if err := future.Error(); err != nil {
			return 0, nil, fmt.Errorf("read the membership: %w", err)
		}
		if n.raft.Stats()["latest_configuration_index"] == before {
			index, err = strconv.ParseUint(before, 10, 64)
			return index, future.Configuration().Servers, err
		}
	}
	return 0, nil, errors.New("read the membership: it changes all the time")
}

// servers returns the nodes in Raft's newest configuration.
func (n *Node) servers() []raft.Server {
	future := n.raft.GetConfiguration()
	if future.Error() != nil {
		return nil
	}
	return future.Configuration().Servers
}

// awaitConfigChange waits for a change of Raft's configuration.
func (n *Node) awaitConfigChange(ctx context.Context, what string, f raft.Future) error {
	ctx, cancel := context.WithTimeout(ctx, configChangeTimeout)
	defer cancel()
	if err := n.await(ctx, f); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	n.cfg.raftLog().Info("membership: " + what)
	return nil
}

// await waits for a call of Raft, which cannot be cancelled.
func (n *Node) await(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- n.futureError(f) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// caughtUp reports whether a node without a vote has been close behind for a while.
func (n *Node) caughtUp(ctx context.Context, id string, since map[string]time.Time) bool {
	ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
	defer cancel()
	var r statusResponse
	if err := n.call(ctx, id, methodStatus, struct{}{}, &r); err != nil || !r.Status.Healthy ||
		r.Status.Applied+promotionMaxLag < n.View().Applied() {
		delete(since, id)
		return false
	}
	if since[id].IsZero() {
		since[id] = time.Now()
	}
	return time.Since(since[id]) >= cmp.Or(n.cfg.promotionDelay, promotionDelay)
}
