package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// An import chooses the ID of a KMIP object, so a destroyed object's ID must stay taken after its tombstone is evicted or
// deleted with its store. From protocol version 6 on, a permanent mark replaces the tombstone.

var kmipObjectIDTaken = rejection(fault.Conflict, "a KMIP object with this ID exists or was destroyed")

// objectMark returns the deletedRecord.Version for an ID. The IDs that the tenant generated share one, so that clients
// cannot grow the state by creating and destroying objects.
func objectMark(r entity.SecretRef) string {
	if entity.IsOwnObjectID(r.Tenant, r.Path) {
		return "!"
	}
	return "!" + hashedID("%q", r.Path)
}

// retireObjectID keeps the ID of a record that is being dropped from being imported, if it is a KMIP object.
func retireObjectID(txn *memdb.Txn, s *entity.Secret) {
	if s.KMIP != nil && since6(txn) {
		markDeleted(txn, s.Tenant, objectMark(s.SecretRef), 0)
	}
}

// objectIDTaken considers all of the tenant's stores, because users address an object by its ID alone.
func objectIDTaken(txn *memdb.Txn, r entity.SecretRef) bool {
	return markedDeleted(txn, r.Tenant, objectMark(r)) || (&View{txn: txn}).Tenant(r.Tenant).KMIPObject(r.Path) != nil
}
