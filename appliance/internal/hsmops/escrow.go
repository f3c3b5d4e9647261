package hsmops

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/entity"
	"cryptoserve/hsm"
)

// NeedsEscrow reports whether the HSM lacks trusted wrapping, and so can wrap a master key only while generating it.
func (k MasterKeys) NeedsEscrow() bool { return k.m.needsEscrow() }

func (m *Manager) needsEscrow() bool {
	profile := m.token.Profile()
	return !profile.SupportsTransfer()
}

// TryEscrow tests with throwaway keys whether the HSM can wrap a master key while generating it.
func (k MasterKeys) TryEscrow(ctx context.Context) error {
	return hsm.Explain(k.m.token.TryEscrow(ctx))
}

// RequestEscrow generates a key pair in the HSM. It returns a request, signed with the node key, for another node to
// wrap a new master key generation under that key pair while generating it.
func (k MasterKeys) RequestEscrow(ctx context.Context, generation uint32) (entity.MasterRequest, error) {
	keys, err := k.m.token.PrepareEscrow(ctx)
	if err != nil {
		return entity.MasterRequest{}, hsm.Explain(err)
	}
	return k.signRequest(ctx, generation, &keys)
}

// EscrowMasterKey generates a master key generation, wraps it for the recipients and passes the copies to save. It
// stores the keys in the HSM only if save succeeds.
func (k MasterKeys) EscrowMasterKey(
	ctx context.Context, generation uint32, recipients []entity.MasterRequest,
	save func([]entity.KeyTransfer) error,
) error {
	var to []hsm.Recipient
	for _, r := range recipients {
		to = append(to, hsm.Recipient{Key: r.JoinKey, OAEPHash: algs.Name(r.OAEP)})
	}
	return hsm.Explain(k.m.token.MakeGenerationFor(ctx, generation, to, func(copies []hsm.Transfer) error {
		var list []entity.KeyTransfer
		for i := range copies {
			list = append(list, fromTransfer(&copies[i]))
		}
		return save(list)
	}))
}

// ownAttempts is the set of cluster IDs under which this process began to generate keys during initial setup. It must
// never be persisted: a file can come from a host snapshot that predates the confirmation of that setup.
var ownAttempts sync.Map

// discardAttempt deletes the keys of the earlier setup attempt with the given cluster ID if this process generated them.
// If another process did, they may belong to a cluster that is in use, so it returns fault.Conflict.
func (m *Manager) discardAttempt(ctx context.Context, cluster string) error {
	if _, own := ownAttempts.Load(cluster); own {
		return m.token.DiscardSetup(ctx, cluster)
	}
	labels, err := m.token.SetupLabels(ctx, cluster)
	if err != nil || len(labels) == 0 {
		return err
	}
	return fault.New(fault.Conflict, "hsmops.Provision", fmt.Sprintf("the keys %s come from an earlier setup attempt "+
		"(%s) and cannot be wrapped for custodians; only if that setup was never confirmed, delete them with the "+
		"vendor utility and repeat setup; otherwise they protect that cluster's data, so use another partition",
		strings.Join(labels, ", "), cluster))
}

// provisionForCustodians generates the cluster's keys in an HSM without trusted wrapping, and stores the custodians'
// copy in c.Keys. The keys of an earlier setup attempt cannot be wrapped again, so they must be deleted first.
func (m *Manager) provisionForCustodians(ctx context.Context, c *entity.Custodians) error {
	if m.identity.KeysOf != "" {
		if err := m.discardAttempt(ctx, m.identity.KeysOf); err != nil {
			return err
		}
	}
	there, err := m.token.Provisioned(ctx)
	if err != nil {
		return err
	}
	if !there { // otherwise ProvisionFor rejects the existing keys
		serial, err := m.token.Serial(ctx)
		if err != nil {
			return err
		}
		if err := m.recordEmpty(serial); err != nil {
			return err
		}
	}
	transfer, err := m.token.ProvisionFor(ctx, hsm.Recipient{Key: c.PublicKey, OAEPHash: algs.SHA256})
	if err != nil {
		return err
	}
	c.Keys = []entity.CustodianKeys{{Generation: 1, Transfer: fromTransfer(&transfer)}}
	first := &c.Keys[0]
	if first.Proof, err = derive.CustodianProof(ctx, m.token, 1, c.ProofInput(first)...); err != nil {
		return fmt.Errorf("authenticate the custodians' copy: %w", err)
	}
	return nil
}
