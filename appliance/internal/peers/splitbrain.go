package peers

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"slices"
	"time"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/pki"
	"cryptoserve/cluster"
	"cryptoserve/cluster/transport"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
)

const (
	// probeInterval is both the interval between probes of the previous cluster and the timeout of each probe.
	probeInterval = 5 * time.Second
	// probeRetry replaces probeInterval while a member has not been reached.
	probeRetry = time.Second
	// splitBrainHold is how long the split-brain finding is reported after the latest observation. It spans several
	// probes, so that one lost probe does not clear the finding.
	splitBrainHold = 6 * probeInterval
)

// splitBrainObservation is an observation that two clusters with the same identity are active.
type splitBrainObservation struct {
	detail string
	at     time.Time
}

// finding returns the finding, or nil if there is no recent observation.
func (o *splitBrainObservation) finding(now time.Time) *nodes.Problem {
	if o == nil || now.Sub(o.at) > splitBrainHold {
		return nil
	}
	return &nodes.Problem{
		Code: "split-brain", Detail: "Split brain: " + o.detail + ". Keys and revocations diverge between the two clusters.",
		NextStep: "Direct all clients to one cluster and stop every node of the other. Keep their data directories: " +
			"they may hold key versions that exist nowhere else. See CryptoServeSplitBrain in runbooks/alerts.md.",
	}
}

// SavePreviousCluster records in datadir.PreviousClusterFile the members that 'cluster force-new' is about to remove,
// and the promotion that will be presented to them.
func (s *Service) SavePreviousCluster(view *cluster.View, credential []byte) error {
	proof, err := proveCredential(credential)
	if err != nil {
		return err
	}
	ids, _ := s.dir.PreviousMembers() // a damaged file is replaced; it must not prevent recovery
	for _, m := range view.ActiveMembers() {
		if m.ID != s.nodeID && !slices.Contains(ids, m.ID) {
			ids = append(ids, m.ID)
		}
	}
	if err := s.dir.WritePreviousMembers(ids); err != nil {
		return err
	}
	return s.dir.WritePromotion(&datadir.Promotion{ID: rand.Text(), Node: s.nodeID, Proof: proof})
}

// WatchPreviousCluster probes the members that 'cluster force-new' removed, and presents this node's promotion to them.
// It runs until ctx is canceled.
func (s *Service) WatchPreviousCluster(ctx context.Context) {
	certificate := s.pki.NewPeerCertificate(s.log)
	promotion, err := s.dir.ReadPromotion()
	if err != nil {
		s.log.Error("failed to read this node's promotion; the previous cluster is reported but not stopped", "error", err)
	}
	for {
		ids, err := s.dir.PreviousMembers()
		if err != nil {
			s.log.Error("failed to read previous cluster members; split brain detection is disabled", "file", datadir.PreviousClusterFile, "error", err)
		}
		if len(ids) == 0 {
			return
		}
		view := s.cluster().View()
		previous, forced := previousMembers(view, ids)
		present := promotion
		if !forced {
			present = nil
		}
		unreached := fanOut(previous, func(m Member) bool {
			active, reached := s.probePrevious(ctx, certificate, view.Member(m.ID), present)
			if active {
				s.splitBrain.Store(&splitBrainObservation{
					"this cluster was created with 'force-new', but the previous cluster is still active on " + m.Name,
					time.Now(),
				})
			}
			return !reached
		})
		if !awaitNextProbe(ctx, present != nil && slices.Contains(unreached, true)) {
			return
		}
	}
}

// previousMembers returns those of the given members that are removed and whose address is not in use again. The result
// "forced" is false if one of them is still active, which means that 'cluster force-new' did not complete.
func previousMembers(view *cluster.View, ids []string) (previous []Member, forced bool) {
	forced = true
	for _, id := range ids {
		m := view.Member(id)
		reused := func(other *entity.Member) bool { return other.Address == m.Address }
		switch {
		case m == nil || m.Status != entity.MemberRemoved:
			forced = false
		case !slices.ContainsFunc(view.ActiveMembers(), reused):
			previous = append(previous, memberFromRecord(m))
		}
	}
	return previous, forced
}

