package appliance

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/pki"
	"cryptoserve/cluster"
	"cryptoserve/cluster/transport"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/directory"
)

const (
	// methodSplitBrain is the peer RPC with which a forced node alerts the previous cluster. It has no arguments.
	methodSplitBrain = "split-brain"
	// splitBrainHold is how long the finding outlasts the latest observation, so that a lost probe does not clear it.
	splitBrainHold = 6 * lookEvery
)

// splitBrain is an observation that two clusters with the same identity are active.
type splitBrain struct {
	detail string
	at     time.Time
}

// trouble returns the finding, or nil if there is no recent observation.
func (s *splitBrain) trouble(now time.Time) *fleet.Trouble {
	if s == nil || now.Sub(s.at) > splitBrainHold {
		return nil
	}
	return &fleet.Trouble{
		Code: "split-brain", Detail: "Split brain: " + s.detail + ". Keys and revocations diverge between the two.",
		NextStep: "Direct all clients to one cluster and stop every node of the other. Keep its data directories: " +
			"they may hold key versions that exist nowhere else. See CryptoServeSplitBrain in alerts.md.",
	}
}

// savePreviousCluster adds the members that force-new is about to remove to datadir.PreviousClusterFile.
func (n *node) savePreviousCluster(view *cluster.View) error {
	ids, _ := n.cfg.Dir().PreviousMembers() // a damaged file is replaced; it must not prevent recovery
	for _, m := range view.ActiveMembers() {
		if m.ID != n.identity.NodeID && !slices.Contains(ids, m.ID) {
			ids = append(ids, m.ID)
		}
	}
	return n.cfg.Dir().WritePreviousMembers(ids)
}

// watchPreviousCluster probes the members that force-new removed, until ctx is canceled.
func (n *node) watchPreviousCluster(ctx context.Context) {
	certificate := n.pki.NewPeerCertificate(n.log)
	for {
		ids, err := n.cfg.Dir().PreviousMembers()
		if err != nil {
			n.log.Error("split brain detection is off", "file", datadir.PreviousClusterFile, "error", err)
		}
		if len(ids) == 0 {
			return
		}
		view := n.cluster.View()
		var probes sync.WaitGroup
		for _, id := range ids {
			m := view.Member(id)
			reused := func(other *directory.Member) bool { return other.Address == m.Address }
			if m == nil || m.Status != directory.MemberRemoved || slices.ContainsFunc(view.ActiveMembers(), reused) {
				continue
			}
			probes.Go(func() {
				if n.probePrevious(ctx, certificate, m) {
					n.split.Store(&splitBrain{
						"this cluster was created with force-new, but the previous cluster is still active on " + m.Name,
						time.Now(),
					})
				}
			})
		}
		probes.Wait()
		select {
		case <-ctx.Done():
			return
		case <-time.After(lookEvery):
		}
	}
}

// probePrevious reports whether a removed member belongs to an active cluster, and alerts it if so. A member that is
// running without a quorum does not count.
func (n *node) probePrevious(ctx context.Context, certificate *pki.PeerCertificate, m *directory.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, lookEvery)
	defer cancel()
	only := func(id string) ([32]byte, bool) { return m.Key, id == m.ID }
	port, err := n.temporaryPort(certificate, only, slog.New(slog.DiscardHandler))
	if err != nil {
		n.log.Warn("the previous cluster cannot be probed for split brain", "error", err)
		return false
	}
	defer func() { _ = port.Close() }() // it holds no data
	active, err := cluster.HasLease(ctx, cluster.Over(port), m)
	if err != nil {
		// To reject this node, the other side must have removed it after the split, with a quorum or with force-new.
		return port.RefusedBy() > 0
	}
	if active { // best effort: a previous version does not know the RPC
		_, _ = port.Call(ctx, transport.Peer{ID: m.ID, Address: m.Address}, methodSplitBrain, nil)
	}
	return active
}

// handleSplitBrain records that a member has left this cluster with force-new and is running.
func (n *node) handleSplitBrain(from string) {
	member, _ := n.members.find(from)
	n.split.Store(&splitBrain{member.Name + " left this cluster with force-new and runs a separate one", time.Now()})
}
