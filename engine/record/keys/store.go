package keys

import (
	"crypto/sha256"
	"encoding/hex"

	"cryptoserve/engine/crypto/algs"
)

// StoreKey describes a key pair in a key store, which is an HSM partition that other applications manage.
type StoreKey struct {
	Label string
	ID    []byte
	URI   string // selects exactly this key pair (RFC 7512)
	Type  string // such as "EC P-256" or "RSA 2048"
	// Public is the DER SubjectPublicKeyInfo. It is empty if the store has neither a public key nor a certificate.
	Public []byte
	// Algorithms lists the algorithms that the key's type, size and usage attributes allow.
	Algorithms         []algs.Name
	Extractable, Local bool   // CKA_EXTRACTABLE and CKA_LOCAL
	Problem            string // why the key cannot be adopted, if it cannot
}

// Fingerprint returns the SHA-256 hash of a DER SubjectPublicKeyInfo in hex, or "" if spki is empty.
func Fingerprint(spki []byte) string {
	if len(spki) == 0 {
		return ""
	}
	sum := sha256.Sum256(spki)
	return hex.EncodeToString(sum[:])
}

// TenantVersion is a key version with the name of its tenant.
type TenantVersion struct {
	TenantName string
	Version    *Version
}
