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

// MayResumeSigning reports whether v awaits destruction, but could count as certified if that were canceled. The
// withdrawal after an incident must include it.
func (v *Version) MayResumeSigning() bool {
	cancelable := v.DestroyAt != 0 && v.State == Deactivated
	deletedWithObjects := v.Deleted && v.Objects != nil
	servedClients := v.Certified || deletedWithObjects
	return cancelable && servedClients && !v.Withdrawn
}

// HoldsSchedule reports whether scheduled rotations must wait, because they would end a version of an application's key
// that no administrator has withdrawn. Its public key may be published even if it has never signed. Certifying it
// instead would move the key's label, and could preserve a version that an incident exposed. v may be nil.
func (v *Version) HoldsSchedule(index KeyIndex) bool {
	return v != nil && v.MayCountAsCertified() && !v.CertifiedIn(index)
}

// StopsOlderVersions reports whether the state of v, a key's active version, keeps its certified versions from signing.
func (v *Version) StopsOlderVersions() bool {
	onlyDeleted := v.Deleted && v.State != Compromised // its creator deleted only that private key
	return !onlyDeleted && !v.Allows(Protect, false)
}

// OlderSigners returns those of the key's versions that a request can select besides the active one.
func (o *NamedKey) OlderSigners(versions []*Version) (older []*Version) {
	for _, v := range versions {
		if v.ID != o.ActiveKey && v.State == Deactivated && o.HasObjects(v) {
			older = append(older, v)
		}
	}
	return older
}
