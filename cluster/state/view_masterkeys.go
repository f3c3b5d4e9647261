package state

import (
	"iter"
	"slices"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// Custodians returns the record of the current key ceremony, or nil.
func (v *View) Custodians() *entity.Custodians { return custodiansOf(v.txn) }

// MasterNeeds counts the records that depend on each master key generation at the given time, in Unix milliseconds. It
// scans all key versions.
func (v *View) MasterNeeds(at int64) map[uint32]map[keys.Need]int { return masterNeeds(v.txn, at) }

// MasterKeys returns the master key generations in order. Generation 1 has no record.
func (v *View) MasterKeys() []*entity.MasterKey {
	return all[entity.MasterKey](v.txn, tableMasterKeys, indexID)
}

// Generation returns the master key generation that protects a tenant's new keys. This is the newest active generation
// that belongs to the tenant or, if there is none, to the cluster. An empty tenant selects the cluster.
func (v *View) Generation(tenant string) uint32 { return activeGeneration(v.txn, tenant) }

// Protects reports whether master key m is the one that protects new keys, either for the cluster or for a tenant that
// still exists.
func (v *View) Protects(m *entity.MasterKey) bool { return protects(v.txn, m) }

// SealedKeys iterates over a tenant's keys that can be re-encrypted and are sealed under a master key generation for
// which due returns true. It yields each record with its identifier and its current sealed key.
func (v *View) SealedKeys(tenant string, due func(generation uint32) bool) iter.Seq2[any, command.ResealedKey] {
	return func(yield func(any, command.ResealedKey) bool) {
		of := v.Tenant(tenant)
		for _, t := range tables {
			if t.name != tableLegacy && !t.sealedKeys(of, due, yield) {
				return
			}
		}
		tablesByName[tableLegacy].sealedKeys(of, due, yield) // last, so that millions of imported keys delay no others
	}
}

// DataKeysToReseal returns the tenant's versions whose data keys may move to its active generation now.
func (v *View) DataKeysToReseal(tenant string) []*keys.Version {
	sources := resealSources(v.txn, tenant)
	if len(sources) == 0 {
		return nil
	}

	return slices.DeleteFunc(v.Tenant(tenant).Versions(), func(version *keys.Version) bool {
		return !version.FromDerivation() || !slices.Contains(sources, version.MasterKey())
	})
}
