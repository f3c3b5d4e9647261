package applications

import (
	"crypto/x509"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// IssuerID returns the value that records a user as the issuer of a credential. A nil user stands for the appliance
// itself.
func IssuerID(user *entity.User) string {
	if user == nil {
		return entity.ByAppliance
	}
	return user.ID
}

// ApplicationKey holds self-managed credentials: a 32-byte Ed25519 public key that verifies the application's tokens,
// the SHA-256 hash of its client certificate's SubjectPublicKeyInfo, or both. If both are empty, the appliance manages
// the key.
type ApplicationKey struct {
	PublicKey   []byte
	Certificate []byte
	Proofs      []KeyProof
	// Leaf is the client certificate itself, which is stored if the application is a KMIP client. It may be nil.
	Leaf *x509.Certificate
}

// SelfManaged reports whether the application, and not the appliance, holds the private key.
func (k ApplicationKey) SelfManaged() bool { return len(k.PublicKey) > 0 || len(k.Certificate) > 0 }

// Check validates the fields.
func (k ApplicationKey) Check() error {
	if n := len(k.PublicKey); n != 0 && n != 32 {
		return fault.BadField("public_key", "must be an Ed25519 public key")
	}
	if n := len(k.Certificate); n != 0 && n != 32 {
		return fault.BadField("client_certificate", "must be the SHA-256 hash of a certificate's public key")
	}
	return nil
}
