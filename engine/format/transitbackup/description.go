package transitbackup

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"

	"cryptoserve/engine/crypto/strength"
)

// Description is what transit/keys/NAME shows of a key, whether or not the key can be exported.
type Description struct {
	Type       string `json:"type"`
	Derived    bool   `json:"derived"`
	KDF        string `json:"kdf"`
	Convergent bool   `json:"convergent_encryption"`
	// ConvergentVersion is not positive if each key version has its own.
	ConvergentVersion int  `json:"convergent_encryption_version"`
	SoftDeleted       bool `json:"soft_deleted"` // OpenBao only
	// Versions holds an object for each version of a key pair, and a time for each version of a secret key.
	Versions map[string]json.RawMessage `json:"keys"`
}

// Check returns an error if the description shows that the key's backup could not be imported.
func (d *Description) Check() error {
	t, supported := keyTypeNamed(d.Type)
	earlyKDF := d.KDF != "" && d.KDF != "hkdf_sha256"
	otherScheme := d.ConvergentVersion > 0 && d.ConvergentVersion != convergentVersion

	switch {
	case !supported:
		return failf(hintReencrypt, "key type %s is not supported", d.Type)
	case earlyKDF:
		return failf(hintReencrypt, "the key is derived with %s; only hkdf_sha256 is supported", d.KDF)
	case otherScheme:
		return failf(hintReencrypt, "the key uses convergent_version %d; only %d is supported",
			d.ConvergentVersion, convergentVersion)
	}

	for _, version := range d.Versions {
		if hasSmallExponent(version) {
			return failf(hintReencrypt, "RSA exponents below %d are not supported", strength.MinRSAExponent)
		}
	}

	p := policy{Latest: 1, KDF: kdfHKDF, Derived: d.Derived, Convergent: d.Convergent, SoftDeleted: d.SoftDeleted}
	return p.check(t)
}

func keyTypeNamed(name string) (keyType, bool) {
	for _, t := range keyTypes {
		if t.name == name {
			return t, true
		}
	}
	return keyType{name: name}, name == typeHMAC
}

func hasSmallExponent(version json.RawMessage) bool {
	var pair struct {
		PublicKey string `json:"public_key"`
	}
	if json.Unmarshal(version, &pair) != nil {
		return false
	}

	block, _ := pem.Decode([]byte(pair.PublicKey))
	if block == nil {
		return false
	}

	public, _ := x509.ParsePKIXPublicKey(block.Bytes) // nil on error
	key, isRSA := public.(*rsa.PublicKey)
	return isRSA && key.E < strength.MinRSAExponent
}
