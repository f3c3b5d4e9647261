package hsmops

import (
	"context"
	"fmt"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/record/directory"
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
func (k MasterKeys) RequestEscrow(ctx context.Context, generation uint32) (directory.MasterRequest, error) {
	keys, err := k.m.token.PrepareEscrow(ctx)
	if err != nil {
		return directory.MasterRequest{}, hsm.Explain(err)
	}
	return k.signRequest(ctx, generation, &keys)
}

// EscrowMasterKey generates a master key generation, wraps it for the recipients and passes the copies to save. It
// stores the keys in the HSM only if save succeeds.
func (k MasterKeys) EscrowMasterKey(
	ctx context.Context, generation uint32, recipients []directory.MasterRequest,
	save func([]directory.KeyTransfer) error,
) error {
	var to []hsm.Recipient
	for _, r := range recipients {
		to = append(to, hsm.Recipient{Key: r.JoinKey, OAEPHash: algs.Name(r.OAEP)})
	}
	return hsm.Explain(k.m.token.MakeGenerationFor(ctx, generation, to, func(copies []hsm.Transfer) error {
		var list []directory.KeyTransfer
		for i := range copies {
			list = append(list, fromTransfer(&copies[i]))
		}
		return save(list)
	}))
}

// provisionForCustodians generates the cluster's keys in an HSM without trusted wrapping, and stores the custodians'
// copy in c.Keys.
//
// The keys of an earlier, unconfirmed setup attempt cannot be wrapped again, so it replaces them. They have not
// encrypted any user data.
func (m *Manager) provisionForCustodians(ctx context.Context, c *directory.Custodians) error {
	if m.identity.KeysOf != "" {
		if err := m.token.DiscardSetup(ctx, m.identity.KeysOf); err != nil {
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
	first := directory.CustodianKeys{Generation: 1, Transfer: fromTransfer(&transfer)}
	if first.Proof, err = derive.CustodianProof(ctx, m.token, 1, c.ProofInput(&first)...); err != nil {
		return fmt.Errorf("authenticate the custodians' copy: %w", err)
	}
	c.Keys = []directory.CustodianKeys{first}
	return nil
}
