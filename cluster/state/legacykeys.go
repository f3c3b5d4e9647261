package state

import (
	"cmp"
	"fmt"
	"iter"
	"strings"

	"github.com/hashicorp/go-memdb"

	"cryptoserve/engine/record/keys"
)

// The original had a key pair for each message of some contexts, so an imported deployment can have millions of keys. Only those stand in
// tableLegacy that came or changed since the newest snapshot. The others lie on a shelf, which is a part of that snapshot's file. The
// functions here make one table of both. Besides them only offload.go touches either.
//
// None of the tables of this file is in snapshots or digests: like tallies they follow from the records.
const (
	tableDiskKeys   = "shelf"      // one *shelf, or none
	tableTombstones = "tombstones" // what lies on the shelf and is gone
	tableCounts     = "legacycounts"
)

// legacyTableNumber is that of tableLegacy in snapshots.
const legacyTableNumber = 12

// tombstone says that keys on the shelf are gone: one that another replaced, all of a master key, or with neither all of a tenant.
type tombstone struct {
	tenant string
	master uint32
	id     string
}

var legacyTables = map[string]memdb.Indexer{
	tableDiskKeys:   indexer[diskKeys]{parts: func(*diskKeys) []string { return []string{""} }},
	tableTombstones: indexer[tombstone]{parts: func(h *tombstone) []string { return []string{h.tenant, numberKey(h.master), h.id} }},
	tableCounts: indexer[keys.LegacyCount]{parts: func(c *keys.LegacyCount) []string {
		return []string{c.Tenant, numberKey(c.Master), c.Context, string(c.Algorithm), numberKey(c.SealedUnder)}
	}},
}

// legacyKey returns a key of an imported deployment, nil when there is none.
func legacyKey(txn *memdb.Txn, tenant, id string) *keys.LegacyKey {
	if k := first[keys.LegacyKey](txn, tableLegacy, indexID, tenant, id); k != nil {
		return k
	}
	if s := diskKeysOf(txn); s != nil {
		return unlessDeleted(txn, s.find(legacyID(tenant, id)))
	}
	return nil
}

// legacyKeyUniformTime is legacyKey, but its time does not tell whether there is such a key, nor where it lies.
func legacyKeyUniformTime(txn *memdb.Txn, tenant, id string) *keys.LegacyKey {
	var found *keys.LegacyKey
	if s := diskKeysOf(txn); s != nil {
		found = unlessDeleted(txn, s.findUniformTime(legacyID(tenant, id)))
	}
	return cmp.Or(first[keys.LegacyKey](txn, tableLegacy, indexID, tenant, id), found)
}

// unlessDeleted returns a key that lies on the shelf unless it is gone.
func unlessDeleted(txn *memdb.Txn, k *keys.LegacyKey) *keys.LegacyKey {
	if k == nil || isDeleted(txn, k) {
		return nil
	}
	return k
}

// isDeleted reports whether a key that lies on the shelf is gone.
func isDeleted(txn *memdb.Txn, k *keys.LegacyKey) bool {
	return tombstoneOf(txn, tombstone{k.Tenant, 0, k.KeyID}) != nil ||
		tombstoneOf(txn, tombstone{k.Tenant, k.Master, ""}) != nil || tombstoneOf(txn, tombstone{k.Tenant, 0, ""}) != nil
}

func tombstoneOf(txn *memdb.Txn, t tombstone) *tombstone {
	return first[tombstone](txn, tableTombstones, indexID, t.tenant, numberKey(t.master), t.id)
}

// legacyKeys iterates over the keys of a tenant's imported deployments in order of id; without a tenant over those of all.
func legacyKeys(txn *memdb.Txn, tenant string) iter.Seq[*keys.LegacyKey] {
	return func(yield func(*keys.LegacyKey) bool) {
		for r := range legacyRecordsFrom(txn, tenant) {
			if tenant != "" && r.record.Tenant != tenant || !yield(r.record) {
				return
			}
		}
	}
}

// legacyRecordsFrom iterates over the keys from those of a tenant on, in order of tenant and id.
func legacyRecordsFrom(txn *memdb.Txn, tenant string) iter.Seq[legacyRecord] {
	return func(yield func(legacyRecord) bool) {
		found, err := txn.LowerBound(tableLegacy, indexID, tenant)
		if err != nil {
			panic(fmt.Sprintf("cluster: seek in %s: %v", tableLegacy, err)) // the schema is fixed
		}
		next := func() (r legacyRecord, more bool) {
			if r.record, more = found.Next().(*keys.LegacyKey); more {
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
			if more && inMemory.key == r.key || isDeleted(txn, r.record) {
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

// legacyID is the primary key of a record, as indexer makes it.
func legacyID(tenant, id string) string { return tenant + "\x00" + id + "\x00" }

func putLegacy(txn *memdb.Txn, k *keys.LegacyKey) {
	replaceLegacy(txn, legacyKey(txn, k.Tenant, k.KeyID), k)
}

// replaceLegacy puts a key in place of the one with its id; nil is none.
func replaceLegacy(txn *memdb.Txn, before, k *keys.LegacyKey) {
	if before != nil {
		countLegacy(txn, before, -1)
		if before.Master != k.Master { // else the old key would come back from the shelf when the master key of the new one is destroyed
			insert(txn, tableTombstones, &tombstone{tenant: k.Tenant, id: k.KeyID})
		}
	}
	countLegacy(txn, k, 1)
	insert(txn, tableLegacy, k)
}

// dropLegacy drops the keys of a master key, or with 0 all of a tenant.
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
	insert(txn, tableTombstones, &tombstone{tenant: tenant, master: master}) // also without a shelf: a snapshot may be under way
}

// legacyCounts returns how many keys a tenant has, in order of master key and context; without a tenant those of all.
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
	if kind.Keys += by; kind.Keys == 0 {
		remove(txn, tableCounts, &kind)
		return
	}
	insert(txn, tableCounts, &kind)
}

// encodeLegacy is EncodeItems for these keys. Those on the shelf need not be encoded again.
func (v *View) encodeLegacy(yield func(encoded []byte) error) error {
	for r := range legacyRecordsFrom(v.txn, "") {
		encoded := r.encoded
		if encoded == nil {
			var err error
			if encoded, err = encodeItem(legacyTableNumber, r.record); err != nil {
				return fmt.Errorf("encode an imported key: %w", err)
			}
		}
		if err := yield(encoded); err != nil {
			return err
		}
	}
	return v.DiskKeyError()
}

// CountLegacyKeys returns how many keys of imported deployments there are.
func (v *View) CountLegacyKeys() int {
	n := 0
	for _, kind := range legacyCounts(v.txn, "") {
		n += kind.Keys
	}
	return n
}

// splitLegacyID returns tenant and id of a primary key.
func splitLegacyID(key string) (tenant, id string) {
	tenant, id, _ = strings.Cut(key, "\x00")
	return tenant, strings.TrimSuffix(id, "\x00")
}
