package transit

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/keywrap"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/material/keyring"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/keyimport"
	"cryptoserve/engine/usecase"
)

// plainVersion is an unwrapped version of an imported transit key. The keys are in the encodings of keys.Version.
type plainVersion struct {
	number               uint32
	createdAt            int64
	public, key, hmacKey []byte
}

func zeroizeVersions(list []plainVersion) {
	for _, v := range list {
		clear(v.key)
		clear(v.hmacKey)
	}
}

func versionNumbers(list []plainVersion) []uint32 {
	numbers := make([]uint32, len(list))
	for i, v := range list {
		numbers[i] = v.number
	}
	return numbers
}

// unwrapTransitVersions unwraps and validates the versions of an import. The caller must zeroize the result, even if
// there is an error.
func (s *Service) unwrapTransitVersions(ctx context.Context, tenant usecase.TenantView, in *Import) ([]plainVersion, error) {
	if err := s.fips.Check(algs.KeyWrap, algs.Protect); err != nil {
		return nil, err
	}
	pair, err := s.imports.PendingImport(tenant, in.Import)
	if err != nil {
		return nil, err
	}
	if pair.Protection != keys.Host {
		return nil, importConflictf("transit keys need an import with protection host; start a new import")
	}
	end, err := s.admission.SlowWork(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	private, err := s.imports.ImportPrivateKey(ctx, pair)
	if err != nil {
		return nil, err
	}
	now := s.base.Clock().Timestamp().UnixMilli()
	list := make([]plainVersion, len(in.Versions))
	for i, wrapped := range in.Versions {
		v := &list[i]
		// A creation time in the future would postpone rotation by age.
		if v.number, v.createdAt = wrapped.Number, wrapped.CreatedAt.UnixMilli(); v.createdAt <= 0 || v.createdAt > now {
			v.createdAt = now
		}
		v.key, err = keywrap.Unwrap(private, pair.Hash, wrapped.WrappedKey, keyimport.MaxWrappedKeyBytes)
		if err == nil && len(wrapped.WrappedHMACKey) > 0 {
			v.hmacKey, err = keywrap.Unwrap(private, pair.Hash, wrapped.WrappedHMACKey, keyimport.MaxWrappedKeyBytes)
		}
		if err == nil {
			err = v.parse(in.Type)
		}
		if f, ok := errors.AsType[*fault.Error](err); ok && f.Kind == fault.Malformed {
			err = fault.BadField("versions", fmt.Sprintf("has an invalid key in version %d: %s", v.number, f.Detail))
		}
		if err != nil {
			return list, err
		}
	}
	return list, nil
}

// parse checks that the unwrapped keys fit the key type, and converts a PKCS#8 private key.
func (v *plainVersion) parse(t entity.TransitType) error {
	invalid := func(format string, args ...any) error {
		return fault.New(fault.Malformed, "engine.import", fmt.Sprintf(format, args...))
	}
	row, _ := algs.Lookup(t.Algorithm())
	switch {
	case v.hmacKey != nil && !keyref.StoresHMACKey(t):
		return invalid("the type %s has no separate HMAC key", t)
	case v.hmacKey != nil && len(v.hmacKey) != keys.HMACKeyBytes:
		return invalid("the HMAC key must have %d bytes", keys.HMACKeyBytes)
	case t == entity.TransitHMAC:
		if len(v.key) < entity.TransitHMACMinBytes || len(v.key) > entity.TransitHMACMaxBytes {
			return invalid("the key must have %d to %d bytes", entity.TransitHMACMinBytes, entity.TransitHMACMaxBytes)
		}
		return nil
	case t.Symmetric():
		if len(v.key) != int(row.KeyBits)/8 {
			return invalid("the key must have %d bytes", row.KeyBits/8)
		}
		return nil
	}
	pkcs8 := v.key
	defer clear(pkcs8)
	hash, err := signature.OnlyHash(pkcs8)
	if err == nil && hash != "" {
		return invalid("the key must not be restricted to one hash function")
	}
	v.public, v.key, err = signature.ImportPKCS8(row.Name, pkcs8)
	return err
}

// compareTransitVersion returns a conflict error if a stored version, which may be nil, has a different key than v.
func (s *Service) compareTransitVersion(ctx context.Context, stored *keys.Version, v *plainVersion) error {
	if stored == nil {
		return nil
	}
	if !stored.Imported {
		return importConflictf("version %d was generated on the appliance and differs from the imported one; if the "+
			"key was rotated on both servers, decrypt Vault's newer data with Vault and encrypt it again", v.number)
	}
	same := bytes.Equal(stored.Public, v.public)
	if stored.State != keys.Destroyed {
		has, err := s.keyring.HasMaterial(ctx, stored, v.key, v.hmacKey)
		if err != nil {
			return err
		}
		same = same && has
	}
	if !same {
		return importConflictf("version %d exists with different key material, so another key has this name; import "+
			"the key under another name, or into another tenant", v.number)
	}
	return nil
}

// sealTransitVersions checks that versions may be added to a key, and returns their records. The last one is active.
func (s *Service) sealTransitVersions(ctx context.Context, key keyref.TransitKey, list []plainVersion) ([]keys.Version, error) {
	if err := s.checkTransitImport(key); err != nil {
		return nil, err
	}
	records := make([]keys.Version, len(list))
	for i := range list {
		plain, v := &list[i], &records[i]
		*v = keys.Version{
			ID: keyring.NewKeyID(key.Context.Name), Tenant: key.Context.Tenant, Context: key.Context.Name, KeyName: key.KeyName(),
			Number: plain.number, State: keys.Active, Algorithm: key.Algorithm(), CreatedAt: plain.createdAt,
			Public: plain.public, Imported: true,
		}
		if key.NamedKey == nil {
			v.TransitFormat, v.Bits = true, uint16(8*len(plain.key)) // #nosec G115 -- 16 or 32 bytes
		}
		if i+1 < len(list) {
			v.State, v.DeactivatedAt = keys.Deactivated, list[i+1].createdAt
		}
		var err error
		if plain.hmacKey == nil && keyref.StoresHMACKey(key.Properties().Type) {
			plain.hmacKey, err = s.hsm.Random(ctx, keys.HMACKeyBytes)
		}
		if err == nil {
			err = s.keyring.SealMaterial(ctx, v, plain.key, plain.hmacKey)
		}
		if err != nil {
			return nil, err
		}
	}
	return records, nil
}

// checkTransitImport checks that the FIPS mode, the tenant's settings and the key's state allow new imported versions.
func (s *Service) checkTransitImport(key keyref.TransitKey) error {
	if err := s.checkTransitFIPS(key.Properties()); err != nil {
		return err
	}
	switch tenant := s.store.View().Tenant(key.Context.Tenant).Record(); {
	case key.Context.Status != entity.Enabled || key.NamedKey != nil && key.NamedKey.Disabled:
		return fault.New(fault.KeyState, "engine.import", "the key is disabled; enable it first")
	case key.NamedKey != nil:
		return nil
	case tenant != nil && tenant.EffectiveSettings().ForbidTransitFormat:
		return fault.New(fault.AlgorithmDisallowed, "engine.import", "the tenant forbids the transit ciphertext format, "+
			"which imported encryption keys need; an owner can clear the setting forbid_transit_format")
	case key.Context.Format != entity.FormatTransit:
		return importConflictf("the key no longer uses the transit ciphertext format, so it cannot take imported versions")
	}
	return nil
}
