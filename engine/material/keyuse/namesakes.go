package keyuse

import (
	"slices"

	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/record/keys"
)

// Clients cannot tell which of two keys with one name protected a value, so a request for the name also decrypts and
// verifies with its namesakes; see entity.NamesakeName. A namesake's own status and minimum version apply.

// KeyOf returns p's key or the namesake that has a version. If none has it, KeyOf returns p's key and false.
func (p *Plan) KeyOf(v *keys.Version) (keyref.TransitKey, bool) {
	has := func(k keyref.TransitKey) bool { return v.Context == k.Context.Name && v.KeyName == k.KeyName() }
	for _, k := range p.namesakes {
		if has(k) {
			return k, true
		}
	}
	return p.TransitKey(), has(p.TransitKey())
}

// Covers reports whether a version, which may be nil, belongs to p's key or to one of its namesakes.
func (p *Plan) Covers(v *keys.Version) bool {
	if v == nil {
		return false
	}
	_, ok := p.KeyOf(v)
	return ok
}

// OtherVersions returns the versions that share a number with that of NumberedVersion: those of p's key if a restore
// has kept two with the number, and then the namesakes'. For 0, it returns all versions of the namesakes.
func (p *Plan) OtherVersions(number uint32) (list []*keys.Version) {
	if number == 0 {
		for _, k := range p.namesakes {
			list = slices.AppendSeq(list, p.Tenant.VersionsBelow(k.Context.Name, k.KeyName(), 0))
		}
		return list
	}
	own, _ := p.NumberedVersion(number)
	for _, k := range append([]keyref.TransitKey{p.TransitKey()}, p.namesakes...) {
		for v := range p.Tenant.VersionsBelow(k.Context.Name, k.KeyName(), number+1) {
			if v.Number != number {
				break
			}
			if own == nil || v.ID != own.ID {
				list = append(list, v)
			}
		}
	}
	return list
}
