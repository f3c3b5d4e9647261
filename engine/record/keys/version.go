// Package keys defines the records for named keys, key versions and imported keys, and the key lifecycle states. The
// records contain no plaintext secret keys.
package keys

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"regexp"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/stamp"
)

// DEKBits is the size of a data key in ciphertext format 4, which derives a separate key for each message from the data
// key.
const DEKBits = 256

// SaltBytes is the size of the salt for deriving a version's data key.
const SaltBytes = 32

// GCMRandomNonceLimit is how many messages one key may encrypt with random 96-bit nonces: SP 800-38D section 8.3.
const GCMRandomNonceLimit uint64 = 1 << 32

// RotateAt is the number of reserved encryptions (Version.Leased) at which a key for ciphertext format 3 is rotated
// automatically. It is 80% of GCMRandomNonceLimit.
const RotateAt = GCMRandomNonceLimit / 10 * 8

// WarnAt is the number of reserved encryptions from which a key that serves equality lookups is reported. It is 60% of
// GCMRandomNonceLimit.
const WarnAt = GCMRandomNonceLimit / 10 * 6

// Version is the record of one key version. Records are never modified in place and are safe for concurrent use.
type Version struct {
	ID        string    `cbor:"1,keyasint"` // key_<context>_<16 hex>, unique in the cluster
	Tenant    string    `cbor:"2,keyasint"`
	Context   string    `cbor:"3,keyasint"`
	Number    uint32    `cbor:"4,keyasint"` // from 1
	State     State     `cbor:"5,keyasint"`
	Algorithm algs.Name `cbor:"6,keyasint"`
	Bits      uint16    `cbor:"7,keyasint"`
	// Salt is the random input, SaltBytes long, for deriving the version's key from the master key. It is empty with
	// deterministic derivation. In that case the master key alone reproduces the key, so destroying the version does
	// not make its data unrecoverable.
	Salt          []byte `cbor:"8,keyasint,omitempty"`
	CreatedAt     int64  `cbor:"9,keyasint"` // Unix milliseconds, as all times in records
	DeactivatedAt int64  `cbor:"10,keyasint,omitempty"`
	// Leased counts the messages that nodes have reserved for encryption with this version. It applies only to
	// format 3 and the transit format, which use the key directly with random nonces, and never exceeds
	// GCMRandomNonceLimit.
	Leased uint64 `cbor:"11,keyasint,omitempty"`
	// KeyName is the named key that the version belongs to, or empty for a context's own key.
	KeyName string `cbor:"12,keyasint,omitempty"`
	// Public is the public key in its algorithm's encoding (see packages signature and kem). The private or secret key
	// is in one of two fields. The Sealed field holds a key encrypted in software, under the key that protects the
	// tenant's stored keys. The Wrapped field holds a key wrapped by the HSM. All three fields are empty if the key is
	// derived from the master key.
	Public  []byte `cbor:"13,keyasint,omitempty"`
	Sealed  []byte `cbor:"14,keyasint,omitempty"`
	Wrapped []byte `cbor:"15,keyasint,omitempty"`
	// Imported means that the key was generated outside the appliance.
	Imported bool `cbor:"16,keyasint,omitempty"`
	// DestroyAt is the scheduled destruction time, or 0. A version that is scheduled for destruction cannot be used.
	// Applications that still need it therefore start failing while there is still time to cancel the destruction.
	// DestroyedAt is when the secret material was erased from the record.
	DestroyAt   int64 `cbor:"17,keyasint,omitempty"`
	DestroyedAt int64 `cbor:"18,keyasint,omitempty"`
	// Reason is the user-supplied reason for the current state.
	Reason string `cbor:"19,keyasint,omitempty"`
	// Hash, if set, is the only hash function that the key may sign with. An imported key can carry this restriction.
	Hash algs.Name `cbor:"20,keyasint,omitempty"`
	// Generation is the master key generation from which the key is derived; 0 means 1. For a stored key, the
	// generation is instead a prefix of Sealed or Wrapped.
	Generation uint32 `cbor:"21,keyasint,omitempty"`
	// Origin is the master key generation under which a stored key was first encrypted. In cluster protocol version 4
	// and later, it is set when the key is re-encrypted under a newer master key.
	Origin uint32 `cbor:"22,keyasint,omitempty"`
	// TransitFormat means that the version's ciphertexts are in the transit format, and in no other. WithHMACKey means
	// that the plaintext of Sealed starts with the version's HMAC key; see derive.Material and derive.HMACKey. Both
	// require cluster protocol version 4.
	TransitFormat bool `cbor:"23,keyasint,omitempty"`
	WithHMACKey   bool `cbor:"24,keyasint,omitempty"`
	// FormerContext is the name that the context had when the version was created, if it has another now.
	FormerContext string `cbor:"25,keyasint,omitempty" since:"5"`
	// Shadowed means that a restore brought the version back after its number was used again. It still decrypts and
	// verifies, but the number refers to the other version.
	Shadowed bool `cbor:"40,keyasint,omitempty" since:"5"`
	// Certified means that a certificate was stored for the version while it was active, or that it was an
	// application's own key. Withdrawn ends the effect of that, and is never cleared. See NamedKey.CountsAsCertified.
	Certified bool `cbor:"26,keyasint,omitempty" since:"6"`
	Withdrawn bool `cbor:"27,keyasint,omitempty" since:"6"`
	// Deleted means that the version was active until the key's creator deleted it.
	Deleted bool `cbor:"28,keyasint,omitempty" since:"6"`
	// Objects is set if an application created the key.
	Objects *VersionObjects `cbor:"29,keyasint,omitempty" since:"6"`
	// Resealed means that the key was derived from generation Origin, and that Sealed now holds it and its HMAC key.
	// Unsalted means that this derivation was deterministic.
	Resealed bool `cbor:"30,keyasint,omitempty" since:"8"`
	Unsalted bool `cbor:"31,keyasint,omitempty" since:"8"`
	// Destruction describes the request that set DestroyAt.
	Destruction Destruction `cbor:"41,keyasint,omitzero" since:"9"`

	Stamps stamp.Set `cbor:"63,keyasint,omitzero" since:"5"`
}

