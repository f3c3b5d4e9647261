package recoverytest

import (
	"slices"

	"cryptoserve/engine/record/entity"
)

// checkStores checks that STORE/PATH stays unambiguous, and that no store was merged into one of another KV version.
func (r *restoration) checkStores(after *facts) {
	stores, backup := recordsOf[entity.SecretStore](after), recordsOf[entity.SecretStore](r.backup.facts)
	for i, s := range stores {
		for _, other := range stores[:i] {
			if s.Tenant == other.Tenant && entity.MountsOverlap(s.Name, other.Name) {
				r.failf("the stores %s and %s overlap", s.Name, other.Name)
			}
		}
		for _, then := range backup {
			if (s.ID == then.ID || slices.Contains(s.MergedIDs, then.ID)) && s.Unversioned != then.Unversioned {
				r.failf("store %s changed its KV version", s.Name)
			}
		}
	}
}
