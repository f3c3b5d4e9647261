package keyring

import (
	"cmp"
	"context"
	"crypto/subtle"
	"fmt"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kem"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/upstream"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/usecase"
)

// DEK returns a version's data key. If the key is not cached, DEK derives it or decrypts the stored copy. The caller
// must release the key.
func (s *Service) DEK(ctx context.Context, version *keys.Version) (*CachedKey[sensitive.Bytes], error) {
	return loadKey(ctx, s.deks, version.ID, version, func(ctx context.Context) (sensitive.Bytes, error) {
		return derive.Material(ctx, s.hsm, version)
	})
}

// hmacKeySuffix distinguishes a version's HMAC key from its data key in the key cache.
const hmacKeySuffix = "/hmac"

// HMACKey returns a version's second key, with which transit requests compute HMACs. The caller must release it.
func (s *Service) HMACKey(ctx context.Context, v *keys.Version) (*CachedKey[sensitive.Bytes], error) {
	return loadKey(ctx, s.deks, v.ID+hmacKeySuffix, v, func(ctx context.Context) (sensitive.Bytes, error) {
		return derive.HMACKey(ctx, s.hsm, v)
	})
}

// SigningKey returns the private key of a host-protected signing key version. The caller must release it.
func (s *Service) SigningKey(ctx context.Context, v *keys.Version) (*CachedKey[*signature.PrivateKey], error) {
	return loadKey(ctx, s.signingKeys, v.ID, v, func(ctx context.Context) (*signature.PrivateKey, error) {
		return unsealPrivateKey(ctx, s, v, v.Algorithm, signature.ParsePrivate)
	})
}

// DecryptionKey returns the private key of a host-protected version used for decapsulation, key agreement or
// decryption. The caller must release it.
func (s *Service) DecryptionKey(ctx context.Context, v *keys.Version) (*CachedKey[*kem.PrivateKey], error) {
	return loadKey(ctx, s.decryptionKeys, v.ID, v, func(ctx context.Context) (*kem.PrivateKey, error) {
		return unsealPrivateKey(ctx, s, v, cmp.Or(keyref.OAEPOf[v.Algorithm], v.Algorithm), kem.ParsePrivate)
	})
}

// loadKey returns a version's key from the cache, or calls load if the key is not cached. The loaded key is cached only
// if the version's state allows caching (see MayCache).
func loadKey[K destroyer](
	ctx context.Context, cache *keyCache[K], id string, version *keys.Version, load func(context.Context) (K, error),
) (*CachedKey[K], error) {
	owner := keyOwner{tenant: version.Tenant, keyID: version.ID}
	if !MayCache(version) {
		return cache.loadUncached(ctx, owner, load)
	}

	key, err := cache.cached(id)
	if key != nil || err != nil {
		return key, err
	}

	return cache.get(ctx, id, owner, load)
}

// unsealPrivateKey decrypts and parses a version's private key.
func unsealPrivateKey[K any](
	ctx context.Context, e *Service, v *keys.Version, algorithm algs.Name, parse func(algs.Name, []byte) (K, error),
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

// LegacyDEK is like DEK for a key of the given size that was imported from upstream CryptoServe.
func (s *Service) LegacyDEK(ctx context.Context, tenant usecase.TenantView, k *keys.LegacyKey, size int) (*CachedKey[sensitive.Bytes], error) {
	derived := upstream.Version{Context: k.Context, Tenant: k.OriginalTenant, Number: k.Number}
	if k.WithoutTenant {
		derived.Derivation = upstream.WithoutTenant
	}

	of := keyOwner{tenant: k.Tenant, keyID: k.KeyID, legacy: k.Master}
	info := derived.Info(size)
	return s.deks.get(ctx, fmt.Sprintf("legacy/%d/%s/%s", k.Master, k.Tenant, info), of,
		func(ctx context.Context) (sensitive.Bytes, error) {
			master := tenant.LegacyMaster(k.Master)
			if master == nil {
				return sensitive.Bytes{}, fault.New(fault.Internal, "engine.legacy", "the imported master key is missing")
			}
			return s.hsm.LegacyExpand(ctx, master.Number, master.Wrapped, master.KCV, info, size)
		})
}

// LegacyDecryptionKey is like DecryptionKey for a key pair that was imported from upstream CryptoServe.
func (s *Service) LegacyDecryptionKey(ctx context.Context, k *keys.LegacyKey) (*CachedKey[*kem.PrivateKey], error) {
	of := keyOwner{tenant: k.Tenant, keyID: k.KeyID, legacy: k.Master}
	return s.decryptionKeys.get(ctx, "legacy/"+k.Tenant+"/"+k.KeyID, of,
		func(ctx context.Context) (*kem.PrivateKey, error) {
			expanded, err := derive.Unseal(ctx, s.hsm, derive.RecordOwner(k), k.Sealed)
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
}

// Reacquire acquires a data key that an earlier call of DEK returned, and reports whether it is still usable.
func (s *Service) Reacquire(key *CachedKey[sensitive.Bytes]) bool {
	if key == nil || !s.deks.usable() || !key.acquire() {
		return false
	}

	s.deks.hits.Add(1)
	return true
}

// CheckDerivation derives a version's data key and discards it.
func (s *Service) CheckDerivation(ctx context.Context, v *keys.Version) error {
	key, err := derive.DEK(ctx, s.hsm, v)
	if err == nil {
		key.Destroy()
	}
	return err
}

// HasMaterial reports whether a version has the given key and HMAC key. It does not compare one that is nil.
func (s *Service) HasMaterial(ctx context.Context, v *keys.Version, key, hmacKey []byte) (bool, error) {
	same := true
	for _, part := range []struct {
		load func(context.Context, derive.HSM, *keys.Version) (sensitive.Bytes, error)
		want []byte
	}{{derive.Material, key}, {derive.HMACKey, hmacKey}} {
		if part.want == nil {
			continue
		}
		got, err := part.load(ctx, s.hsm, v)
		if err != nil {
			return false, err
		}
		same = subtle.ConstantTimeCompare(got.Reveal(), part.want) == 1 && same
		got.Destroy()
	}
	return same, nil
}
