package derive

import (
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

const (
	// purposeSecretSeal is the purpose of the per-tenant key that encrypts stored secrets. Nodes cache this key, so it
	// is separate from the one that encrypts private keys.
	purposeSecretSeal = "secret-seal"
	// storedSecret takes the place of the algorithm in the Owner of a stored secret.
	storedSecret = "stored-secret"
)

// SecretOwner returns the Owner under which a secret version is encrypted. Store names never overlap, so the name of
// the secret is unambiguous.
func SecretOwner(v *entity.SecretVersion) Owner {
	ref := v.SecretRef
	if v.SealedPath != "" {
		ref.Path = v.SealedPath
	}
	return Owner{Tenant: v.Tenant, KeyID: ref.Name(), Version: v.Number, Algorithm: storedSecret}
}

// RecordOwner returns the Owner under which a record's private key or secret is encrypted. A test requires a case for
// each kind that is re-encrypted. For any other it returns the zero Owner, with which decryption fails.
func RecordOwner(record any) Owner {
	switch r := record.(type) {
	case *keys.Version:
		return OwnerOf(r)
	case *entity.SecretVersion:
		return SecretOwner(r)
	case *entity.Application: // a new key gets a new ID instead of a version
		return Owner{Tenant: r.Tenant, KeyID: r.KeyID, Version: 1, Algorithm: "Ed25519"}
	case *keys.Import:
		return Owner{Tenant: r.Tenant, KeyID: r.ID, Version: 1, Algorithm: "RSA"}
	case *keys.LegacyKey:
		return Owner{Tenant: r.Tenant, KeyID: r.KeyID, Version: r.Number, Algorithm: string(r.Algorithm)}
	default:
		return Owner{}
	}
}

// purpose returns the purpose of the tenant key that encrypts the owner's data.
func (o Owner) purpose() string {
	if o.Algorithm == storedSecret {
		return purposeSecretSeal
	}
	return purposeKeySeal
}
