package state

import (
	"cryptoserve/engine/record/keys"
)

// KeysUnder returns descriptions of the keys that would be unusable without the given master key generation. It scans
// all keys in the backup.
func (b *Backup) KeysUnder(generation uint32) (names []string) {
	v := b.view
	under := func(sealed, wrapped []byte) bool {
		sealedUnder, _ := keys.SealedUnder(sealed)
		wrappedUnder, _ := keys.WrappedUnder(wrapped)
		return len(sealed) > 0 && sealedUnder == generation || len(wrapped) > 0 && wrappedUnder == generation
	}
	for _, tenant := range v.Tenants() {
		owner := " of tenant " + tenant.Name
		if m := masterKeyOf(v.txn, generation); m != nil && m.Tenant == tenant.ID {
			owner = "" // omit the tenant: the master key belongs to it
		}
		if b.names.hides(tenant.ID) {
			owner = "" // describe names the tenant
		}
		add := func(format string, args ...any) {
			names = append(names, b.names.describe(tenant.ID, tenant.Name, format, args...)+owner)
		}
		t := v.Tenant(tenant.ID)
		for _, k := range t.Versions() {
			if k.State != keys.Destroyed && k.MasterKey() == generation {
				add("key version %s", k.ID)
			}
		}
		for _, m := range t.LegacyMasters() {
			if under(nil, m.Wrapped) {
				add("imported master key %d", m.Number)
			}
		}
		for _, kind := range t.LegacyCounts() {
			if kind.SealedUnder == generation {
				add("%d imported keys in context %s", kind.Keys, kind.Context)
			}
		}
		secrets, objects := 0, 0
		for s := range t.SecretVersionsIn("") {
			switch {
			case !under(s.Sealed, nil):
			case s.KMIP:
				objects++
			default:
				secrets++
			}
		}
		if objects > 0 {
			add("%d KMIP objects", objects)
		}
		if secrets > 0 {
			add("%d secret versions", secrets)
		}
		for _, a := range t.Applications() {
			if under(a.SealedKey, nil) {
				add("the signing key of application %s", a.Name)
			}
		}
	}
	return names
}
