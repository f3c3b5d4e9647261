// Package derive derives keys from the master key inside the HSM and uses them to encrypt private keys at rest.
// In appliance/docs, reference/keys.md and internals/derivations.md together list every derivation.
package derive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/lp"
	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
)

// Purposes of keys derived from the master key. The purpose is part of the HKDF info.
const (
	purposeDEK        = "dek"
	purposeKeySeal    = "key-seal"      // encrypts private keys at rest
	RefreshToken      = "refresh-token" // signs refresh tokens, HS256
	Storage           = "storage"       // encrypts the Raft log and snapshots; bound to the cluster ID
	Session           = "session"       // encrypts browser state during login; bound to the cluster ID
	Backup            = "backup"        // encrypts backups; any cluster with this master key can read them
	Authority         = "ca-key"        // encrypts the cluster CA key if the HSM cannot wrap it
	Settings          = "settings"      // encrypts the cluster settings; any cluster with this master key can read them
	KMIPServer        = "kmip-server"   // encrypts the TLS keys of the KMIP port; bound to the node ID
	purposeCustodians = "custodians"    // see CustodianProof
)

// keyBytes is the length of all derived keys except data keys.
const keyBytes = 32

// Info returns the HKDF-Expand info parameter for a purpose. With lp(x) for x prefixed by its length, it is
//
//	lp("cryptoserve/1/" + purpose) || lp(parts[0]) || lp(parts[1]) || ...
func Info(purpose string, parts ...string) []byte {
	info := lp.Append(nil, "cryptoserve/1/"+purpose)
	for _, p := range parts {
		info = lp.Append(info, p)
	}
	return info
}

// HSM computes HKDF-Expand-SHA256 (RFC 5869 section 2.3) with a master key as the PRK. Master keys are identified by a
// generation number, which starts at 1 and increases with each rotation. Generation 0 is an alias for 1.
type HSM interface {
	ExpandWith(ctx context.Context, generation uint32, info []byte, n int) (sensitive.Bytes, error)
	// Generation returns the generation number of the master key that protects a tenant's new keys. If tenant is empty,
	// it returns the generation number of the cluster's master key.
	//
	// Held returns the generation numbers of all master keys in the HSM, newest first.
	Generation(tenant string) uint32
	Held() []uint32
}

// Key derives the 32-byte key for a purpose from the master key with the given generation number.
func Key(ctx context.Context, t HSM, generation uint32, purpose string, parts ...string) (sensitive.Bytes, error) {
	return t.ExpandWith(ctx, generation, Info(purpose, parts...), keyBytes)
}

// CustodianProof returns a MAC over a master key generation number and that generation's wrapped keys. The keys are
// wrapped under the custodians' recovery key. The MAC is derived from the cluster's first master key, so only a holder
// of that master key can compute it.
func CustodianProof(ctx context.Context, t HSM, generation uint32, wrapped ...[]byte) ([]byte, error) {
	owner := binary.BigEndian.AppendUint32(nil, generation)
	for _, w := range wrapped {
		owner = lp.Append(owner, w)
	}
	sum := sha256.Sum256(owner)
	proof, err := Key(ctx, t, 1, purposeCustodians, string(sum[:]))
	if err != nil {
		return nil, err
	}
	defer proof.Destroy()
	return bytes.Clone(proof.Reveal()), nil
}

// DEK derives the data key of a version. With lp(x) for x prefixed by its length, the HKDF info is
//
//	lp("cryptoserve/1/dek") || lp(tenant ID) || lp(context name) || uint32(version) || uint16(bits) || lp(salt)
func DEK(ctx context.Context, hsm HSM, version *keys.Version) (sensitive.Bytes, error) {
	return hsm.ExpandWith(ctx, version.Generation, dekInfo(version), int(version.Bits)/8)
}

func dekInfo(version *keys.Version) []byte {
	info := Info(purposeDEK, version.Tenant, version.CreatedIn())
	info = binary.BigEndian.AppendUint32(info, version.Number)
	info = binary.BigEndian.AppendUint16(info, version.Bits)
	return lp.Append(info, version.Salt)
}

// Owner identifies the record that an encrypted private key belongs to. It is authenticated as associated data, so the
// encrypted key cannot be moved to another record.
type Owner struct {
	Tenant, KeyID string
	Version       uint32
	Algorithm     string
}

// OwnerOf returns the Owner under which a key version's private key is encrypted.
func OwnerOf(v *keys.Version) Owner { return Owner{v.Tenant, v.ID, v.Number, string(v.Algorithm)} }

// associatedData encodes o as follows, where lp(x) is x prefixed by its length:
//
//	lp(tenant) || lp(key ID) || uint32(version) || lp(algorithm)
func (o Owner) associatedData() []byte {
	aad := lp.Append(lp.Append(nil, o.Tenant), o.KeyID)
	return lp.Append(binary.BigEndian.AppendUint32(aad, o.Version), o.Algorithm)
}

// Seal encrypts a private key for storage, using a per-tenant key derived from the tenant's active master key.
func Seal(ctx context.Context, t HSM, owner Owner, private []byte) ([]byte, error) {
	generation := t.Generation(owner.Tenant)
	return underTenantKey(ctx, t, generation, owner, func(k *seal.Key) ([]byte, error) {
		return k.Seal(keys.Mark(generation), owner.associatedData(), private)
	})
}

// Unseal decrypts a private key that Seal encrypted.
func Unseal(ctx context.Context, t HSM, owner Owner, sealed []byte) (sensitive.Bytes, error) {
	generation, sealed := keys.SealedUnder(sealed)
	private, err := underTenantKey(ctx, t, generation, owner,
		func(k *seal.Key) ([]byte, error) { return k.Open(nil, owner.associatedData(), sealed) })
	if err != nil {
		return sensitive.Bytes{}, err
	}
	return sensitive.New(private), nil
}

// Reseal re-encrypts a private key that Seal encrypted earlier, using the tenant's active master key. It verifies that
// the result decrypts correctly.
func Reseal(ctx context.Context, t HSM, owner Owner, sealed []byte) ([]byte, error) {
	private, err := Unseal(ctx, t, owner, sealed)
	if err != nil {
		return nil, err
	}
	defer private.Destroy()
	next, err := Seal(ctx, t, owner, private.Reveal())
	if err != nil {
		return nil, err
	}
	again, err := Unseal(ctx, t, owner, next)
	if err != nil {
		return nil, err
	}
	defer again.Destroy()
	if subtle.ConstantTimeCompare(again.Reveal(), private.Reveal()) != 1 {
		return nil, fault.New(fault.Internal, "engine.seal", "the re-encrypted private key failed verification")
	}
	return next, nil
}

func underTenantKey(
	ctx context.Context, t HSM, generation uint32, owner Owner, work func(*seal.Key) ([]byte, error),
) ([]byte, error) {
	key, err := Key(ctx, t, generation, owner.purpose(), owner.Tenant)
	if err != nil {
		return nil, err
	}
	k, err := seal.New(key)
	if err != nil {
		return nil, err
	}
	defer k.Destroy()
	out, err := work(k)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "engine.seal", "", err)
	}
	return out, nil
}
