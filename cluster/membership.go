package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/engine/record/entity"
)

const (
	// reconcileInterval is how often the leader reconciles the Raft configuration with the member records. It also does
	// so when the records change.
	reconcileInterval = 200 * time.Millisecond
	// A non-voter is promoted after it has stayed within promotionMaxLag entries of the leader for promotionDelay.
	promotionMaxLag = 500
	promotionDelay  = time.Second
	// configChangeTimeout bounds one Raft configuration change. enterSoloTimeout bounds one wait for former members'
	// leases to expire, during which no node can join.
	configChangeTimeout = 5 * time.Second
	enterSoloTimeout    = time.Second
	// removalGracePeriod is how long a removed node still receives entries over existing connections, so that it learns
	// of its removal.
	removalGracePeriod = 500 * time.Millisecond
)

// ErrRemoved means that this node is no longer a member of the cluster.
var ErrRemoved = errors.New("this node was removed from the cluster; to reuse the host, stop the node, clear its " +
	"data directory and join it as a new node")

// reconcileLoop brings the Raft configuration in line with the member records, one change at a time.
func (n *Node) reconcileLoop() {
	t := time.NewTicker(reconcileInterval)
	defer t.Stop()
	r := reconcileState{known: map[string]entity.Member{}, removed: map[string]time.Time{}, caughtUpSince: map[string]time.Time{}}
	for {
		before := r.hadLease
		if r.hadLease = n.KnowsMembers(); r.hadLease {
			n.learnedMembers.Store(nil)
		}
		n.lag.sample(n.View().Applied(), time.Now())
		n.updateConnections(&r, r.hadLease && !before)
		n.noteWarmStart()
		n.retryRemovals()
		if err := n.reconcileForks(); err != nil {
			n.cfg.raftLog().Warn("failed to delete the fork marker", "error", err.Error())
		}
		if err := n.reconcile(n.ctx, &r); err != nil && n.ctx.Err() == nil {
			n.cfg.raftLog().Warn("failed to reconcile Raft membership", "error", err.Error())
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

// reconcileState is the state that reconcileLoop keeps between iterations.
type reconcileState struct {
	known         map[string]entity.Member // member records seen so far
	removed       map[string]time.Time     // when each node's removal was seen; zero once it is disconnected
	caughtUpSince map[string]time.Time     // when each non-voter caught up with the leader
	hadLease      bool                     // KnowsMembers was true in the last iteration
}

// gracePeriodOver reports whether removalGracePeriod has passed for a removed node.
func (r *reconcileState) gracePeriodOver(id string) bool {
	since, seen := r.removed[id]
	return seen && time.Since(since) >= removalGracePeriod
}

// updateConnections closes the existing connections of removed members. Node.Member already rejects their new
// connections.
//
// If "changed" is true, it also rechecks that every connected peer is a member. The recheck is needed when this node
// acquires a lease, because from then on the node trusts only the replicated member records and ignores Config.Seeds.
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
		if m.Status != entity.MemberRemoved {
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

// reconcile makes at most one configuration change.
func (n *Node) reconcile(ctx context.Context, r *reconcileState) error {
	if err := n.stoppedErr(); err != nil {
		return nil //nolint:nilerr // reported by Failed and Status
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
		if m := v.Member(id); id == n.cfg.NodeID || m == nil || m.Status != entity.MemberRemoved {
			continue
		}
		if r.gracePeriodOver(id) {
			return n.awaitConfigChange(ctx, "remove node "+id, n.raft.RemoveServer(raft.ServerID(id), index, configChangeTimeout))
		}
		// A voter exits when it learns of its removal, and the leader could lose quorum during the grace period. As a
		// non-voter, it still receives entries.
		if in[id] == raft.Voter && removalLowersQuorum(servers) {
			return n.awaitConfigChange(ctx, "demote removed node "+id, n.raft.DemoteVoter(raft.ServerID(id), index, configChangeTimeout))
		}
	}
	// The others reject this removed node, and may lack the votes for an election.
	if n.fsm.nodeRemoved.Load() && removalLowersQuorum(servers) {
		return n.awaitConfigChange(ctx, "leave", n.raft.RemoveServer(raft.ServerID(n.cfg.NodeID), index, configChangeTimeout))
	}
	for _, m := range v.ActiveMembers() {
		if m.ID != n.cfg.NodeID && !m.Standby {
			if err := n.leaveSolo(ctx); err != nil {
				return err
			}
		}
		if _, ok := in[m.ID]; !ok && m.ID != n.cfg.NodeID {
			return n.awaitConfigChange(ctx, "add non-voter "+m.ID,
				n.raft.AddNonvoter(raft.ServerID(m.ID), raft.ServerAddress(m.ID), index, configChangeTimeout))
		}
	}
	for _, s := range servers {
		if m := v.Member(string(s.ID)); m != nil && (m.Standby || m.Status == entity.MemberRemoved) {
			delete(r.caughtUpSince, m.ID)
		} else if s.Suffrage == raft.Nonvoter && n.caughtUp(ctx, string(s.ID), r.caughtUpSince) {
			delete(r.caughtUpSince, string(s.ID))
			return n.awaitConfigChange(ctx, "promote node "+string(s.ID)+" to voter", n.raft.AddVoter(s.ID, s.Address, index, configChangeTimeout))
		}
	}
	if changed, err := n.demoteStandby(ctx, v, index, servers); changed {
		return err
	}
	if n.fsm.nodeRemoved.Load() {
		if countVoters(servers) <= 1 {
			return nil
		}
		return n.resign(ctx)
	}
	if !n.solo.Load() && n.alone() {
		return n.enterSolo(ctx)
	}
	return nil
}

// demoteStandby turns one voter that is recorded as a standby into a non-voter, and reports whether it attempted a
// change. It does nothing until every member that is not a standby is a voter, so that the cluster keeps its fault
// tolerance. Raft shuts down a leader that demotes itself, so such a leader transfers leadership instead.
func (n *Node) demoteStandby(ctx context.Context, v *View, index uint64, servers []raft.Server) (bool, error) {
	var primaries []string
	voters := voterIDs(servers)
	for _, m := range v.ActiveMembers() {
		if !m.Standby {
			primaries = append(primaries, m.ID)
		}
	}
	if len(primaries) == 0 || slices.ContainsFunc(primaries, func(id string) bool { return !slices.Contains(voters, id) }) {
		return false, nil
	}
	for _, id := range voters {
		if m := v.Member(id); id != n.cfg.NodeID && m != nil && m.Standby {
			return true, n.awaitConfigChange(ctx, "demote node "+id+" to standby",
				n.raft.DemoteVoter(raft.ServerID(id), index, configChangeTimeout))
		}
	}
	if m := v.Member(n.cfg.NodeID); m != nil && m.Standby {
		return true, n.resign(ctx)
	}
	return false, nil
}

// awaitTermBarrier makes a new leader apply everything committed in earlier terms before it changes the Raft
// configuration. A leader with stale member records could add a removed node again.
func (n *Node) awaitTermBarrier(ctx context.Context) error {
	term := n.raft.CurrentTerm()
	if n.barrierTerm == term {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, configChangeTimeout)
	defer cancel()
	if _, err := n.appendBarrier(ctx, false); err != nil {
		return fmt.Errorf("failed to apply entries from earlier terms: %w", err)
	}
	if n.raft.CurrentTerm() != term {
		return errors.New("the leader changed")
	}
	n.barrierTerm = term
	return nil
}

// removalLowersQuorum reports whether the voters that remain after a removal can be a quorum of the next configuration
// without being one of this configuration.
func removalLowersQuorum(servers []raft.Server) bool { return countVoters(servers)%2 == 0 }

func countVoters(servers []raft.Server) (count int) {
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			count++
		}
	}
	return count
}

// configuration returns the latest Raft configuration, committed or not, and its index.
func (n *Node) configuration() (index uint64, servers []raft.Server, err error) {
	for range 10 {
		before := n.raft.Stats()["latest_configuration_index"]
		future := n.raft.GetConfiguration()
		if err := future.Error(); err != nil {
			return 0, nil, fmt.Errorf("failed to read the Raft configuration: %w", err)
		}
		if n.raft.Stats()["latest_configuration_index"] == before {
			index, err = strconv.ParseUint(before, 10, 64)
			return index, future.Configuration().Servers, err
		}
	}
	return 0, nil, errors.New("failed to read the Raft configuration: too many concurrent changes")
}

// servers returns the servers in the latest Raft configuration.
func (n *Node) servers() []raft.Server {
	future := n.raft.GetConfiguration()
	if future.Error() != nil {
		return nil
	}
	return future.Configuration().Servers
}

// awaitConfigChange waits for a Raft configuration change and logs it.
func (n *Node) awaitConfigChange(ctx context.Context, what string, f raft.Future) error {
	ctx, cancel := context.WithTimeout(ctx, configChangeTimeout)
	defer cancel()
	if err := n.await(ctx, f); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	n.cfg.raftLog().Info("membership: " + what)
	return nil
}

// await waits for a Raft future. If ctx is canceled, the operation continues.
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

// caughtUp reports whether a non-voter has been healthy and caught up long enough to be promoted.
func (n *Node) caughtUp(ctx context.Context, id string, since map[string]time.Time) bool {
	ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
	defer cancel()
	go func() { // a removal cannot wait for an unreachable node
		select {
		case <-n.fsm.membersChanged:
			n.fsm.signalMembersChanged()
			cancel()
		case <-ctx.Done():
		}
	}()
	var r statusResponse
	if err := n.call(ctx, id, methodStatus, struct{}{}, &r); err != nil || !r.Status.Healthy || r.Status.Standby ||
		r.Status.Applied+promotionMaxLag < n.View().Applied() {
		delete(since, id)
		return false
	}
	if since[id].IsZero() {
		since[id] = time.Now()
	}
	return time.Since(since[id]) >= cmp.Or(n.cfg.promotionDelay, promotionDelay)
}
