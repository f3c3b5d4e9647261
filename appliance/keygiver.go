package appliance

import (
	"context"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/directory"
	"cryptoserve/hsm"
)

// keyGiver is the token as the engine's KeyGiver.
type keyGiver struct{ node *node }

// TransferKeys has the token wrap the cluster's keys for a joining node.
func (g keyGiver) TransferKeys(ctx context.Context, joinKey []byte, hash algs.Name) (directory.KeyTransfer, error) {
	return g.node.transferKeys(ctx, 1, joinKey, hash)
}

// transferKeys has the token wrap the keys of a generation for another token. The security officer makes this one trust the join key in a
// short session.
func (n *node) transferKeys(ctx context.Context, generation uint32, joinKey []byte, hash algs.Name) (directory.KeyTransfer, error) {
	t, err := n.hsm.TransferGeneration(ctx, generation, joinKey, hash, func(_ context.Context, label string) error {
		return TrustKey(n.cfg.HSM, label, hsm.JoinFingerprint(joinKey))
	})
	if err != nil {
		return directory.KeyTransfer{}, err
	}
	return directory.KeyTransfer{
		Master: t.Master, WrapPrivate: t.WrapPrivate, WrapSecret: t.WrapSecret, Check: checkValues(t.KeyCheckValues), OAEP: string(t.OAEPHash),
	}, nil
}

// KeyCheckValues says which keys the token has.
func (g keyGiver) KeyCheckValues() directory.KeyCheckValues {
	return checkValues(g.node.hsm.KeyCheckValues())
}
