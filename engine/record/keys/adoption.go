package keys

import (
	"bytes"

	"cryptoserve/engine/crypto/algs"
)

// AdoptionConflict is a reason why a key pair cannot be adopted again.
type AdoptionConflict uint8

// Adoption conflicts.
const (
	NoConflict       AdoptionConflict = iota
	OtherPurpose                      // one key pair must not both sign and decrypt (SP 800-57 part 1, section 5.2)
	KnownCompromised                  // a new version must not return a compromised key pair to service
	AlreadyActive                     // the new version would be identical to its key's active version
)

// AdoptionConflict reports whether an existing version, of any tenant, prevents the adoption of v. Key pairs are
// compared by public key, because several URIs and stores can lead to the same key pair.
func (v *Version) AdoptionConflict(existing *Version) AdoptionConflict {
	if !existing.Adopted() || !bytes.Equal(existing.Public, v.Public) {
		return NoConflict
	}
	own, _ := algs.Lookup(v.Algorithm)
	other, _ := algs.Lookup(existing.Algorithm)
	switch {
	case PurposeOf(own) != PurposeOf(other):
		return OtherPurpose
	case existing.State == Compromised:
		return KnownCompromised
	case existing.State == Active && existing.Tenant == v.Tenant && existing.KeyName == v.KeyName &&
		bytes.Equal(existing.Wrapped, v.Wrapped):
		return AlreadyActive
	default:
		return NoConflict
	}
}
