package state

import (
	"cmp"
	"fmt"
	"iter"
	"strings"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/keys"
)

// Upstream CryptoServe generated a key pair per message in some contexts, so an imported deployment can have millions
// of keys. The in-memory table tableLegacy therefore holds only the keys added or changed since the latest snapshot.
// The rest are read from the snapshot file. The functions in this file present both sets as one table, and other code,
// except snapshot_offload.go, must go through them.
//
// The tables below are derived data and are excluded from snapshots and digests.
const (
	tableDiskKeys   = "shelf"      // at most one *diskKeys
	tableTombstones = "tombstones" // deletions of imported keys that are still on disk
	tableCounts     = "legacycounts"
)

// legacyTableNumber identifies tableLegacy in snapshots.
const legacyTableNumber = 12

// tombstone hides deleted imported keys that are still in the immutable snapshot file. If id is set, it hides the key
// with that ID. If master is set, it hides all keys of that imported master key. If neither is set, it hides all
// imported keys of the tenant.
type tombstone struct {
	tenant string
	master uint32
	id     string
}

var legacyTables = map[string]memdb.Indexer{
	tableDiskKeys: indexer[diskKeys]{parts: func(*diskKeys) []string { return []string{""} }},
	tableTombstones: indexer[tombstone]{parts: func(h *tombstone) []string {
		return []string{h.tenant, numberKey(h.master), h.id}
	}},
	tableCounts: indexer[keys.LegacyCount]{parts: func(c *keys.LegacyCount) []string {
		return []string{c.Tenant, numberKey(c.Master), c.Context, string(c.Algorithm), numberKey(c.SealedUnder)}
	}},
}

// legacyKey returns an imported key, or nil.
func legacyKey(txn *memdb.Txn, tenant, id string) *keys.LegacyKey {
	if k := first[keys.LegacyKey](txn, tableLegacy, indexID, tenant, id); k != nil {
		return k
	}
	if s := diskKeysOf(txn); s != nil {
		return unlessDeleted(txn, s.find(legacyID(tenant, id)))
	}
	return nil
}

// legacyKeyUniformTime is like legacyKey, but its timing does not reveal whether the key exists or where it is stored.
func legacyKeyUniformTime(txn *memdb.Txn, tenant, id string) *keys.LegacyKey {
	var found *keys.LegacyKey
	if s := diskKeysOf(txn); s != nil {
		found = unlessDeleted(txn, s.findUniformTime(legacyID(tenant, id)))
	}
	return cmp.Or(first[keys.LegacyKey](txn, tableLegacy, indexID, tenant, id), found)
}

// unlessDeleted returns k, an imported key read from disk, or nil if k was deleted after the snapshot was written.
func unlessDeleted(txn *memdb.Txn, k *keys.LegacyKey) *keys.LegacyKey {
	if k == nil || isDeleted(txn, k) {
		return nil
	}
	return k
}

// isDeleted reports whether an imported key on disk was deleted after the snapshot was written.
func isDeleted(txn *memdb.Txn, k *keys.LegacyKey) bool {
	return tombstoneOf(txn, tombstone{tenant: k.Tenant, id: k.KeyID}) != nil ||
		tombstoneOf(txn, tombstone{tenant: k.Tenant, master: k.Master}) != nil ||
		tombstoneOf(txn, tombstone{tenant: k.Tenant}) != nil
}

func tombstoneOf(txn *memdb.Txn, t tombstone) *tombstone {
	return first[tombstone](txn, tableTombstones, indexID, t.tenant, numberKey(t.master), t.id)
}

// legacyKeys iterates over a tenant's imported keys, sorted by ID. An empty tenant selects all tenants.
func legacyKeys(txn *memdb.Txn, tenant string) iter.Seq[*keys.LegacyKey] {
	return func(yield func(*keys.LegacyKey) bool) {
		for r := range legacyRecordsFrom(txn, tenant) {
			pastTenant := tenant != "" && r.record.Tenant != tenant
			if pastTenant || !yield(r.record) {
				return
			}
		}
	}
}

