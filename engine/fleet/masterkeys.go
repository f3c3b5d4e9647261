package fleet

import (
	"context"
	"crypto/ecdsa"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// MasterKeyStore manages the master key generations in this node's HSM. A generation is one numbered version of a
// master key, together with its wrapping keys.
type MasterKeyStore interface {
	// MasterKeys returns the check values of every master key generation loaded from the HSM. FindMasterKeys searches
	// the HSM for a generation that is not loaded yet, such as one added by another node or an operator.
	MasterKeys() map[uint32]entity.KeyCheckValues
	FindMasterKeys(ctx context.Context, generation uint32) error
	// GenerateMasterKey generates the keys of a master key generation in the HSM, reusing any that already exist.
	GenerateMasterKey(ctx context.Context, generation uint32) error
	// RequestMasterKey generates a transfer key pair and returns a request that is signed by the node key. The request
	// asks another node to wrap the master key generation under the public transfer key.
	RequestMasterKey(ctx context.Context, generation uint32) (entity.MasterRequest, error)
	// WrapMasterKey wraps the keys of a master key generation under the public key in a request. ReceiveMasterKey
	// unwraps the result into the requesting node's HSM.
	WrapMasterKey(ctx context.Context, generation uint32, in *entity.MasterRequest) (entity.KeyTransfer, error)
	ReceiveMasterKey(ctx context.Context, generation uint32, in *entity.KeyTransfer) error
	// DropMasterKey deletes a retired master key generation from the HSM. DiscardMasterKey deletes the keys that this
	// cluster created for a canceled rotation.
	DropMasterKey(ctx context.Context, generation uint32) error
	DiscardMasterKey(ctx context.Context, generation uint32) error
	// MasterKeyCreator reports which cluster created the keys of a master key generation in the HSM.
	MasterKeyCreator(ctx context.Context, generation uint32) (keys.Creator, error)
	// InheritedKeys reports whether the cluster started with another cluster's master key.
	InheritedKeys() bool
	// CanGenerateMasterKey and CanWrapMasterKey return an error if it is already known that GenerateMasterKey or
	// WrapMasterKey, respectively, would fail. They have no side effects.
	CanGenerateMasterKey(ctx context.Context, generation uint32) error
	CanWrapMasterKey() error
}

const opMaster = "engine.master-key"

const (
	// masterKeyRetryDelay is how long ReconcileMasterKeys waits before it retries a failed step or searches the HSM
	// again for a missing generation.
	masterKeyRetryDelay = 15 * time.Second
	// masterKeyTakeoverDelay is how long a request for an active master key generation may go unanswered. After this
	// delay, the next node that holds the generation answers the request.
	masterKeyTakeoverDelay = 20 * time.Second
)

// masterKeyState is the in-memory state that ReconcileMasterKeys keeps between calls.
type masterKeyState struct {
	steps    map[uint32]*generationProgress    // by generation; only ReconcileMasterKeys uses it
	failures atomic.Pointer[map[uint32]string] // last error by generation
	stall    atomic.Pointer[rotationStall]     // the last result of WatchRotation
}

// generationProgress tracks this node's attempts to obtain, distribute or delete one master key generation. Each
// generation fails and is retried independently.
type generationProgress struct {
	beganAt, retiredAt int64 // from the MasterKey record; a change resets this struct

	failure     string
	failedAt    time.Time
	searchedAt  time.Time // when the HSM was last searched for the missing keys
	requestedAt time.Time // when a peer's unanswered key request was first seen
	discarded   bool

	escrowWorks      bool      // EscrowStore.TryEscrow has succeeded on the generating node
	escrowRejectedAt time.Time // when the HSM of a receiving node last rejected it
}

// withinRetryDelay reports whether t is less than masterKeyRetryDelay away from now. It uses the absolute difference so
// that a backward clock step does not extend the delay.
func (f *Fleet) withinRetryDelay(t time.Time) bool { return f.now().Sub(t).Abs() < masterKeyRetryDelay }

// masterResource returns the name of a master key generation in audit records. The name includes the owning tenant, if
// any.
func masterResource(generation uint32, tenant string) string {
	if tenant == "" {
		return fmt.Sprint(generation)
	}
	return fmt.Sprintf("%d/%s", generation, tenant)
}

// rotateCommand returns the CLI command that rotates the named tenant's master key, or the cluster's if tenant is empty.
func rotateCommand(tenant string) string {
	if tenant == "" {
		return "cryptoserve cluster rotate-master-key"
	}
	return "cryptoserve cluster rotate-master-key --tenant " + tenant
}

// ReconcileMasterKeys takes one step toward making this node's HSM match the master key generations in the replicated
// state. It obtains missing generations, deletes retired ones and sends generations to nodes that request them. On the
// leader, it also activates a new generation once every node holds it. It is cheap when there is nothing to do. It must
// not be called concurrently.
func (f *Fleet) ReconcileMasterKeys(ctx context.Context) {
	view := f.replica.View()
	list := view.MasterKeys()
	if f.config.MasterKeys == nil {
		return
	}
	if len(list) > 0 { // a standalone node may have restored generations from a backup
		if err := f.registerStandalone(ctx); err != nil {
			f.log.Warn("failed to create member record; will retry", "error", err)
		}
	}
	if !isActive(view, f.config.NodeID) {
		return
	}
	steps, failures := map[uint32]*generationProgress{}, map[uint32]string{}
	requesting := false // the HSM has one transfer key pair, so request one generation at a time
	for _, m := range list {
		s := f.masters.steps[m.Generation]
		if s == nil || s.beganAt != m.BeganAt || s.retiredAt != m.RetiredAt {
			s = &generationProgress{beganAt: m.BeganAt, retiredAt: m.RetiredAt}
		}
		steps[m.Generation] = s
		if !f.withinRetryDelay(s.failedAt) {
			f.recordStepResult(m, s, f.stepMasterKey(ctx, view, m, s, !requesting))
		}
		if s.failure != "" {
			failures[m.Generation] = s.failure
		}
		requesting = requesting || s.failure == "" && f.awaitsTransfer(m)
	}
	f.masters.steps = steps
	f.masters.failures.Store(&failures)
}

// awaitsTransfer reports whether this node lacks the unretired master key generation m and another member can send it.
func (f *Fleet) awaitsTransfer(m *entity.MasterKey) bool {
	return m.RetiredAt == 0 && !f.hasMasterKey(m) && f.heldByPeer(f.replica.View(), m)
}

func (f *Fleet) stepMasterKey(
	ctx context.Context, view usecase.View, m *entity.MasterKey, s *generationProgress, mayRequest bool,
) error {
	if m.RetiredAt != 0 {
		return f.dropMasterKey(ctx, view, m, s)
	}
	if err := f.ensureMasterKey(ctx, view, m, s, mayRequest); err != nil {
		return err
	}
	return f.distributeMasterKey(ctx, view, m, s)
}

func (f *Fleet) recordStepResult(m *entity.MasterKey, s *generationProgress, err error) {
	if err == nil || errors.Is(err, errSuperseded) {
		s.failure = ""
		return
	}
	failure := errorDetail(err)
	if m.RetiredAt != 0 {
		failure = fmt.Sprintf("generation %d could not be deleted: %s", m.Generation, failure)
	}
	if failure != s.failure {
		f.log.Warn("master key reconciliation failed; will retry", "generation", m.Generation, "error", err)
	}
	s.failure, s.failedAt = failure, f.now()
}

// errSuperseded marks a proposed command that was rejected because another node or an operator changed the state first.
// It is not a failure: the next call to ReconcileMasterKeys works from the new state.
var errSuperseded = errors.New("the replicated state was modified concurrently")

// proposeStep audits and proposes a command on behalf of the appliance itself.
func (f *Fleet) proposeStep(
	ctx context.Context, action rbac.Action, resource, cause string, cmd command.Command,
) error {
	c := f.base.PeriodicCall("")
	r := c.Begin(action)
	r.Resource, r.Cause = resource, cause
	return f.base.Change(ctx, c, &r, action, func() (command.Command, error) { return cmd, nil })
}

// superseded joins errSuperseded to an error from proposeStep if the error shows that the state or the leader changed
// before the command was applied.
func superseded(err error) error {
	if kind := fault.Of(err); kind == fault.NotLeader || kind == fault.Conflict || kind == fault.NotFound {
		return errors.Join(errSuperseded, err)
	}
	return err
}

func isActive(view usecase.View, node string) bool {
	member := view.Member(node)
	return member != nil && member.Status == entity.MemberActive
}

// holdersOf returns the IDs of the active members that hold master key generation m, in the order of m.Holders.
func holdersOf(view usecase.View, m *entity.MasterKey) (ids []string) {
	for _, h := range m.Holders {
		if h.HeldAt != 0 && isActive(view, h.Node) {
			ids = append(ids, h.Node)
		}
	}
	return ids
}

// heldByPeer reports whether another active member holds master key generation m.
func (f *Fleet) heldByPeer(view usecase.View, m *entity.MasterKey) bool {
	return slices.ContainsFunc(holdersOf(view, m), func(id string) bool { return id != f.config.NodeID })
}

// hasMasterKey reports whether this node's HSM holds master key generation m, with the check values that the cluster
// recorded.
func (f *Fleet) hasMasterKey(m *entity.MasterKey) bool {
	check, there := f.config.MasterKeys.MasterKeys()[m.Generation]
	return there && check.Equal(&m.Check)
}

// ensureMasterKey takes the next step to get master key generation m into this node's HSM, by generating or fetching
// it. Once the HSM has the generation, it records this node as a holder.
func (f *Fleet) ensureMasterKey(
	ctx context.Context, view usecase.View, m *entity.MasterKey, s *generationProgress, mayRequest bool,
) error {
	store, self := f.config.MasterKeys, f.config.NodeID
	switch {
	case len(store.MasterKeys()) == 0: // the HSM is not loaded
		return nil
	case !m.Generated():
		if m.Maker != self && (isActive(view, m.Maker) || !f.replica.Leads()) {
			return f.requestEscrow(ctx, view, m, s) // another node generates the key
		}
		if generated, err := f.generateMasterKey(ctx, view, m, s); err != nil || !generated {
			return err
		}
	case !f.hasMasterKey(m):
		if err := f.fetchMasterKey(ctx, view, m, s, mayRequest); err != nil || !f.hasMasterKey(m) {
			return err
		}
	}
	s.searchedAt = time.Time{}
	if m.Held(self) {
		return nil
	}
	if h := m.Holder(self); f.escrow() != nil && h != nil && h.Transfer != nil && h.Transfer.Check.Equal(&m.Check) {
		// The keys may have arrived by replication or before a crash. Receiving them again deletes the key pair that
		// could unwrap them as extractable.
		if err := store.ReceiveMasterKey(ctx, m.Generation, h.Transfer); err != nil {
			return err
		}
	}
	check, there := store.MasterKeys()[m.Generation]
	if !there {
		return fault.New(fault.HSMUnavailable, opMaster, "the new master key is not visible in the HSM; retry shortly")
	}
	hold := command.HoldMasterKey{Generation: m.Generation, Node: self, Check: check, At: f.now().UnixMilli()}
	return superseded(f.proposeTransferStep(ctx, m, self, "held", hold))
}

// fetchMasterKey takes the next step to obtain master key generation m, which was already generated but is missing from
// this node's HSM.
func (f *Fleet) fetchMasterKey(
	ctx context.Context, view usecase.View, m *entity.MasterKey, s *generationProgress, mayRequest bool,
) error {
	store, self := f.config.MasterKeys, f.config.NodeID
	if !f.withinRetryDelay(s.searchedAt) { // nodes may share an HSM, and an operator may have copied the keys into it
		if err := store.FindMasterKeys(ctx, m.Generation); err != nil || f.hasMasterKey(m) {
			return err
		}
		if f.awaitsEscrowCopy(view, m) {
			return nil
		}
		s.searchedAt = f.now()
	}
	if m.Held(self) && view.Cluster().Since4() {
		lose := command.LoseMasterKey{Generation: m.Generation, Node: self}
		return superseded(f.proposeTransferStep(ctx, m, self, "lost", lose))
	}
	_, other := store.MasterKeys()[m.Generation]
	switch h := m.Holder(self); {
	case other && (m.Pending() || f.heldByPeer(view, m)):
		return fault.New(fault.Conflict, opMaster, fmt.Sprintf("the HSM already holds a different key for master key "+
			"generation %d; that key was left untouched; delete it with the vendor utility if no cluster or backup "+
			"needs it", m.Generation))
	case other:
		return nil
	case h != nil && h.Transfer != nil && h.Transfer.Check.Equal(&m.Check):
		err := store.ReceiveMasterKey(ctx, m.Generation, h.Transfer)
		if kind := fault.Of(err); kind != fault.Malformed && kind != fault.Unavailable {
			return err
		} // the transfer key pair is no longer in the HSM, so request the key again
	case h != nil && h.Request != nil && f.escrow() == nil:
		return nil // waiting for another node to wrap the key
	}
	if !mayRequest || !f.heldByPeer(view, m) {
		return nil
	}
	return f.requestMasterKey(ctx, m)
}

func (f *Fleet) requestMasterKey(ctx context.Context, m *entity.MasterKey) error {
	request, err := f.config.MasterKeys.RequestMasterKey(ctx, m.Generation)
	if err != nil {
		return err
	}
	ask := command.AskMasterKey{Generation: m.Generation, Node: f.config.NodeID, Request: request}
	return superseded(f.proposeTransferStep(ctx, m, f.config.NodeID, "asked", ask))
}

// proposeTransferStep audits and proposes a command that updates a node's status for master key generation m. For
// example, the command may record that the node has requested, received or deleted m.
func (f *Fleet) proposeTransferStep(ctx context.Context, m *entity.MasterKey, node, cause string, cmd command.Command) error {
	return f.proposeStep(ctx, rbac.MoveMasterKey, fmt.Sprintf("%d/%s", m.Generation, node), cause, cmd)
}

// distributeMasterKey wraps master key generation m for the nodes that have requested it, if this node is the
// responsible sender. On the leader, it also activates the generation once every node but the standbys has it.
func (f *Fleet) distributeMasterKey(ctx context.Context, view usecase.View, m *entity.MasterKey, s *generationProgress) error {
	if !m.Held(f.config.NodeID) || !f.hasMasterKey(m) {
		return nil
	}
	leads, missing := f.replica.Leads(), false
	wraps := f.shouldTakeOver(view, m, s) || f.isKeyDistributor(view, m, leads)
	var rejected error // one invalid request must not block other nodes
	for _, member := range view.Members() {
		if member.Status != entity.MemberActive || m.Held(member.ID) {
			continue
		}
		missing = missing || !member.Standby
		h := m.Holder(member.ID)
		if h == nil || h.Request == nil || h.Transfer != nil || !wraps || f.escrow() != nil {
			continue
		}
		if err := verifyMasterRequest(view, member, m.Generation, h.Request); err != nil {
			rejected = err
			continue
		}
		transfer, err := f.config.MasterKeys.WrapMasterKey(ctx, m.Generation, h.Request)
		if err != nil && member.Standby { // must not keep the generation from being activated
			rejected = err
			continue
		}
		if err != nil {
			return err
		}
		if err := f.proposeTransferStep(ctx, m, member.ID, "given", command.GiveMasterKey{
			Generation: m.Generation, Node: member.ID, JoinKey: sha256.Sum256(h.Request.JoinKey), Transfer: transfer,
		}); err != nil {
			return superseded(err)
		}
	}
	if err := f.wrapMasterForCustodians(ctx, view, m, leads); err != nil {
		return err
	}
	custodians := f.replica.View().Custodians()
	if missing || !leads || m.ActiveAt != 0 || custodians != nil && !custodians.Has(m) {
		return rejected
	}
	activate := command.ActivateMasterKey{Generation: m.Generation, At: f.now().UnixMilli()}
	return superseded(f.proposeStep(ctx, rbac.ActivateMasterKey, masterResource(m.Generation, m.Tenant), "", activate))
}

// shouldTakeOver reports whether this node should answer other nodes' pending requests for an active master key
// generation. The leader normally answers them, but it may lack the generation itself. While a request stays
// unanswered, the nodes that hold the generation step in one after another, at intervals of masterKeyTakeoverDelay.
func (f *Fleet) shouldTakeOver(view usecase.View, m *entity.MasterKey, s *generationProgress) bool {
	unanswered := slices.ContainsFunc(m.Holders, func(h entity.MasterHolder) bool {
		return h.Request != nil && h.Transfer == nil && isActive(view, h.Node)
	})
	if !unanswered || m.Pending() {
		s.requestedAt = time.Time{}
		return false
	}
	if s.requestedAt.IsZero() {
		s.requestedAt = f.now()
	}
	turn := slices.Index(holdersOf(view, m), f.config.NodeID) + 1
	return f.now().Sub(s.requestedAt).Abs() >= time.Duration(turn)*masterKeyTakeoverDelay
}

// wrapMasterForCustodians wraps master key generation m for the key custodians, if there are any, so that they can also
// recover backups that are encrypted under m.
func (f *Fleet) wrapMasterForCustodians(ctx context.Context, view usecase.View, m *entity.MasterKey, leads bool) error {
	now := view.Custodians()
	if now == nil || now.Has(m) || !f.isKeyDistributor(view, m, leads) {
		return nil
	}
	if f.escrow() != nil && m.Pending() {
		return fault.New(fault.Conflict, opMaster, notWrappable(m.Generation)+"; cancel the rotation and start another")
	}
	if f.escrow() != nil {
		return nil // HSMRedundancy reports that the custodians cannot recover this generation
	}
	recoveryKey := &entity.MasterRequest{JoinKey: now.PublicKey, OAEP: string(algs.SHA256)}
	t, err := f.config.MasterKeys.WrapMasterKey(ctx, m.Generation, recoveryKey)
	if err != nil {
		return err
	}
	return f.saveCustodianCopy(ctx, now.ID, m, t)
}

// isKeyDistributor reports whether this node is responsible for sending master key generation m to other nodes. Once m
// is active, the leader is responsible. Until then, the node that created m is responsible. If that node was removed,
// the first node that holds m takes its place.
func (f *Fleet) isKeyDistributor(view usecase.View, m *entity.MasterKey, leads bool) bool {
	switch {
	case m.ActiveAt != 0:
		return leads
	case isActive(view, m.Maker) && m.Held(m.Maker):
		return m.Maker == f.config.NodeID
	}
	return slices.Index(holdersOf(view, m), f.config.NodeID) == 0
}

// verifyMasterRequest rejects a request for a master key unless it is signed by the member's node key. An operator
// verified the fingerprint of the node key when the node joined.
func verifyMasterRequest(view usecase.View, member *entity.Member, generation uint32, in *entity.MasterRequest) error {
	key, err := entity.ParseNodeKey(in.NodeKey)
	digest := in.Digest(view.Cluster().ID, member.ID, generation)
	if err != nil || sha256.Sum256(in.NodeKey) != member.Key || !ecdsa.VerifyASN1(key, digest[:], in.Signature) {
		return fault.New(fault.Forbidden, opMaster, "denied the master key request from node "+memberName(member, member.ID)+" because it is not signed by the node's "+
			"key; investigate that host")
	}
	return nil
}
