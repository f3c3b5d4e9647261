package keys

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"cryptoserve/engine/crypto/algs"
)

// Import is a single-use RSA key pair for importing a key wrapped with CKM_RSA_AES_KEY_WRAP (PKCS#11 v3.0).
type Import struct {
	ID         string     `cbor:"1,keyasint"`
	Tenant     string     `cbor:"2,keyasint"`
	Protection Protection `cbor:"3,keyasint"`           // protection of the key to import
	Public     []byte     `cbor:"4,keyasint"`           // SubjectPublicKeyInfo in DER
	Sealed     []byte     `cbor:"5,keyasint,omitempty"` // for Host protection: the encrypted PKCS#1 private key
	Wrapped    []byte     `cbor:"6,keyasint,omitempty"` // for HSM protection: the private key wrapped by the HSM
	Hash       algs.Name  `cbor:"7,keyasint"`           // OAEP hash, determined by the HSM
	CreatedAt  int64      `cbor:"8,keyasint"`
	ExpiresAt  int64      `cbor:"9,keyasint"`
	// CreatedBy is the user who started the import; it is empty before protocol version 3.
	CreatedBy string `cbor:"10,keyasint,omitempty"`
}

var importID = regexp.MustCompile(`^import_[0-9a-f]{16}$`)

// Validate returns an error for the first invalid field.
func (i *Import) Validate() error {
	switch {
	case !importID.MatchString(i.ID) || i.Tenant == "":
		return fmt.Errorf("import %q has an invalid ID or no tenant", i.ID)
	case i.Protection == Host && (len(i.Sealed) == 0 || len(i.Wrapped) != 0),
		i.Protection == HSM && (len(i.Wrapped) == 0 || len(i.Sealed) != 0),
		i.Protection != Host && i.Protection != HSM:
		return fmt.Errorf("import %s has no private key that matches its protection", i.ID)
	case len(i.Public) == 0 || len(i.Public) > maxPublic || len(i.Sealed) > maxSecret || len(i.Wrapped) > maxSecret:
		return fmt.Errorf("import %s has an invalid key pair", i.ID)
	case i.ExpiresAt <= i.CreatedAt:
		return fmt.Errorf("import %s must expire after it is created", i.ID)
	}
	return nil
}

// LegacyMaster is the master key of an imported upstream CryptoServe deployment. The key is the HKDF-Extract of that
// deployment's master secret and salt, and is stored as an HSM object. It belongs to the importing tenant. When the key
// is destroyed, the Wrapped field is cleared but the record remains, so that its number is not reused.
type LegacyMaster struct {
	Number    uint32 `cbor:"1,keyasint"` // n in the HSM label cs-legacy-<n>, from 1
	Tenant    string `cbor:"2,keyasint"` // empty after the tenant is deleted
	KCV       []byte `cbor:"3,keyasint"` // key check value, 8 bytes
	Wrapped   []byte `cbor:"4,keyasint"` // wrapped copy, for loading the key into other HSMs
	CreatedAt int64  `cbor:"5,keyasint"`
	// DestroyAt is the scheduled destruction time, or 0. Scheduling requires cluster protocol version 4.
	DestroyAt int64 `cbor:"6,keyasint,omitempty"`
	// Destruction describes the request that set DestroyAt.
	Destruction Destruction `cbor:"7,keyasint,omitzero" since:"9"`
}

// Scheduled reports whether the master key is scheduled for destruction. The key versions derived from it cannot be
// used during the waiting period.
func (m *LegacyMaster) Scheduled() bool { return m != nil && m.DestroyAt != 0 }

// Destroyed reports whether the master key's key material has been erased.
func (m *LegacyMaster) Destroyed() bool { return len(m.Wrapped) == 0 }

// LegacyUse returns the ID (Usage.Key) of the usage record for an imported master key in one context.
func LegacyUse(master uint32, context string) string {
	return fmt.Sprintf("%s%d/%s", legacyUse, master, context)
}

const legacyUse = "cs-legacy-"

// ParseLegacyUse returns the imported master key's number from a usage record ID that LegacyUse built.
func ParseLegacyUse(key string) (master uint32, ok bool) {
	rest, ok := strings.CutPrefix(key, legacyUse)
	if !ok {
		return 0, false
	}
	digits, _, _ := strings.Cut(rest, "/")
	n, err := strconv.ParseUint(digits, 10, 32)
	return uint32(n), err == nil
}

