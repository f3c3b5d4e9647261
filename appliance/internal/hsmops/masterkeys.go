package hsmops

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"cryptoserve/appliance/config"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
)

// MasterKeys performs the engine's operations on the master keys in an open HSM, and transfers them to joining nodes.
type MasterKeys struct{ m *Manager }

// MasterKeys returns the master key operations of the open HSM.
func (m *Manager) MasterKeys() MasterKeys { return MasterKeys{m} }

// MasterKeys returns the check values of the generations that the token has.
func (k MasterKeys) MasterKeys() map[uint32]directory.KeyCheckValues {
	list := map[uint32]directory.KeyCheckValues{}
	for generation, kcvs := range k.m.token.Generations() {
		list[generation] = CheckValues(kcvs)
	}
	return list
}

// FindMasterKeys loads what the token has by now.
func (k MasterKeys) FindMasterKeys(ctx context.Context) error {
	return hsm.Explain(k.m.token.Load(ctx))
}

// GenerateMasterKey makes a generation in the token.
func (k MasterKeys) GenerateMasterKey(ctx context.Context, generation uint32) error {
	_, err := k.m.token.MakeGeneration(ctx, generation)
	return hsm.Explain(err)
}

// CanGenerateMasterKey checks the profile and the existing objects.
func (k MasterKeys) CanGenerateMasterKey(ctx context.Context, generation uint32) error {
	return hsm.Explain(k.m.token.CanMakeGeneration(ctx, generation))
}

// CanWrapMasterKey checks that the SO PIN is available. It does not try the PIN.
func (k MasterKeys) CanWrapMasterKey() error {
	pin, err := k.m.cfg.ReadSOPIN()
	pin.Destroy()
	return err
}

// MasterKeyCreator reads the cluster ID of a generation's objects.
func (k MasterKeys) MasterKeyCreator(ctx context.Context, generation uint32) (keys.Creator, error) {
	creator, err := k.m.token.Creator(ctx, generation)
	return creator, hsm.Explain(err)
}

// InheritedKeys reports whether the cluster started with another cluster's master key.
func (k MasterKeys) InheritedKeys() bool { return k.m.hsmCluster().Inherited }

// RequestMasterKey has the token make a pair for the keys, and the node key sign the request.
func (k MasterKeys) RequestMasterKey(ctx context.Context, generation uint32) (in directory.MasterRequest, err error) {
	keys, err := k.m.token.PrepareGeneration(ctx)
	if errors.Is(err, hsm.ErrNoTransfer) {
		return in, fault.Wrap(fault.Unavailable, "appliance.master-key",
			fmt.Sprintf("the token has no %s, and its module takes no keys from "+
				"other tokens: copy the keys of generation %d from the token of a node that has them, with the vendor's tool",
				hsm.LabelOf(hsm.LabelMaster, generation), generation), err)
	}
	if err != nil {
		return in, hsm.Explain(err)
	}
	in = directory.MasterRequest{NodeKey: keys.Node, JoinKey: keys.Join, OAEP: string(keys.OAEPHash)}
	in.Signature, err = k.m.token.SignAsNode(ctx, in.Digest(k.m.identity.ClusterID, k.m.identity.NodeID, generation))
	return in, err
}

// WrapMasterKey has the token wrap a generation for another node's. The security officer makes it trust the key that
// asks.
func (k MasterKeys) WrapMasterKey(
	ctx context.Context, generation uint32, in *directory.MasterRequest,
) (directory.KeyTransfer, error) {
	transfer, err := k.m.transferKeys(ctx, generation, in.JoinKey, algs.Name(in.OAEP))
	return transfer, hsm.Explain(err)
}

// ReceiveMasterKey brings the keys into the token.
func (k MasterKeys) ReceiveMasterKey(ctx context.Context, generation uint32, in *directory.KeyTransfer) error {
	return hsm.Explain(k.m.token.ReceiveGeneration(ctx, generation, ToTransfer(in)))
}

// DropMasterKey deletes a generation from the token.
func (k MasterKeys) DropMasterKey(ctx context.Context, generation uint32) error {
	return hsm.Explain(k.m.token.DropGeneration(ctx, generation))
}

// DiscardMasterKey deletes the keys of a canceled rotation from the HSM.
func (k MasterKeys) DiscardMasterKey(ctx context.Context, generation uint32) error {
	return hsm.Explain(k.m.token.DiscardGeneration(ctx, generation))
}

// TransferKeys has the token wrap the cluster's keys for a joining node.
func (k MasterKeys) TransferKeys(ctx context.Context, joinKey []byte, hash algs.Name) (directory.KeyTransfer, error) {
	return k.m.transferKeys(ctx, 1, joinKey, hash)
}

// transferKeys has the token wrap the keys of a generation for another token. The security officer makes this one trust
// the join key in a short session.
func (m *Manager) transferKeys(
	ctx context.Context, generation uint32, joinKey []byte, hash algs.Name,
) (directory.KeyTransfer, error) {
	t, err := m.token.TransferGeneration(ctx, generation, joinKey, hash, func(_ context.Context, label string) error {
		return TrustKey(m.cfg, label, hsm.JoinFingerprint(joinKey))
	})
	if err != nil {
		return directory.KeyTransfer{}, err
	}
	return directory.KeyTransfer{
		Master: t.Master, WrapPrivate: t.WrapPrivate, WrapSecret: t.WrapSecret, Check: CheckValues(t.KeyCheckValues),
		OAEP: string(t.OAEPHash),
	}, nil
}

// KeyCheckValues says which keys the token has.
func (k MasterKeys) KeyCheckValues() directory.KeyCheckValues {
	return CheckValues(k.m.token.KeyCheckValues())
}

// CheckValues converts key check values to their form in the replicated state.
func CheckValues(c hsm.KCVs) directory.KeyCheckValues { return directory.KeyCheckValues(c) }

// ToTransfer is the keys of a record as the token takes them.
func ToTransfer(t *directory.KeyTransfer) hsm.Transfer {
	return hsm.Transfer{
		OAEPHash: algs.Name(t.OAEP), Master: t.Master, WrapPrivate: t.WrapPrivate, WrapSecret: t.WrapSecret,
		KeyCheckValues: hsm.KCVs(t.Check),
	}
}

// TrustKey has the security officer of the token mark a join key as trusted (hsm.Trust). A PIN that the token refused
// is never tried again by this process; ErrPIN is in that error's chain. The token must be open in this process.
func TrustKey(c config.HSMConfig, label string, fingerprint [sha256.Size]byte) error {
	const op = "appliance.TrustKey"
	pin, err := c.ReadSOPIN()
	if err != nil {
		return err
	}
	defer pin.Destroy()
	store := c.SoftHSMDir
	c.SoftHSMDir = "" // opening the store repairs its files, which is not safe while the token is in use
	token, _, err := c.ClientConfig()
	if err == nil && store != "" {
		token.Env, err = softhsm.Env(store)
	}
	if err != nil {
		return fault.Wrap(fault.HSMUnavailable, op, "the token's configuration cannot be used", err)
	}
	token.PIN = pin
	err = hsm.Trust(token, label, fingerprint)
	if errors.Is(err, hsm.ErrPIN) {
		return fault.Wrap(fault.HSMUnavailable, op,
			"the token refused the PIN of the security officer, or would not have it tried; it is "+
				"not tried again before hsm.so_pin_file changes", err)
	}
	return err
}
