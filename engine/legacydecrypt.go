package engine

import (
	"context"
	"fmt"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kem"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/upstream"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
)

// unusableLegacyCause returns the reason why a key imported from upstream CryptoServe cannot decrypt in p's context, or
// "" if it can.
func unusableLegacyCause(k *keys.LegacyKey, p *plan) fault.Cause {
	switch {
	case k == nil || k.Context != p.context.Name:
		return causeKey
	case !k.State.Allows(keys.Process), p.tenant.LegacyMaster(k.Master).Scheduled():
		return causeKeyState
	default:
		return ""
	}
}

// legacyKey returns the decryption key for a ciphertext whose key k was imported from upstream CryptoServe. It is the
// counterpart of keyForFrame for imported keys.
func (e *Engine) legacyKey(
	ctx context.Context, p *plan, k *keys.LegacyKey, o *decryptedFrame,
) (frameKey, fault.Cause, error) {
	f := &o.frame
	if cause := unusableLegacyCause(k, p); cause != "" {
		return frameKey{}, cause, e.base.RequireReadable()
	}
	row, ok := algs.Of(f.Algorithm, algs.ClassAEAD, algs.ClassHybrid)
	// An imported key pair decrypts only upstream hybrid ciphertexts that use the pair's algorithm. An imported
	// symmetric key decrypts all other ciphertexts in formats 1 to 3.
	if !ok || f.Format > 3 || f.OriginalHybrid != (k.Algorithm != "") || f.OriginalHybrid &&
		k.Algorithm != f.Algorithm {
		return frameKey{}, causeAlgorithm, nil
	}
	o.row = row
	if err := e.checkFIPS(row, algs.Process); err != nil {
		return frameKey{}, "", err
	}
	o.keyID, o.legacy, o.imported = f.KeyID, true, k
	if f.OriginalHybrid {
		return e.legacySharedSecret(ctx, k, o)
	}
	size := f.LegacyKeyBytes()
	derived := upstream.Version{Context: k.Context, Tenant: k.OriginalTenant, Number: k.Number}
	of := keyOwner{tenant: k.Tenant, keyID: k.KeyID, legacy: k.Master}
	info := derived.Info(size)
	d, err := e.deks.get(ctx, fmt.Sprintf("legacy/%d/%s/%s", k.Master, k.Tenant, info), of,
		func(ctx context.Context) (sensitive.Bytes, error) {
			master := p.tenant.LegacyMaster(k.Master)
			if master == nil {
				return sensitive.Bytes{}, fault.New(fault.Internal, "engine.legacy", "the imported master key is missing")
			}
			return e.hsm.LegacyExpand(ctx, master.Number, master.Wrapped, master.KCV, info, size)
		})
	return frameKey{cached: d}, "", err
}

// openWithReplaced tries the key versions that later imports replaced, after a decryption has failed. It returns that
// failure unless one of them decrypts the ciphertext.
func (e *Engine) openWithReplaced(ctx context.Context, p *plan, o *decryptedFrame, in *DecryptRequest, failure error) error {
	for _, id := range keys.LegacyIDs(o.frame.KeyID)[1:] {
		attempt := decryptedFrame{frame: o.frame}
		key, cause, err := e.legacyKey(ctx, p, p.tenant.LegacyKey(id), &attempt)
		if err != nil {
			return err
		}
		if cause == "" && attempt.openWith(key, in) == nil {
			*o = attempt
			return nil
		}
	}
	return failure
}

// legacySharedSecret decapsulates the shared secret of a hybrid ciphertext created by upstream CryptoServe.
func (e *Engine) legacySharedSecret(
	ctx context.Context, k *keys.LegacyKey, o *decryptedFrame,
) (frameKey, fault.Cause, error) {
	of := keyOwner{tenant: k.Tenant, keyID: k.KeyID, legacy: k.Master}
	private, err := e.decryptionKeys.get(ctx, "legacy/"+k.Tenant+"/"+k.KeyID, of,
		func(ctx context.Context) (*kem.PrivateKey, error) {
			expanded, err := derive.Unseal(ctx, e.hsm, legacyPairOwner(k), k.Sealed)
			if err != nil {
				return nil, err
			}
			defer expanded.Destroy()
			key, err := kem.ParseExpanded(k.Algorithm, expanded.Reveal())
			if err != nil {
				return nil, fault.Wrap(fault.Internal, "engine.legacy", "", err)
			}
			return key, nil
		})
	if err != nil {
		return frameKey{}, "", err
	}
	defer private.release()
	shared, err := private.key.Decapsulate(o.frame.Encapsulated)
	if err != nil {
		return frameKey{}, causeCommitment, nil
	}
	return frameKey{shared: shared}, "", nil
}