// CreatedIn returns the context name from which the version's keys are derived.
func (v *Version) CreatedIn() string { return cmp.Or(v.FormerContext, v.Context) }

// HMACKeyBytes is the size of a version's second key, with which the Vault-compatible API computes HMACs.
const HMACKeyBytes = 32

// NeedsVersion4 reports whether the version uses a transit feature or an algorithm that cluster protocol version 4
// introduced. Apply rules need it to replay old log entries.
func (v *Version) NeedsVersion4() bool {
	return v.TransitFormat || v.WithHMACKey || AlgorithmNeedsVersion4(v.Algorithm)
}

// AlgorithmNeedsVersion4 reports whether nodes that support only cluster protocol version 3 do not know an algorithm.
func AlgorithmNeedsVersion4(a algs.Name) bool {
	return a == algs.RSA2048 || a == algs.RSA3072 || a == algs.RSA4096
}

// HasHMACKey reports whether the version has an HMAC key, either stored or derived.
func (v *Version) HasHMACKey() bool { return v.State != Destroyed && (v.WithHMACKey || v.Derived()) }

// Size limits for key material, in bytes, with headroom above the largest case: a sealed SLH-DSA or RSA-4096 private
// key.
const (
	maxPublic = 4096
	maxSecret = 8192
)

// Derived reports whether the version's key is derived from the master key, not stored.
func (v *Version) Derived() bool { return len(v.Sealed) == 0 && len(v.Wrapped) == 0 }

var idPattern = regexp.MustCompile(`^key_[a-zA-Z0-9_][a-zA-Z0-9._-]{0,63}_[0-9a-f]{16}$`)

// NewID returns a key version ID built from a context name and 8 random bytes.
func NewID(context string, random [8]byte) string {
	return IDPrefix(context) + hex.EncodeToString(random[:])
}

// IDPrefix returns the start of the IDs of a context's key versions. It has at most 64 characters of the context's name,
// so that IDs fit the limits that released clients and audit records have for them.
func IDPrefix(context string) string { return "key_" + context[:min(len(context), 64)] + "_" }

