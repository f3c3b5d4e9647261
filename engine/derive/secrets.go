package derive

import "cryptoserve/engine/record/entity"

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

// purpose returns the purpose of the tenant key that encrypts the owner's data.
func (o Owner) purpose() string {
	if o.Algorithm == storedSecret {
		return purposeSecretSeal
	}
	return purposeKeySeal
}
