package peers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/service/nodes"
)

// maxPromotionID limits the ID of a promotion, which a peer chooses and this node stores.
const maxPromotionID = 64

// supersession is a node's knowledge of other members' promotions.
type supersession struct {
	mu      sync.Mutex // serializes changes
	record  atomic.Pointer[datadir.Supersession]
	unsaved bool          // the record has not reached the disk
	stopped chan struct{} // closed when the record says that the node is stopped
	warned  sync.Map      // IDs of the members whose invalid claim was logged
}

// LoadSupersession reads whether a promotion has stopped this node. It must be called once, before peer RPCs arrive.
func (s *Service) LoadSupersession() error {
	record, err := s.dir.ReadSupersession()
	if err != nil {
		return fmt.Errorf("cannot read whether this node was superseded: %w", err)
	}
	s.supersession.record.Store(record)
	if record.Stopped {
		close(s.supersession.stopped)
	}
	return nil
}

// Superseded reports whether a promotion has stopped this node. It is one atomic load.
func (s *Service) Superseded() bool { return s.supersession.record.Load().Stopped }

// SupersededFinding returns the finding of a node that a promotion has stopped, or nil.
func (s *Service) SupersededFinding() *nodes.Problem {
	record := s.supersession.record.Load()
	if !record.Stopped {
		return nil
	}
	promoted := "another member"
	if record.Name != "" {
		promoted = "node " + record.Name
	}
	return &nodes.Problem{
		Code: "split-brain",
		Detail: "This node is superseded and serves no requests: " + promoted + " started a new cluster with 'promote' " +
			"or 'force-new'.",
		NextStep: "Direct all clients to the new cluster. Stop this node and keep its data directory, which may hold " +
			"key versions that exist nowhere else; the runbook \"Recover lost writes\" recovers them. " +
			"To make it serve again, run " +
			"'cryptoserved cluster reinstate --config FILE'; see " +
			"CryptoServeSplitBrain in runbooks/alerts.md.",
	}
}

// handleSuperseded stops this node if a member presents a valid promotion that no operator has overridden here.
func (s *Service) handleSuperseded(_ context.Context, from string, p datadir.Promotion) (None, error) {
	state := &s.supersession
	state.mu.Lock()
	defer state.mu.Unlock()
	before := state.record.Load()
	if before.Stopped || slices.Contains(before.Overridden, p.ID) {
		return None{}, s.saveSupersession()
	}
	promoted, err := s.verifyPromotion(from, &p)
	if err != nil {
		if _, logged := state.warned.LoadOrStore(from, true); !logged {
			s.log.Warn("ignored a member's claim of a promotion", "member", from, "error", err)
		}
		return None{}, err
	}
	state.record.Store(&datadir.Supersession{Stopped: true, By: &p, Name: promoted.Name, Overridden: before.Overridden})
	close(state.stopped)
	state.unsaved = true
	if err = s.saveSupersession(); err != nil { // the sender's next call retries
		s.log.Error("failed to record that this node is superseded; do not restart it", "error", err)
	}
	s.halt(from, promoted)
	return None{}, err
}

// saveSupersession writes the record if it has changed. The caller holds the mutex.
func (s *Service) saveSupersession() (err error) {
	if state := &s.supersession; state.unsaved {
		err = s.dir.WriteSupersession(state.record.Load())
		state.unsaved = err != nil
	}
	return err
}

// verifyPromotion checks a promotion that an authenticated member has sent, and returns the promoted member.
//
// Requiring an active member is what orders the clusters: a promotion removes all other members from the new cluster, so
// the new cluster accepts nothing from or about them. For the same reason, two sites that were both forced never stop
// each other.
func (s *Service) verifyPromotion(from string, p *datadir.Promotion) (Member, error) {
	promoted, active := s.members.Find(p.Node)
	switch {
	case p.ID == "" || len(p.ID) > maxPromotionID:
		return Member{}, errors.New("the promotion has no valid ID")
	case p.Node == s.nodeID:
		return Member{}, errors.New("the promotion names this node")
	case !active || s.members.wasRemoved(p.Node) || s.members.wasRemoved(from):
		return Member{}, errors.New("the promoted node or the sender is not a member of this cluster")
	case !verifyCredentialProof(p.Proof, s.credentialHash()):
		return Member{}, errors.New("the promotion does not verify against this cluster's force-new credential")
	}
	return promoted, nil
}

// credentialHash returns the SHA-256 of the force-new credential, or nil if it is unknown.
func (s *Service) credentialHash() []byte {
	if view := s.view(); view != nil && view.Cluster() != nil {
		return view.Cluster().Credential
	}
	return s.dir.CredentialHash()
}

// SaveCredentialHash caches the hash of the force-new credential, so that the node can verify a promotion even if it
// starts without a quorum.
func (s *Service) SaveCredentialHash() error {
	hash := s.credentialHash()
	if s.Standalone() || len(hash) == 0 || bytes.Equal(hash, s.dir.CredentialHash()) {
		return nil
	}
	return s.dir.WriteCredentialHash(hash)
}

// RelaySupersession waits until a promotion has stopped this node, and then keeps passing the promotion on to the other
// members, which the promoted node may not know or reach. It runs until ctx is canceled.
func (s *Service) RelaySupersession(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-s.supersession.stopped:
	}
	for p := s.supersession.record.Load().By; p != nil; {
		others := slices.DeleteFunc(s.Others(), func(m Member) bool { return m.ID == p.Node })
		failed := fanOut(others, func(m Member) bool {
			ctx, cancel := context.WithTimeout(ctx, probeInterval)
			defer cancel()
			_, err := methodSuperseded.callOver(ctx, s.port, m, *p)
			return err != nil
		})
		if !awaitNextProbe(ctx, slices.Contains(failed, true)) {
			return
		}
	}
}

// awaitNextProbe waits until the next round of probes is due, and returns false if ctx is canceled first. The wait is
// short if a member has not been reached, because that member serves from when it starts until it is told.
func awaitNextProbe(ctx context.Context, unreached bool) bool {
	wait := probeInterval
	if unreached {
		wait = probeRetry
	}
	select {
	case <-ctx.Done():
		return false
	case <-time.After(wait):
		return true
	}
}
