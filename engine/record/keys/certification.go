package keys

import "slices"

// KeyIndex looks up the named keys of a tenant.
type KeyIndex interface {
	NamedKey(name string) *NamedKey
	NamedKeyVersions(name string) []*Version
}

// MayCountAsCertified is the part of CountsAsCertified that depends only on the version's own record.
func (v *Version) MayCountAsCertified() bool {
	inUse := v.State == Active || v.State == Suspended
	servesApplication := v.Objects != nil && inUse && !v.Withdrawn
	return v.KeepsSigning() || servesApplication
}

// CountsAsCertified reports whether v, one of the key's versions, signs after a rotation. Besides the certified
// versions, that is the active version of an application's key if the application sees no other. The rotation then sets
// Version.Certified, so a version that was replaced without it never signs again.
func (o *NamedKey) CountsAsCertified(v *Version, versions []*Version) bool {
	if v.ID != o.ActiveKey || v.Certified {
		return v.KeepsSigning()
	}

	// A withdrawal must not pass the certification on, because the same incident may have exposed the successor.
	listedOrWithdrawn := func(other *Version) bool { return other.Withdrawn || o.HasObjects(other) }
	preempts := func(other *Version) bool { return other.ID != v.ID && listedOrWithdrawn(other) }
	return v.MayCountAsCertified() && !slices.ContainsFunc(versions, preempts)
}

// CertifiedIn is NamedKey.CountsAsCertified for a caller that has only the version.
func (v *Version) CertifiedIn(index KeyIndex) bool {
	return v.KeepsSigning() || v.AwaitsCertification(index)
}

// AwaitsCertification reports whether a rotation must set Certified. v may be nil.
func (v *Version) AwaitsCertification(index KeyIndex) bool {
	if v == nil || v.Certified || !v.MayCountAsCertified() {
		return false
	}

	o := index.NamedKey(v.KeyName)
	return o != nil && o.CountsAsCertified(v, index.NamedKeyVersions(o.Name))
}
