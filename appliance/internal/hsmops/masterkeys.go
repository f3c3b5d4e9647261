package hsmops

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"cryptoserve/appliance/config"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
)

// MasterKeys performs the engine's operations on the master keys in an open HSM, and transfers them to joining nodes.
type MasterKeys struct{ m *Manager }

// MasterKeys returns the master key operations of the open HSM.
func (m *Manager) MasterKeys() MasterKeys { return MasterKeys{m} }

// MasterKeys returns the check values of the master keys in the HSM, by generation.
func (k MasterKeys) MasterKeys() map[uint32]entity.KeyCheckValues {
	list := map[uint32]entity.KeyCheckValues{}
	for generation, kcvs := range k.m.token.Generations() {
		list[generation] = CheckValues(kcvs)
	}
	return list
}

// FindMasterKeys searches the HSM for a master key generation and loads it.
func (k MasterKeys) FindMasterKeys(ctx context.Context, generation uint32) error {
	return hsm.Explain(k.m.token.FindGeneration(ctx, generation))
}

// GenerateMasterKey creates the keys of a new master key generation in the HSM.
func (k MasterKeys) GenerateMasterKey(ctx context.Context, generation uint32) error {
	_, err := k.m.token.MakeGeneration(ctx, generation)
	return hsm.Explain(err)
}

// CanGenerateMasterKey verifies that the HSM's profile and existing objects allow creating the keys of a new master key
// generation.
func (k MasterKeys) CanGenerateMasterKey(ctx context.Context, generation uint32) error {
	return hsm.Explain(k.m.token.CanMakeGeneration(ctx, generation))
}

// CanWrapMasterKey checks that the security officer PIN, which wrapping requires, can be read. It does not log in with
// the PIN.
func (k MasterKeys) CanWrapMasterKey() error {
	pin, err := k.m.cfg.ReadSOPIN()
	pin.Destroy()
	return err
}

// MasterKeyCreator reports which cluster created the HSM objects of a master key generation.
func (k MasterKeys) MasterKeyCreator(ctx context.Context, generation uint32) (keys.Creator, error) {
	creator, err := k.m.token.Creator(ctx, generation)
	return creator, hsm.Explain(err)
}

// InheritedKeys reports whether the cluster started with another cluster's master key.
func (k MasterKeys) InheritedKeys() bool { return k.m.hsmCluster().Inherited }

// RequestMasterKey generates a transport key pair in the HSM. It returns a request, signed with the node key, for
// another node to wrap a master key generation under the transport key.
func (k MasterKeys) RequestMasterKey(ctx context.Context, generation uint32) (in entity.MasterRequest, err error) {
	keys, err := k.m.token.PrepareGeneration(ctx)
	if errors.Is(err, hsm.ErrNoTransfer) {
		return in, fault.Wrap(fault.Unavailable, "appliance.master-key",
			fmt.Sprintf("the HSM has no %s, and its PKCS#11 module cannot import existing keys from other HSMs; use "+
				"the vendor's tool to copy the keys of generation %d from a node that has them, or, if the cluster has "+
				"custodians and the generation is active, run 'cryptoserved recover --config CONFIG BACKUP' into this HSM from an offline host",
				hsm.LabelOf(hsm.LabelMaster, generation), generation), err)
	}
	if err != nil {
		return in, hsm.Explain(err)
	}
	return k.signRequest(ctx, generation, &keys)
}

func (k MasterKeys) signRequest(
	ctx context.Context, generation uint32, keys *hsm.JoinKeys,
) (in entity.MasterRequest, err error) {
	in = entity.MasterRequest{NodeKey: keys.Node, JoinKey: keys.Join, OAEP: string(keys.OAEPHash)}
	in.Signature, err = k.m.token.SignAsNode(ctx, in.Digest(k.m.identity.ClusterID, k.m.identity.NodeID, generation))
	return in, err
}

// WrapMasterKey wraps the keys of a master key generation for another node's HSM. It logs in as the security officer to
// mark the requester's public key as trusted.
func (k MasterKeys) WrapMasterKey(
	ctx context.Context, generation uint32, in *entity.MasterRequest,
) (entity.KeyTransfer, error) {
	transfer, err := k.m.transferKeys(ctx, generation, in.JoinKey, algs.Name(in.OAEP))
	return transfer, hsm.Explain(err)
}

