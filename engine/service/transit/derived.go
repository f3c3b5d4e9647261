package transit

import (
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/usecase"
)

// A derived Ed25519 transit key has one key pair for each version and derivation context.

// derivedSigningKey returns the private key for a derivation context. The caller must destroy it.
func (s *Service) derivedSigningKey(ctx context.Context, v *keys.Version, derivation []byte) (*signature.PrivateKey, error) {
	parent, err := s.keyring.SigningKey(ctx, v)
	if err != nil {
		return nil, err
	}
	defer parent.Release()
	return parent.Key.Derive(derivation)
}

func (s *Service) signDerived(ctx context.Context, v *keys.Version, derivation, message []byte) (signed, public []byte, err error) {
	key, err := s.derivedSigningKey(ctx, v, derivation)
	if err != nil {
		return nil, nil, err
	}
	defer key.Destroy()
	signed, err = key.Sign(message, signature.Options{})
	return signed, key.Public(), err
}

func (s *Service) derivedPublicKey(ctx context.Context, v *keys.Version, derivation []byte) (*signature.PublicKey, error) {
	key, err := s.derivedSigningKey(ctx, v, derivation)
	if err != nil {
		return nil, err
	}
	defer key.Destroy()
	return signature.ParsePublic(v.Algorithm, key.Public())
}

// derivePublicKeys sets info.DerivedPublic. That needs the private keys, so it skips the versions that may not be used.
func (s *Service) derivePublicKeys(ctx context.Context, c *usecase.Call, info *KeyInfo, derivation []byte) error {
	if len(derivation) == 0 || !info.Signs || !info.Properties().Derived {
		return nil
	}
	p, err := s.transitPlanFor(c, rbac.Verify, info.Name())
	if err != nil {
		return err
	}
	ctx, info.DerivedPublic = p.WithCaller(ctx, c), map[string][]byte{}
	for _, v := range info.Versions {
		if ctx.Err() != nil {
			return encryption.ErrBatchCanceled
		}
		if p.MayProcess(v) {
			public, err := s.derivedPublicKey(ctx, v, derivation)
			if err != nil {
				return err
			}
			info.DerivedPublic[v.ID] = public.Bytes()
		}
	}
	return nil
}