// Validate returns an error for the first invalid field.
func (v *Version) Validate() error {
	switch {
	case !idPattern.MatchString(v.ID):
		return fmt.Errorf("key version ID %q must have the form key_<context>_<16 hex>", v.ID)
	case v.Tenant == "" || v.Context == "":
		return fmt.Errorf("key version %s has no tenant or context", v.ID)
	case v.Number == 0:
		return fmt.Errorf("key version %s has number 0", v.ID)
	case v.State == StateUnknown || v.State > Destroyed:
		return fmt.Errorf("key version %s has an unknown state", v.ID)
	case len(v.Salt) != 0 && len(v.Salt) != SaltBytes:
		return fmt.Errorf("key version %s has an invalid salt length of %d bytes", v.ID, len(v.Salt))
	case v.Leased > GCMRandomNonceLimit:
		return fmt.Errorf("key version %s has exceeded its message limit", v.ID)
	case v.WithHMACKey && len(v.Sealed) == 0 && v.State != Destroyed:
		return fmt.Errorf("key version %s lacks its stored HMAC key", v.ID)
	}
	row, ok := algs.Lookup(v.Algorithm)
	if !ok || row.ReadOnly {
		return fmt.Errorf("key version %s has unsupported algorithm %q", v.ID, v.Algorithm)
	}
	if v.TransitFormat && (v.KeyName != "" || row.Class != algs.ClassAEAD || v.Bits != row.KeyBits) {
		return fmt.Errorf("key version %s cannot use the transit format", v.ID)
	}
	if v.State == Destroyed {
		return v.validateDestroyed()
	}
	if v.KeyName != "" {
		return v.validateNamed()
	}
	return v.validateContext(row)
}

// Allows reports whether the version may be used for a class of operations. The "compromised" argument is true if the
// caller has the key:process-compromised permission, which allows decrypting and verifying with a compromised version.
func (v *Version) Allows(c Class, compromised bool) bool {
	if v.DestroyAt != 0 {
		return false
	}
	return v.State.Allows(c) || compromised && v.State == Compromised && c == Process
}

// Destroy returns a destroyed copy of the record, without secret material.
func (v *Version) Destroy(at int64) *Version {
	gone := *v
	gone.State, gone.DestroyAt, gone.DestroyedAt = Destroyed, 0, at
	gone.Destruction = Destruction{}
	gone.Salt, gone.Sealed, gone.Wrapped = nil, nil, nil
	return &gone
}

func (v *Version) validateDestroyed() error {
	if len(v.Salt) != 0 || !v.Derived() || v.DestroyAt != 0 || v.DestroyedAt == 0 {
		return fmt.Errorf("key version %s is destroyed but still has key material", v.ID)
	}
	return v.validateSizes()
}

// validateContext validates a version of a context's own key.
func (v *Version) validateContext(row algs.Row) error {
	// Format 3 uses the derived key directly; format 4 derives each message key from a 256-bit key.
	if v.Bits != row.KeyBits && v.Bits != DEKBits {
		return fmt.Errorf("key version %s has algorithm %q with an invalid key size of %d bits", v.ID, v.Algorithm, v.Bits)
	}
	switch row.Class {
	case algs.ClassAEAD:
		imported := v.TransitFormat && v.Imported && v.WithHMACKey && len(v.Wrapped) == 0 && len(v.Salt) == 0
		resealed := v.Resealed && v.WithHMACKey && len(v.Wrapped) == 0 && len(v.Salt) == 0
		validForm := v.Derived() || imported || resealed
		if !validForm || len(v.Public) != 0 {
			return fmt.Errorf("key version %s is derived and must not have stored key material", v.ID)
		}
	case algs.ClassHybrid:
		if len(v.Sealed) == 0 || len(v.Wrapped) != 0 || len(v.Public) == 0 || len(v.Salt) != 0 {
			return fmt.Errorf("key version %s has no valid key pair", v.ID)
		}
	default:
		return fmt.Errorf("key version %s has algorithm %q, which cannot encrypt data", v.ID, v.Algorithm)
	}
	return v.validateSizes()
}

// validateNamed validates a version of a named key.
func (v *Version) validateNamed() error {
	switch {
	case !ValidName(v.KeyName):
		return fmt.Errorf("key version %s belongs to a key with the invalid name %q", v.ID, v.KeyName)
	case (len(v.Sealed) == 0) == (len(v.Wrapped) == 0):
		return fmt.Errorf("key version %s must have either a sealed or a wrapped key", v.ID)
	case len(v.Salt) != 0:
		return fmt.Errorf("key version %s has a stored key and must not have a salt", v.ID)
	}
	return v.validateSizes()
}

func (v *Version) validateSizes() error {
	if len(v.Public) > maxPublic || len(v.Sealed) > maxSecret || len(v.Wrapped) > maxSecret {
		return fmt.Errorf("key version %s exceeds the size limit for key material", v.ID)
	}
	return nil
}