// legacyRecordsFrom iterates over the imported keys, sorted by tenant and ID, starting at the given tenant.
func legacyRecordsFrom(txn *memdb.Txn, tenant string) iter.Seq[legacyRecord] {
	return func(yield func(legacyRecord) bool) {
		found, err := txn.LowerBound(tableLegacy, indexID, tenant)
		if err != nil {
			panic(fmt.Sprintf("cluster: seek in %s: %v", tableLegacy, err)) // the schema is fixed
		}

		next := func() (r legacyRecord, more bool) {
			r.record, more = found.Next().(*keys.LegacyKey)
			if more {
				r.key = legacyID(r.record.Tenant, r.record.KeyID)
			}
			return r, more
		}

		inMemory, more := next()
		for r := range diskKeysOf(txn).from(tenant + "\x00") {
			for more && inMemory.key < r.key {
				if !yield(inMemory) {
					return
				}
				inMemory, more = next()
			}

			superseded := more && inMemory.key == r.key
			if superseded || isDeleted(txn, r.record) {
				continue
			}
			if !yield(r) {
				return
			}
		}

		for ; more; inMemory, more = next() {
			if !yield(inMemory) {
				return
			}
		}
	}
}

// legacyID returns the primary key of an imported key in the format of indexer.
func legacyID(tenant, id string) string { return tenant + "\x00" + id + "\x00" }

func putLegacy(txn *memdb.Txn, k *keys.LegacyKey) {
	replaceLegacy(txn, legacyKey(txn, k.Tenant, k.KeyID), k)
}

// replaceLegacy stores the imported key k. The "before" argument is the record with the same ID that k replaces, or nil
// if there is none.
func replaceLegacy(txn *memdb.Txn, before, k *keys.LegacyKey) {
	if before != nil {
		countLegacy(txn, before, -1)
		if before.Master != k.Master { // hide the old record on disk, or it would reappear when k.Master is destroyed
			insert(txn, tableTombstones, &tombstone{tenant: k.Tenant, id: k.KeyID})
		}
	}

	countLegacy(txn, k, 1)
	insert(txn, tableLegacy, k)
}

// dropLegacy deletes the keys of an imported master key, or all of the tenant's imported keys if master is 0.
func dropLegacy(txn *memdb.Txn, tenant string, master uint32) {
	for _, k := range all[keys.LegacyKey](txn, tableLegacy, indexID+"_prefix", tenant) {
		if master == 0 || k.Master == master {
			remove(txn, tableLegacy, k)
		}
	}

	for _, c := range legacyCounts(txn, tenant) {
		if master == 0 || c.Master == master {
			remove(txn, tableCounts, c)
		}
	}

	// The tombstone is always needed: a snapshot in progress may contain the keys.
	insert(txn, tableTombstones, &tombstone{tenant: tenant, master: master})
}

// legacyCounts returns a tenant's imported key counts, sorted by master key and context. An empty tenant selects all
// tenants.
func legacyCounts(txn *memdb.Txn, tenant string) []*keys.LegacyCount {
	if tenant == "" {
		return all[keys.LegacyCount](txn, tableCounts, indexID)
	}
	return all[keys.LegacyCount](txn, tableCounts, indexID+"_prefix", tenant)
}

func countLegacy(txn *memdb.Txn, k *keys.LegacyKey, by int) { addCount(txn, k.Kind(), by) }

func addCount(txn *memdb.Txn, kind keys.LegacyCount, by int) {
	parts := []any{kind.Tenant, numberKey(kind.Master), kind.Context, string(kind.Algorithm), numberKey(kind.SealedUnder)}
	if before := first[keys.LegacyCount](txn, tableCounts, indexID, parts...); before != nil {
		kind.Keys = before.Keys
	}

	kind.Keys += by
	if kind.Keys == 0 {
		remove(txn, tableCounts, &kind)
		return
	}
	insert(txn, tableCounts, &kind)
}

// encodeLegacy implements EncodeItems for imported keys. Keys on disk are already encoded.
func (v *View) encodeLegacy(yield func(encoded []byte) error) error {
	for r := range legacyRecordsFrom(v.txn, "") {
		encoded := r.encoded
		if encoded == nil {
			var err error
			encoded, err = encodeItem(legacyTableNumber, r.record)
			if err != nil {
				return fmt.Errorf("encode an imported key: %w", err)
			}
		}

		if err := yield(encoded); err != nil {
			return err
		}
	}

	return v.DiskKeyError()
}

// CountLegacyKeys returns the total number of imported keys.
func (v *View) CountLegacyKeys() int {
	n := 0
	for _, kind := range legacyCounts(v.txn, "") {
		n += kind.Keys
	}
	return n
}

// splitLegacyID is the inverse of legacyID.
func splitLegacyID(key string) (tenant, id string) {
	tenant, id, _ = strings.Cut(key, "\x00")
	return tenant, strings.TrimSuffix(id, "\x00")
}