// LegacyKey is a decrypt-only key version from an imported upstream CryptoServe deployment. The record assigns the
// key's ciphertexts to a tenant and context.
type LegacyKey struct {
	Tenant  string `cbor:"1,keyasint"`
	KeyID   string `cbor:"2,keyasint"` // as in the ciphertexts; unique only within the tenant
	Context string `cbor:"3,keyasint"`
	Master  uint32 `cbor:"4,keyasint"`
	// OriginalTenant and Number are the tenant and version number in upstream CryptoServe's key derivation input,
	// "{context}:{tenant}:v{number}:sz{bytes}".
	OriginalTenant string `cbor:"5,keyasint"`
	Number         uint32 `cbor:"6,keyasint"`
	State          State  `cbor:"7,keyasint"`
	CreatedAt      int64  `cbor:"8,keyasint"`
	// Algorithm and Sealed are set only if the imported key is a key pair for hybrid encryption. Sealed is the private
	// key in the expanded form of FIPS 203, encrypted under the key that protects the tenant's stored keys.
	Algorithm algs.Name `cbor:"9,keyasint,omitempty"`
	Sealed    []byte    `cbor:"10,keyasint,omitempty"`
	// WithoutTenant selects the derivation input "{context}:{number}:{bytes}" instead.
	WithoutTenant bool `cbor:"11,keyasint,omitempty" since:"9"`
}

// LegacyCount is the number of imported keys in one group. The keys in a group have the same tenant, context, imported
// master key and algorithm, and are encrypted under the same master key generation.
type LegacyCount struct {
	Tenant  string `cbor:"1,keyasint"`
	Context string `cbor:"2,keyasint"`
	Master  uint32 `cbor:"3,keyasint"`
	// Algorithm and SealedUnder are set only for key pairs. SealedUnder is the master key generation under which their
	// private keys are encrypted.
	Algorithm   algs.Name `cbor:"4,keyasint,omitempty"`
	SealedUnder uint32    `cbor:"5,keyasint,omitempty"`
	Keys        int       `cbor:"6,keyasint"`
}

// Kind returns the group in which k is counted, as a LegacyCount with Keys set to 0.
func (k *LegacyKey) Kind() LegacyCount {
	c := LegacyCount{Tenant: k.Tenant, Context: k.Context, Master: k.Master, Algorithm: k.Algorithm}
	if len(k.Sealed) > 0 {
		c.SealedUnder, _ = SealedUnder(k.Sealed)
	}
	return c
}

// replacedLegacyKeys is the number of replaced versions that are kept for each imported key ID.
const replacedLegacyKeys = 3

// LegacyIDs returns the IDs under which the key for a ciphertext may be stored: the ciphertext's key ID, and then those of
// the versions that later imports replaced. These have a suffix that Validate rejects, so no import can name them.
func LegacyIDs(keyID string) []string {
	ids := []string{keyID}
	for n := range replacedLegacyKeys {
		ids = append(ids, keyID+"~"+strconv.Itoa(n+1))
	}
	return ids
}

// AsImported returns a copy of k with the ID that its ciphertexts have.
func (k *LegacyKey) AsImported() *LegacyKey {
	imported := *k
	imported.KeyID, _, _ = strings.Cut(k.KeyID, "~")
	return &imported
}

var legacyID = regexp.MustCompile(`^[A-Za-z0-9._-]{1,128}$`)

// Validate returns an error for the first invalid field.
func (k *LegacyKey) Validate() error {
	switch {
	case !legacyID.MatchString(k.KeyID) || k.Tenant == "" || k.Context == "":
		return fmt.Errorf("imported key version %q has an invalid ID, or no tenant or context", k.KeyID)
	case len(k.OriginalTenant) > 128 || k.Number == 0:
		return fmt.Errorf("imported key version %s has an invalid upstream tenant or version number", k.KeyID)
	case k.State != Deactivated:
		return fmt.Errorf("imported key version %s must be deactivated, because imported keys are decrypt-only", k.KeyID)
	case (k.Algorithm == "") != (len(k.Sealed) == 0) || len(k.Sealed) > maxSecret:
		return fmt.Errorf("imported key version %s has an incomplete key pair", k.KeyID)
	case k.WithoutTenant && k.Algorithm != "":
		return fmt.Errorf("imported key version %s is a key pair, which has no derivation", k.KeyID)
	}
	if _, ok := algs.Of(k.Algorithm, algs.ClassHybrid); k.Algorithm != "" && !ok {
		return fmt.Errorf("imported key version %s has unsupported algorithm %q", k.KeyID, k.Algorithm)
	}
	return nil
}
