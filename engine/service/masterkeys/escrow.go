package masterkeys

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

// EscrowStore is implemented by a MasterKeyStore whose HSM may lack trusted wrapping. Such an HSM stores master keys as
// non-extractable, so it can wrap a master key only while generating it. That procedure is called escrow.
type EscrowStore interface {
	// NeedsEscrow reports whether the HSM lacks trusted wrapping. The other methods apply only if it does.
	NeedsEscrow() bool
	// TryEscrow tests the procedure with throwaway keys. It returns fault.AlgorithmDisallowed if the HSM does not
	// support it.
	TryEscrow(ctx context.Context) error
	// RequestEscrow is like RequestMasterKey, for a master key generation that has not been generated yet.
	RequestEscrow(ctx context.Context, generation uint32) (entity.MasterRequest, error)
	// EscrowMasterKey generates a master key generation, wraps it under the JoinKey of each recipient and passes the
	// copies to save, in the same order. It stores the keys in the HSM only if save succeeds.
	EscrowMasterKey(ctx context.Context, generation uint32, recipients []entity.MasterRequest,
		save func([]entity.KeyTransfer) error) error
}

// escrow returns this node's EscrowStore, or nil if its HSM can wrap master keys at any time.
func (s *Service) escrow() EscrowStore {
	if store, ok := s.hsm.(EscrowStore); ok && store.NeedsEscrow() {
		return store
	}
	return nil
}

// canEscrowForCustodians returns an error if this node's HSM could not wrap a new master key for the custodians.
func (s *Service) canEscrowForCustodians(ctx context.Context, generation uint32) error {
	err := s.escrow().TryEscrow(ctx)
	if fault.Of(err) == fault.AlgorithmDisallowed {
		return fault.Wrap(fault.Conflict, opMaster, "the custodians would not be able to recover a new master key: "+
			nodes.ErrorDetail(err)+". To rotate the master key, first migrate to an HSM that supports custodians", err)
	}
	if err != nil {
		return err
	}
	creator, err := s.hsm.MasterKeyCreator(ctx, generation)
	if err == nil && creator == keys.UnknownCreator {
		return fault.New(fault.Conflict, opMaster, notWrappable(generation)+
			fmt.Sprintf("; add --generation %d to have the appliance generate a new key", generation+1))
	}
	return err
}

func notWrappable(generation uint32) string {
	return fmt.Sprintf("master key generation %d cannot be wrapped for the custodians, because this HSM can wrap only "+
		"a key that the appliance is generating, and this key already exists", generation)
}

// generateMasterKey generates master key generation m in this node's HSM. It returns false if it must first wait for
// other nodes to submit their requests.
func (s *Service) generateMasterKey(
	ctx context.Context, view usecase.View, m *entity.MasterKey, progress *generationProgress,
) (bool, error) {
	store, escrow, custodians := s.hsm, s.escrow(), view.Custodians()
	if escrow == nil {
		return true, store.GenerateMasterKey(ctx, m.Generation)
	}
	receivers, known := s.escrowReceivers(ctx, view, m)
	if custodians == nil && (!known || len(receivers) > 0) && !progress.escrowWorks {
		err := escrow.TryEscrow(ctx)
		if fault.Of(err) == fault.AlgorithmDisallowed { // the operator copies the key with the vendor utility
			return true, store.GenerateMasterKey(ctx, m.Generation)
		}
		if progress.escrowWorks = err == nil; err != nil {
			return false, err
		}
	}
	if !known || slices.ContainsFunc(receivers, func(node string) bool { return requestOf(m, node) == nil }) {
		return false, nil
	}
	if err := store.FindMasterKeys(ctx, m.Generation); err != nil {
		return false, err
	}
	// The keys exist if a vendor utility created them, or if an earlier attempt stopped before it recorded them.
	check, exists := store.MasterKeys()[m.Generation]
	if exists && custodians != nil && !custodians.Has(&entity.MasterKey{Generation: m.Generation, Check: check}) {
		return false, fault.New(fault.Conflict, opMaster, notWrappable(m.Generation)+
			"; cancel the rotation and start another with a higher --generation")
	}
	nodes, recipients, err := s.escrowRequests(view, m)
	switch {
	case err != nil:
		return false, err
	case exists || custodians == nil && len(nodes) == 0:
		return true, store.GenerateMasterKey(ctx, m.Generation)
	case custodians != nil:
		recipients = append(recipients, entity.MasterRequest{JoinKey: custodians.PublicKey, OAEP: string(algs.SHA256)})
	}
	return true, escrow.EscrowMasterKey(ctx, m.Generation, recipients, func(copies []entity.KeyTransfer) error {
		if now := pendingRotation(s.store.View()); now == nil || now.BeganAt != m.BeganAt || now.Generated() {
			return errSuperseded
		}
		for i, node := range nodes {
			give := command.GiveMasterKey{
				Generation: m.Generation, Node: node, JoinKey: sha256.Sum256(recipients[i].JoinKey), Transfer: copies[i],
			}
			if err := s.proposeTransferStep(ctx, m, node, "given", give); err != nil {
				return superseded(err)
			}
		}
		if custodians == nil {
			return nil
		}
		made := &entity.MasterKey{Generation: m.Generation, Check: copies[len(nodes)].Check}
		return s.saveCustodianCopy(ctx, custodians.ID, made, copies[len(nodes)])
	})
}

