package engine

import (
	"cmp"
	"context"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kem"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
)

// dek returns a version's data key. If the key is not cached, dek derives it or decrypts the stored copy. The caller
// must release the key.
func (e *Engine) dek(ctx context.Context, v *keys.Version) (*cachedKey[sensitive.Bytes], error) {
	return loadKey(ctx, e.deks, v.ID, v, func(ctx context.Context) (sensitive.Bytes, error) {
		return derive.Material(ctx, e.hsm, v)
	})
}

// hmacKeySuffix distinguishes a version's HMAC key from its data key in the key cache.
const hmacKeySuffix = "/hmac"

// hmacKey returns a version's second key, with which transit requests compute HMACs. The caller must release it.
func (e *Engine) hmacKey(ctx context.Context, v *keys.Version) (*cachedKey[sensitive.Bytes], error) {
	return loadKey(ctx, e.deks, v.ID+hmacKeySuffix, v, func(ctx context.Context) (sensitive.Bytes, error) {
		return derive.HMACKey(ctx, e.hsm, v)
	})
}

// dekFor is like dek, but if v is the active version it also remembers the key in the cached authorization decision p.
// Later calls that use p then skip the key cache lookup.
func (e *Engine) dekFor(ctx context.Context, p *plan, v *keys.Version) (*cachedKey[sensitive.Bytes], error) {
	if v != p.active {
		return e.dek(ctx, v)
	}
	if h := p.dek.Load(); h != nil && e.deks.usable() && h.acquire() {
		e.deks.hits.Add(1)
		return h, nil
	}
	h, err := e.dek(ctx, v)
	if err == nil && mayCache(v) {
		p.dek.Store(h)
	}
	return h, err
}

// signingKey returns the private key of a host-protected signing key version. The caller must release it.
func (e *Engine) signingKey(ctx context.Context, v *keys.Version) (*cachedKey[*signature.PrivateKey], error) {
	return loadKey(ctx, e.signingKeys, v.ID, v, func(ctx context.Context) (*signature.PrivateKey, error) {
		return unsealPrivateKey(ctx, e, v, v.Algorithm, signature.ParsePrivate)
	})
}

// decryptionKey returns the private key of a host-protected version used for decapsulation, key agreement or
// decryption. The caller must release it.
func (e *Engine) decryptionKey(ctx context.Context, v *keys.Version) (*cachedKey[*kem.PrivateKey], error) {
	return loadKey(ctx, e.decryptionKeys, v.ID, v, func(ctx context.Context) (*kem.PrivateKey, error) {
		return unsealPrivateKey(ctx, e, v, cmp.Or(oaepOf[v.Algorithm], v.Algorithm), kem.ParsePrivate)
	})
}

// loadKey returns a version's key from cache c, or calls load if the key is not cached. The loaded key is cached only
// if the version's state allows caching (see mayCache).
func loadKey[K destroyer](
	ctx context.Context, c *keyCache[K], id string, v *keys.Version, load func(context.Context) (K, error),
) (*cachedKey[K], error) {
	of := keyOwner{tenant: v.Tenant, keyID: v.ID}
	if !mayCache(v) {
		return c.loadUncached(ctx, of, load)
	}
	h, err := c.cached(id)
	if h != nil || err != nil {
		return h, err
	}
	return c.get(ctx, id, of, load)
}

// unsealPrivateKey decrypts and parses a version's private key.
func unsealPrivateKey[K any](
	ctx context.Context, e *Engine, v *keys.Version, algorithm algs.Name, parse func(algs.Name, []byte) (K, error),
) (K, error) {
	var none K
	private, err := derive.Material(ctx, e.hsm, v)
	if err != nil {
		return none, err
	}
	defer private.Destroy()
	key, err := parse(algorithm, private.Reveal())
	if err != nil {
		return none, fault.Wrap(fault.Internal, "engine.keys", "", err)
	}
	return key, nil
}