// ReceiveMasterKey unwraps the keys of a master key generation into the HSM.
func (k MasterKeys) ReceiveMasterKey(ctx context.Context, generation uint32, in *entity.KeyTransfer) error {
	return hsm.Explain(k.m.token.ReceiveGeneration(ctx, generation, ToTransfer(in)))
}

// DropMasterKey deletes the keys of a master key generation from the HSM.
func (k MasterKeys) DropMasterKey(ctx context.Context, generation uint32) error {
	return hsm.Explain(k.m.token.DropGeneration(ctx, generation))
}

// DiscardMasterKey deletes the keys of a canceled rotation from the HSM.
func (k MasterKeys) DiscardMasterKey(ctx context.Context, generation uint32) error {
	return hsm.Explain(k.m.token.DiscardGeneration(ctx, generation))
}

// TransferKeys wraps the cluster's keys for a joining node.
func (k MasterKeys) TransferKeys(ctx context.Context, joinKey []byte, hash algs.Name) (entity.KeyTransfer, error) {
	return k.m.transferKeys(ctx, 1, joinKey, hash)
}

// transferKeys wraps the keys of a master key generation under joinKey, the receiving HSM's public key. It first logs
// in briefly as the security officer to mark joinKey as trusted.
func (m *Manager) transferKeys(
	ctx context.Context, generation uint32, joinKey []byte, hash algs.Name,
) (entity.KeyTransfer, error) {
	t, err := m.token.TransferGeneration(ctx, generation, joinKey, hash, func(_ context.Context, label string) error {
		return TrustKey(m.cfg, label, hsm.JoinFingerprint(joinKey))
	})
	if err != nil {
		return entity.KeyTransfer{}, err
	}
	return fromTransfer(&t), nil
}

// fromTransfer converts wrapped keys to their form in the replicated state.
func fromTransfer(t *hsm.Transfer) entity.KeyTransfer {
	return entity.KeyTransfer{
		Master: t.Master, WrapPrivate: t.WrapPrivate, WrapSecret: t.WrapSecret, Check: CheckValues(t.KeyCheckValues),
		OAEP: string(t.OAEPHash),
	}
}

// KeyCheckValues returns the check values of the cluster keys in the HSM.
func (k MasterKeys) KeyCheckValues() entity.KeyCheckValues {
	return CheckValues(k.m.token.KeyCheckValues())
}

// CheckValues converts key check values to their form in the replicated state.
func CheckValues(c hsm.KCVs) entity.KeyCheckValues { return entity.KeyCheckValues(c) }

// ToTransfer converts wrapped keys from their form in the replicated state to an hsm.Transfer.
func ToTransfer(t *entity.KeyTransfer) hsm.Transfer {
	return hsm.Transfer{
		OAEPHash: algs.Name(t.OAEP), Master: t.Master, WrapPrivate: t.WrapPrivate, WrapSecret: t.WrapSecret,
		KeyCheckValues: hsm.KCVs(t.Check),
	}
}

// TrustKey logs in as the security officer and marks a joining node's public key as trusted (see hsm.Trust). The HSM
// must be open in this process. A rejected PIN is never retried by this process, and the error then wraps hsm.ErrPIN.
func TrustKey(c config.HSMConfig, label string, fingerprint [sha256.Size]byte) error {
	const op = "appliance.TrustKey"
	pin, err := c.ReadSOPIN()
	if err != nil {
		return err
	}
	defer pin.Destroy()
	store := c.SoftHSMDir
	c.SoftHSMDir = "" // do not reopen the SoftHSM2 store: that repairs its files, which is unsafe while in use
	token, _, err := c.ClientConfig()
	if err == nil && store != "" {
		token.Env, err = softhsm.Env(store)
	}
	if err != nil {
		return fault.Wrap(fault.HSMUnavailable, op, "invalid HSM configuration", err)
	}
	token.PIN = pin
	err = hsm.Trust(token, label, fingerprint)
	if errors.Is(err, hsm.ErrPIN) {
		return fault.Wrap(fault.HSMUnavailable, op,
			"the HSM rejected or blocked the security officer PIN; it will not be retried until hsm.so_pin_file "+
				"changes", err)
	}
	return err
}
