package keys

import "cmp"

// FromDerivation reports whether the version has a data key that a master key derived, even if it was resealed since.
// Such a key moves to another master key only at an operator's request.
func (v *Version) FromDerivation() bool { return v.State != Destroyed && (v.Derived() || v.Resealed) }

// Deterministic reports whether the master key under which the version was created reproduces its key without any
// record.
func (v *Version) Deterministic() bool {
	if v.Resealed {
		return v.Unsalted
	}
	return v.FromDerivation() && len(v.Salt) == 0
}

// TiedToOrigin reports whether the version is a NeedDeterministicKey of generation Origin. A suspended version counts,
// because resuming it would protect new data again.
func (v *Version) TiedToOrigin() bool {
	mayProtect := v.State == Active || v.State == Suspended && v.DeactivatedAt == 0
	return v.Unsalted && mayProtect
}

// WithResealedKey returns a copy of a version for which FromDerivation is true, in which sealed replaces the derivation
// or the sealed key. Its plaintext must be the HMAC key followed by the data key.
func (v *Version) WithResealedKey(sealed []byte) *Version {
	next := *v
	next.Origin = cmp.Or(v.Origin, v.MasterKey())
	next.Resealed = true
	next.Unsalted = v.Deterministic()

	next.Sealed = sealed
	next.WithHMACKey = true
	next.Salt = nil
	next.Generation = 0
	return &next
}

// TakeForm copies the fields that say how the key is derived or sealed from another copy of the same version. They are
// valid only together.
func (v *Version) TakeForm(other *Version) {
	v.Salt = other.Salt
	v.Generation = other.Generation
	v.Sealed = other.Sealed
	v.WithHMACKey = other.WithHMACKey
	v.Origin = other.Origin
	v.Resealed = other.Resealed
	v.Unsalted = other.Unsalted
}
