package state

import "cryptoserve/engine/record/keys"

// KeysUnder returns descriptions of the keys that would be unusable without the given master key generation. It scans
// all keys in the backup.
func (b *Backup) KeysUnder(generation uint32) (names []string) {
	v := b.view
	if s := v.ClusterSettings(); s != nil && len(s.SecretRevisions) > 0 && isSealedUnder(s.Secrets, generation) {
		names = append(names, "the secrets in the cluster settings")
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
		of := v.Tenant(tenant.ID)
		for _, last := range []bool{false, true} {
			for _, t := range tables {
				t.reportKeysUnder(of, generation, last, add)
			}
		}
	}
	return names
}

// reportLine adds a line to a report. Names must be passed as string arguments, so that they can be withheld.
type reportLine func(format string, args ...any)

func (k *recordKind[R]) reportKeysUnder(t *TenantView, generation uint32, last bool, add reportLine) {
	if m := k.material; m != nil && m.keysUnder != nil && m.reportedLast == last {
		m.keysUnder(t, generation, add)
	}
}

// isSealedUnder reports whether a key is present and sealed under the given master key generation.
func isSealedUnder(key []byte, generation uint32) bool {
	under, _ := keys.SealedUnder(key)
	return len(key) > 0 && under == generation
}
