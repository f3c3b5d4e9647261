package encryption

import (
	"context"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/keys"
)

// unusableLegacyCause returns the reason why a key imported from upstream CryptoServe cannot decrypt in p's context, or
// "" if it can.
func unusableLegacyCause(k *keys.LegacyKey, p *keyuse.Plan) fault.Cause {
	switch {
	case k == nil || k.Context != p.Context.Name:
		return CauseKey
	case !k.State.Allows(keys.Process), p.Tenant.LegacyMaster(k.Master).Scheduled():
		return CauseKeyState
	default:
		return ""
	}
}

// legacyKey returns the decryption key for a ciphertext whose key k was imported from upstream CryptoServe. It is the
// counterpart of keyForFrame for imported keys.
func (s *Service) legacyKey(
	ctx context.Context, p *keyuse.Plan, k *keys.LegacyKey, o *DecryptedFrame,
) (frameKey, fault.Cause, error) {
	f := &o.Frame
	if cause := unusableLegacyCause(k, p); cause != "" {
		return frameKey{}, cause, s.base.RequireReadable()
	}
	row, ok := algs.Of(f.Algorithm, algs.ClassAEAD, algs.ClassHybrid)
	// An imported key pair decrypts only upstream hybrid ciphertexts that use the pair's algorithm. An imported
	// symmetric key decrypts all other ciphertexts in formats 1 to 3.
	if !ok || f.Format > 3 || f.OriginalHybrid != (k.Algorithm != "") || f.OriginalHybrid &&
		k.Algorithm != f.Algorithm {
		return frameKey{}, causeAlgorithm, nil
	}
	o.Row = row
	if err := s.fips.Check(row, algs.Process); err != nil {
		return frameKey{}, "", err
	}
	o.KeyID, o.legacy, o.imported = f.KeyID, true, k
	if f.OriginalHybrid {
		return s.legacySharedSecret(ctx, k, o)
	}
	d, err := s.keyring.LegacyDEK(ctx, p.Tenant, k, f.LegacyKeyBytes())
	return frameKey{cached: d}, "", err
}

// openWithReplaced tries the key versions that later imports replaced, after a decryption has failed. It returns that
// failure unless one of them decrypts the ciphertext.
func (s *Service) openWithReplaced(ctx context.Context, p *keyuse.Plan, o *DecryptedFrame, in *DecryptRequest, failure error) error {
	for _, id := range keys.LegacyIDs(o.Frame.KeyID)[1:] {
		attempt := DecryptedFrame{Frame: o.Frame}
		key, cause, err := s.legacyKey(ctx, p, p.Tenant.LegacyKey(id), &attempt)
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
func (s *Service) legacySharedSecret(
	ctx context.Context, k *keys.LegacyKey, o *DecryptedFrame,
) (frameKey, fault.Cause, error) {
	private, err := s.keyring.LegacyDecryptionKey(ctx, k)
	if err != nil {
		return frameKey{}, "", err
	}
	defer private.Release()
	shared, err := private.Key.Decapsulate(o.Frame.Encapsulated)
	if err != nil {
		return frameKey{}, causeCommitment, nil
	}
	return frameKey{shared: shared}, "", nil
}