// requestOf returns a node's request for master key generation m, or nil.
func requestOf(m *entity.MasterKey, node string) *entity.MasterRequest {
	if h := m.Holder(node); h != nil {
		return h.Request
	}
	return nil
}

// escrowRequests returns the other members that have requested master key generation m, and their verified requests.
func (s *Service) escrowRequests(view usecase.View, m *entity.MasterKey) ([]string, []entity.MasterRequest, error) {
	var nodes []string
	var requests []entity.MasterRequest
	for _, h := range m.Holders {
		if h.Request == nil || h.Node == s.nodes.ID || !isActive(view, h.Node) {
			continue
		}
		if err := verifyMasterRequest(view, view.Member(h.Node), m.Generation, h.Request); err != nil {
			return nil, nil, err
		}
		nodes, requests = append(nodes, h.Node), append(requests, *h.Request)
	}
	return nodes, requests, nil
}

// escrowReceivers returns the members that must request master key generation m before it is generated: one for each
// HSM other than that of the node that generates m. It leaves out HSMs with another profile, which may be unable to
// unwrap the keys. known is false while a member or its HSM is unreachable. A standby is left out instead if it is
// unreachable, or once the rotation has waited for rotationNodeWait.
func (s *Service) escrowReceivers(
	ctx context.Context, view usecase.View, m *entity.MasterKey,
) (receivers []string, known bool) {
	var members, standbys []string
	for _, member := range view.Members() {
		switch {
		case member.Primary():
			members = append(members, member.ID)
		case member.Status == entity.MemberActive && s.now().Sub(time.UnixMilli(m.BeganAt)).Abs() < rotationNodeWait:
			standbys = append(standbys, member.ID)
		}
	}
	if len(members)+len(standbys) < 2 || s.nodes.Info == nil || !isActive(view, m.Maker) {
		return nil, true
	}
	facts := map[string]nodes.NodeInfo{}
	for _, n := range s.nodes.Info(ctx) {
		facts[n.ID] = n
	}
	unreachable := func(id string) bool { return facts[id].HSMID == "" || facts[id].HSM == nil }
	if slices.ContainsFunc(members, unreachable) || unreachable(m.Maker) {
		return nil, false
	}
	maker := facts[m.Maker]
	if slices.Contains(maker.Generations, m.Generation) {
		return nil, true // too late to wrap it
	}
	served := map[string]bool{maker.HSMID: true}
	slices.Sort(members)
	for _, id := range slices.Concat(members, slices.DeleteFunc(standbys, unreachable)) {
		if n := facts[id]; !served[n.HSMID] && n.HSM.Profile == maker.HSM.Profile {
			receivers, served[n.HSMID] = append(receivers, id), true
		}
	}
	return receivers, true
}

// requestEscrow requests master key generation m before another node generates it, if this node's HSM could not
// receive it afterward.
func (s *Service) requestEscrow(
	ctx context.Context, view usecase.View, m *entity.MasterKey, progress *generationProgress,
) error {
	escrow, self := s.escrow(), s.nodes.ID
	if escrow == nil || requestOf(m, self) != nil || s.withinRetryDelay(progress.escrowRejectedAt) {
		return nil
	}
	if receivers, _ := s.escrowReceivers(ctx, view, m); !slices.Contains(receivers, self) {
		return nil
	}
	if err := escrow.TryEscrow(ctx); fault.Of(err) == fault.AlgorithmDisallowed {
		// The generating node has the same profile, so its trial usually fails too, and it continues without requests.
		// If it is still waiting after the retry delay, the two HSMs have different policies.
		first := progress.escrowRejectedAt.IsZero()
		if progress.escrowRejectedAt = s.now(); first {
			return nil
		}
		return fault.Wrap(fault.Conflict, opMaster, "this node cannot receive the new master key: "+nodes.ErrorDetail(err)+
			"; give its HSM the same policy as the generating node's HSM, or cancel the rotation", err)
	}
	request, err := escrow.RequestEscrow(ctx, m.Generation)
	if err != nil {
		return err
	}
	ask := command.AskMasterKey{Generation: m.Generation, Node: self, Request: request}
	return superseded(s.proposeTransferStep(ctx, m, self, "asked", ask))
}

