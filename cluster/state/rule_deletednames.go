package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
)

// deletedNamePrefix starts the deletedRecord.Version that keeps an SDK from registering a deleted application again.
const deletedNamePrefix = "&"

func deletedNameID(user, name, environment string) string {
	return deletedNamePrefix + hashedID("%d:%s%d:%s%s", len(user), user, len(name), name, environment)
}

// rememberName records the creator, name and environment of an application that is being deleted.
func rememberName(txn *memdb.Txn, a *entity.Application) {
	if since5(txn) && a.CreatedBy != "" {
		id := deletedNameID(a.CreatedBy, a.Name, a.Environment)
		putRecentDeletion(txn, deletedNamePrefix, &deletedRecord{Tenant: a.Tenant, Version: id})
	}
}
