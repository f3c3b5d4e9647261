package keyring

import (
	"context"

	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
)

// Each of these methods is for one kind of record, so that a service can be given its own kind only.

// SealApplicationKey encrypts the seed of the signing key that has an application's current key ID.
func (s *Service) SealApplicationKey(ctx context.Context, a *entity.Application, seed []byte) ([]byte, error) {
	return derive.Seal(ctx, s.hsm, derive.RecordOwner(a), seed)
}

// UnsealApplicationKey returns the seed of an application's signing key.
func (s *Service) UnsealApplicationKey(ctx context.Context, a *entity.Application) (sensitive.Bytes, error) {
	return derive.Unseal(ctx, s.hsm, derive.RecordOwner(a), a.SealedKey)
}

// SealImportKey encrypts the private key of an import's wrapping key pair.
func (s *Service) SealImportKey(ctx context.Context, i *keys.Import, private []byte) ([]byte, error) {
	return derive.Seal(ctx, s.hsm, derive.RecordOwner(i), private)
}

// UnsealImportKey returns the private key of an import's wrapping key pair.
func (s *Service) UnsealImportKey(ctx context.Context, i *keys.Import) (sensitive.Bytes, error) {
	return derive.Unseal(ctx, s.hsm, derive.RecordOwner(i), i.Sealed)
}

// SealLegacyKey encrypts the private key of a key pair from upstream CryptoServe.
func (s *Service) SealLegacyKey(ctx context.Context, k *keys.LegacyKey, private []byte) ([]byte, error) {
	return derive.Seal(ctx, s.hsm, derive.RecordOwner(k), private)
}

// SealMaterial stores an imported key and, unless hmacKey is nil, its HMAC key in v.
func (s *Service) SealMaterial(ctx context.Context, v *keys.Version, key, hmacKey []byte) error {
	return derive.SealMaterial(ctx, s.hsm, v, key, hmacKey)
}

// Reseal encrypts a record's private key, secret or derived keys under the tenant's active master key.
func (s *Service) Reseal(ctx context.Context, record any, sealed []byte) ([]byte, error) {
	if v, ok := record.(*keys.Version); ok && v.Derived() {
		return derive.SealDerived(ctx, s.hsm, v)
	}
	return derive.Reseal(ctx, s.hsmFor(record), derive.RecordOwner(record), sealed)
}

// CustodianProof is derive.CustodianProof.
func (s *Service) CustodianProof(ctx context.Context, generation uint32, wrapped ...[]byte) ([]byte, error) {
	return derive.CustodianProof(ctx, s.hsm, generation, wrapped...)
}

// Generation returns the generation number of the master key that protects a tenant's new keys.
func (s *Service) Generation(tenant string) uint32 { return s.hsm.Generation(tenant) }
