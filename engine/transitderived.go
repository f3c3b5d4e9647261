package engine

import (
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// A derived Ed25519 transit key has one key pair for each version and derivation context.

// derivedSigningKey returns the private key for a derivation context. The caller must destroy it.
func (e *Engine) derivedSigningKey(ctx context.Context, v *keys.Version, derivation []byte) (*signature.PrivateKey, error) {
	parent, err := e.signingKey(ctx, v)
	if err != nil {
		return nil, err
	}
	defer parent.release()
	return parent.key.Derive(derivation)
}

func (e *Engine) signDerived(ctx context.Context, v *keys.Version, derivation, message []byte) (signed, public []byte, err error) {
	key, err := e.derivedSigningKey(ctx, v, derivation)
	if err != nil {
		return nil, nil, err
	}
	defer key.Destroy()
	signed, err = key.Sign(message, signature.Options{})
	return signed, key.Public(), err
}

func (e *Engine) derivedPublicKey(ctx context.Context, v *keys.Version, derivation []byte) (*signature.PublicKey, error) {
	key, err := e.derivedSigningKey(ctx, v, derivation)
	if err != nil {
		return nil, err
	}
	defer key.Destroy()
	return signature.ParsePublic(v.Algorithm, key.Public())
}

// derivePublicKeys sets info.DerivedPublic. That needs the private keys, so it skips the versions that may not be used.
func (e *Engine) derivePublicKeys(ctx context.Context, c *usecase.Call, info *TransitKeyInfo, derivation []byte) error {
	if len(derivation) == 0 || !info.Signs || !info.Properties().Derived {
		return nil
	}
	p, err := e.transitPlanFor(c, rbac.Verify, info.Name())
	if err != nil {
		return err
	}
	ctx, info.DerivedPublic = p.withCaller(ctx, c), map[string][]byte{}
	for _, v := range info.Versions {
		if ctx.Err() != nil {
			return errBatchCanceled
		}
		if p.mayProcess(v) {
			public, err := e.derivedPublicKey(ctx, v, derivation)
			if err != nil {
				return err
			}
			info.DerivedPublic[v.ID] = public.Bytes()
		}
	}
	return nil
}