// probePrevious presents a promotion, if there is one, to a member that 'cluster force-new' removed. It reports whether
// that member belonged to an active cluster, and if so notifies it of the split brain. A cluster without a quorum is not
// considered active.
func (s *Service) probePrevious(
	ctx context.Context, certificate *pki.PeerCertificate, m *entity.Member, promotion *datadir.Promotion,
) (active, reached bool) {
	ctx, cancel := context.WithTimeout(ctx, probeInterval)
	defer cancel()
	only := func(id string) ([32]byte, bool) { return m.Key, id == m.ID }
	port, err := s.temporaryPort(certificate, only, slog.New(slog.DiscardHandler))
	if err != nil {
		s.log.Warn("failed to probe previous cluster for split brain", "error", err)
		return false, true // an early retry would only repeat the warning
	}
	defer func() { _ = port.Close() }() // nothing is lost if closing fails
	active, err = cluster.HasLease(ctx, cluster.Over(port), m)
	if err != nil {
		// If the member rejects this node, treat its cluster as active. That cluster must have removed this node after
		// the split, which requires either a quorum or 'cluster force-new'.
		rejected := port.RejectionCount() > 0
		return rejected, rejected
	}
	reached = true
	if promotion != nil {
		_, err = methodSuperseded.callOver(ctx, port, memberFromRecord(m), *promotion)
		reached = err == nil
	}
	if active { // best effort
		_, _ = methodSplitBrain.callOver(ctx, port, memberFromRecord(m), None{})
	}
	return active, reached
}

// handleSplitBrain records that a member has left this cluster by forcing a new one and is still running.
func (s *Service) handleSplitBrain(_ context.Context, from string, _ None) (None, error) {
	member, _ := s.members.Find(from)
	detail := member.Name + " left this cluster with 'force-new' and runs a separate cluster"
	s.splitBrain.Store(&splitBrainObservation{detail, time.Now()})
	return None{}, nil
}

// SplitBrainFinding returns the finding for a recent observation of a split brain, or nil.
func (s *Service) SplitBrainFinding(now time.Time) *nodes.Problem {
	return s.splitBrain.Load().finding(now)
}

// reachTimeout limits one liveness check of a peer.
const reachTimeout = 2 * time.Second

// CountReachable returns how many members count toward a quorum, and how many of them are reachable, including this node.
// It takes the state and the Raft voters of this node, which is stopped.
func (s *Service) CountReachable(ctx context.Context, view *cluster.View, voters []string) (alive, members int) {
	known := newMemberList(s.dir, func() *cluster.View { return view })
	certificate := s.pki.NewPeerCertificate(s.log)
	return countReachable(view.Members(), voters, func(m *entity.Member) bool {
		return m.ID == s.nodeID || s.ping(ctx, certificate, known, m) == nil
	})
}

// countReachable counts the primaries, because the others may have changed the Raft configuration since this node
// stopped. A sole primary would always seem to have a quorum, so in that case it also counts the voters that were removed
// or became standbys. A removed voter counts as unreachable, even if its removal is not yet committed.
func countReachable(all []*entity.Member, voters []string, responds func(*entity.Member) bool) (alive, members int) {
	primaries := 0
	for _, m := range all {
		if m.Primary() {
			primaries++
		}
	}

	for _, m := range all {
		votesBesideSolePrimary := primaries == 1 && slices.Contains(voters, m.ID)
		if !m.Primary() && !votesBesideSolePrimary {
			continue
		}

		members++
		if m.Status == entity.MemberActive && responds(m) {
			alive++
		}
	}
	return alive, members
}

// ping checks that a member responds on its cluster port with a valid certificate.
func (s *Service) ping(
	ctx context.Context, certificate *pki.PeerCertificate, members *MemberList, m *entity.Member,
) error {
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	port, err := s.temporaryPort(certificate, members.Key, s.log)
	if err != nil {
		return err
	}
	_, err = port.Call(ctx, transport.Peer{ID: m.ID, Address: m.Address}, methodMembers.name, nil)
	return errors.Join(err, port.Close())
}

// temporaryPort opens a transport for outgoing calls only. The "member" callback decides which nodes the transport
// accepts as peers.
func (s *Service) temporaryPort(
	certificate *pki.PeerCertificate, member func(id string) ([32]byte, bool), log *slog.Logger,
) (*transport.Transport, error) {
	return transport.Listen(transport.Config{
		ClusterID: s.clusterID, NodeID: s.nodeID, Listen: "127.0.0.1:0", AddressMap: s.addressMap,
		Certificate: certificate.Get, Authority: s.pki.CACertificate, Member: member, Substitute: s.substitute, Log: log,
	})
}
