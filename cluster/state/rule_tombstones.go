package state

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/record/stamp"
)

// deletedRecord is the tombstone of a tenant, a secret store or a key version, or of a record whose stamps cannot show
// its deletion. Tombstones were introduced in protocol version 4.
type deletedRecord struct {
	Tenant string `cbor:"1,keyasint"`
	// Version is the ID of a key version or secret store, or the result of tombstoneID, objectMark or importMark.
	// It is empty for the whole tenant.
	Version string `cbor:"2,keyasint,omitempty"`
	At      int64  `cbor:"3,keyasint"` // when the keys were destroyed; or the serial number from putRecentDeletion
	// Keys identifies the last key and certificate of a deleted application; see rememberLastKeys.
	Keys [32]byte `cbor:"4,keyasint,omitzero" since:"5"`
}

// markDeleted records the deletion of a key version or secret store or, if id is empty, of a tenant.
func markDeleted(txn *memdb.Txn, tenant, id string, at int64) {
	if !since4(txn) {
		return
	}

	if id == "" {
		dropAll(txn, tableDeleted, indexID+"_prefix", tenant)
	}
	put(txn, tableDeleted, &deletedRecord{Tenant: tenant, Version: id, At: at})
}

func markedDeleted(txn *memdb.Txn, tenant, id string) bool {
	return first[deletedRecord](txn, tableDeleted, indexID, tenant, id) != nil
}

// markIfUnseen gives a dropped record a tombstone if the state cannot tell that it saw the record's creation. That is
// so for records from before protocol version 5 and for those from an unfinished restore, so their number is bounded.
// A context or named key always gets one, like its versions, because another site may have only other versions of it.
func markIfUnseen(txn *memdb.Txn, t *table, record any) {
	h := historyOf(txn)
	if h == nil {
		return
	}

	alwaysMarked := t.name == tableContexts || t.name == tableNamedKeys
	if !h.saw(t.stampsOf(record).Born) || alwaysMarked {
		put(txn, tableDeleted, &deletedRecord{Tenant: t.tenantOf(record), Version: tombstoneID(t, record)})
	}
}

// member is a credential within a record: a passkey, a client key, or the record's own password or key.
type member struct {
	id   string
	born stamp.Stamp
}

func passkeyMember(k entity.Passkey) member { return member{k.ID, k.Born} }

func clientKeyMember(k entity.ClientKey) member { return member{k.ID, k.Born} }

func rekeyMember(at stamp.Stamp) member { return member{born: at} }

// membersOf returns the members of a record, which may be nil, and the record's ID.
func membersOf(record any) (id string, members []member) {
	var rekeyed stamp.Stamp
	switch r := record.(type) {
	case *entity.User:
		for _, k := range r.Passkeys {
			members = append(members, passkeyMember(k))
		}
		id = r.ID
		rekeyed = r.Rekeyed
	case *entity.Application:
		for _, k := range r.ClientKeys {
			members = append(members, clientKeyMember(k))
		}
		id = r.ID
		rekeyed = r.Rekeyed
	}

	if !rekeyed.IsZero() { // rekeyOrder needs no tombstone for one without a stamp
		members = append(members, rekeyMember(rekeyed))
	}
	return id, members
}

// markUnseenMembers is markIfUnseen for the members that a write removes from a record. old may be nil.
func markUnseenMembers(txn *memdb.Txn, t *table, old, next any) {
	id, before := membersOf(old)
	_, after := membersOf(next)

	for _, m := range before {
		if h := historyOf(txn); h != nil && !h.saw(m.born) && !slices.Contains(after, m) {
			put(txn, tableDeleted, &deletedRecord{Tenant: t.tenantOf(old), Version: m.tombstoneID(id)})
		}
	}
}

func (m member) tombstoneID(record string) string {
	return hashedID("%q %q %d %d", record, m.id, m.born.History, m.born.Count)
}

func tombstoneID(t *table, record any) string {
	id, born, at := t.birthOf(record)
	return hashedID("%d %q %d %d %d", t.number, id, born.History, born.Count, at)
}

func hashedID(format string, args ...any) string {
	sum := sha256.Sum256(fmt.Appendf(nil, format, args...))
	return "#" + hex.EncodeToString(sum[:16])
}

func allDestroyed(versions []*keys.Version) bool {
	return !slices.ContainsFunc(versions, func(v *keys.Version) bool { return v.State != keys.Destroyed })
}
