package derive

import (
	"bytes"
	"context"
	"crypto/subtle"
	"encoding/binary"
	"slices"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/lp"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
)

const purposeHMAC = "transit-hmac"

// ErrNoHMACKey is returned by HMACKey for a version without an HMAC key.
var ErrNoHMACKey = fault.New(fault.Malformed, "engine.hmac",
	"this key has no HMAC key; use a key that was created or imported through the Vault-compatible API")

// Material returns the key of a version that is derived or sealed: a data key, a secret key or an encoded private key.
func Material(ctx context.Context, hsm HSM, version *keys.Version) (sensitive.Bytes, error) {
	switch {
	case version.Derived():
		return DEK(ctx, hsm, version)
	case version.WithHMACKey:
		return unsealPart(ctx, hsm, version, func(both []byte) []byte { return both[keys.HMACKeyBytes:] })
	default:
		return Unseal(ctx, hsm, OwnerOf(version), version.Sealed)
	}
}

// HMACKey returns the second key of a version, with which the Vault-compatible API computes HMACs. If the version's key
// is stored, so is its HMAC key. Otherwise it is derived, and the HKDF info is
//
//	lp("cryptoserve/1/transit-hmac") || lp(tenant ID) || lp(context name) || uint32(version) || lp(salt)
func HMACKey(ctx context.Context, t HSM, v *keys.Version) (sensitive.Bytes, error) {
	switch {
	case !v.HasHMACKey():
		return sensitive.Bytes{}, ErrNoHMACKey
	case v.WithHMACKey:
		return unsealPart(ctx, t, v, func(both []byte) []byte { return both[:keys.HMACKeyBytes] })
	}
	info := binary.BigEndian.AppendUint32(Info(purposeHMAC, v.Tenant, v.CreatedIn()), v.Number)
	return t.ExpandWith(ctx, v.Generation, lp.Append(info, v.Salt), keys.HMACKeyBytes)
}

// SealMaterial stores a key and, unless hmacKey is nil, its HMAC key in v. It verifies that they can be decrypted again.
func SealMaterial(ctx context.Context, t HSM, v *keys.Version, key, hmacKey []byte) error {
	if hmacKey != nil && len(hmacKey) != keys.HMACKeyBytes {
		return fault.New(fault.Malformed, "engine.seal", "the HMAC key must be 32 bytes long")
	}
	both := slices.Concat(hmacKey, key)
	defer clear(both)
	sealed, err := Seal(ctx, t, OwnerOf(v), both)
	if err != nil {
		return err
	}
	again, err := Unseal(ctx, t, OwnerOf(v), sealed)
	if err != nil {
		return err
	}
	defer again.Destroy()
	if !bytes.Equal(again.Reveal(), both) {
		return fault.New(fault.Internal, "engine.version", "the sealed private key failed verification")
	}
	v.Sealed, v.WithHMACKey = sealed, hmacKey != nil
	return nil
}

// SealDerived returns the HMAC key and the data key of a derived version, sealed under the tenant's active master key.
// The result replaces the derivation permanently, so it is compared with a second derivation in case the HSM has
// miscalculated the first.
func SealDerived(ctx context.Context, t HSM, v *keys.Version) ([]byte, error) {
	both, err := deriveBoth(ctx, t, v)
	if err != nil {
		return nil, err
	}
	defer both.Destroy()

	sealed, err := Seal(ctx, t, OwnerOf(v), both.Reveal())
	if err != nil {
		return nil, err
	}

	stored, err := Unseal(ctx, t, OwnerOf(v), sealed)
	if err != nil {
		return nil, err
	}
	defer stored.Destroy()

	again, err := deriveBoth(ctx, t, v)
	if err != nil {
		return nil, err
	}
	defer again.Destroy()

	if subtle.ConstantTimeCompare(stored.Reveal(), again.Reveal()) != 1 {
		return nil, fault.New(fault.Internal, "engine.seal", "the HSM derived two different values for one key; check the HSM")
	}
	return sealed, nil
}

// deriveBoth returns a derived version's HMAC key followed by its data key.
func deriveBoth(ctx context.Context, t HSM, v *keys.Version) (sensitive.Bytes, error) {
	hmacKey, err := HMACKey(ctx, t, v)
	if err != nil {
		return sensitive.Bytes{}, err
	}
	defer hmacKey.Destroy()

	key, err := DEK(ctx, t, v)
	if err != nil {
		return sensitive.Bytes{}, err
	}
	defer key.Destroy()

	return sensitive.New(slices.Concat(hmacKey.Reveal(), key.Reveal())), nil
}

func unsealPart(ctx context.Context, t HSM, v *keys.Version, part func(both []byte) []byte) (sensitive.Bytes, error) {
	both, err := Unseal(ctx, t, OwnerOf(v), v.Sealed)
	if err != nil {
		return sensitive.Bytes{}, err
	}
	defer both.Destroy()
	if len(both.Reveal()) <= keys.HMACKeyBytes {
		return sensitive.Bytes{}, fault.New(fault.Internal, "engine.seal", "the stored key is too short")
	}
	return sensitive.New(bytes.Clone(part(both.Reveal()))), nil
}