// awaitsEscrowCopy reports whether another node is about to unwrap master key generation m, possibly into an HSM that
// this node shares.
func (s *Service) awaitsEscrowCopy(view usecase.View, m *entity.MasterKey) bool {
	return s.escrow() != nil && m.Pending() && requestOf(m, s.nodes.ID) == nil &&
		slices.ContainsFunc(m.Holders, func(h entity.MasterHolder) bool {
			return h.Transfer != nil && isActive(view, h.Node)
		})
}

// acceptCustodianCopies returns the wrapped keys that come with a key ceremony, for an HSM that cannot wrap them
// itself. They come from initial setup, or from an offline ceremony with a quorum of the previous shares. Each copy has
// a proof that only a holder of the first master key can compute.
func (s *Service) acceptCustodianCopies(ctx context.Context, in *entity.Custodians) ([]entity.CustodianKeys, error) {
	const renew = "run 'cryptoserved custodians new --from BACKUP DIR' on an offline host, with a new backup and a " +
		"quorum of the current shares"
	view := s.store.View()
	switch first := slices.IndexFunc(in.Keys, func(k entity.CustodianKeys) bool { return k.Generation == 1 }); {
	case first >= 0 && len(in.Keys[first].Proof) > 0:
	case view.Custodians() == nil:
		return nil, fault.New(fault.AlgorithmDisallowed, opCustodians, "this HSM can wrap a master key only while "+
			"generating it, so custodians cannot be added after initial setup; back up the HSM with the vendor's tool "+
			"and store the copy offline")
	default:
		return nil, fault.New(fault.AlgorithmDisallowed, opCustodians, "this HSM cannot wrap its existing master "+
			"keys for new custodians; "+renew)
	}
	if pendingRotation(view) != nil {
		return nil, fault.New(fault.Conflict, opCustodians, "a master key rotation is in progress; cancel it with "+
			"'cryptoserve cluster cancel-rotation', or let it finish and then "+renew)
	}
	needed := []*entity.MasterKey{{Generation: 1, Check: s.hsm.MasterKeys()[1]}}
	for _, m := range view.MasterKeys() {
		if m.Live() && (in.Has(m) || view.Custodians() == nil || view.Custodians().Has(m)) {
			needed = append(needed, m)
		}
	}
	var list []entity.CustodianKeys
	for _, m := range needed {
		if !in.Has(m) {
			return nil, fault.New(fault.Conflict, opCustodians, fmt.Sprintf("the ceremony file lacks this cluster's "+
				"master key generation %d; %s", m.Generation, renew))
		}
		k := in.Keys[slices.IndexFunc(in.Keys, func(k entity.CustodianKeys) bool { return k.Generation == m.Generation })]
		proof, err := s.keyring.CustodianProof(ctx, k.Generation, in.ProofInput(&k)...)
		if err != nil {
			return nil, err
		}
		if !hmac.Equal(proof, k.Proof) {
			return nil, fault.New(fault.Malformed, opCustodians, "the master keys in the ceremony file failed "+
				"authentication; the file was modified, so use another copy")
		}
		list = append(list, k)
	}
	return list, nil
}

// saveCustodianCopy records t, the keys of master key generation m wrapped under the recovery key of the given ceremony.
func (s *Service) saveCustodianCopy(ctx context.Context, ceremony string, m *entity.MasterKey, t entity.KeyTransfer) error {
	wrapped, err := s.addCustodianProof(ctx, m, t)
	if err != nil {
		return err
	}
	now := s.store.View().Custodians()
	if now == nil || now.ID != ceremony {
		return errSuperseded
	}
	next := *now
	next.Keys = append(slices.DeleteFunc(slices.Clone(now.Keys), func(k entity.CustodianKeys) bool {
		return k.Generation == m.Generation
	}), wrapped)
	set := command.SetCustodians{Custodians: next, Replaces: ceremony}
	return superseded(s.proposeStep(ctx, rbac.SetCustodians, ceremony, "", set))
}
