package state

import (
	"cmp"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// The RoomFor methods run a rule's quota and name checks before its command exists, so that the engine does not generate
// a key or hash a password for a write that would be rejected. They return the rule's error.

const opRoom = "state.room"

// RoomForNamedKey checks that a tenant may have another named key.
func (v *View) RoomForNamedKey(tenant string) error {
	return checkQuota(v.txn, tableNamedKeys, tenant, "").Err(opRoom)
}

// RoomForTransitKey checks that an application may create the context of a transit key.
func (v *View) RoomForTransitKey(app *entity.Application, name string) error {
	if !belowKeyQuota(v.txn, app, name) {
		return keyQuotaReached.Err(opRoom)
	}

	if old := deletedTransitKey(v.txn, app.Tenant, name); old != nil {
		if out := checkSetAside(v.txn, old); out.Refused != 0 {
			return out.Err(opRoom)
		}
	}

	return checkQuota(v.txn, tableContexts, app.Tenant, "").Err(opRoom)
}

// RoomForSigningKey checks that an application may create a key under its signing grant.
func (v *View) RoomForSigningKey(app *entity.Application, o *keys.NamedKey) error {
	return cmp.Or(checkSigningKeyRoom(v.txn, app, o).Err(opRoom), v.RoomForNamedKey(o.Tenant))
}

// RoomForUser checks that a user, who need not have a password yet, may be added.
func (v *View) RoomForUser(u *entity.User) error { return checkNewUser(v.txn, u).Err(opRoom) }

// RoomForKMIPObjects checks that objects of one store, which need not have material yet, may be added.
func (v *View) RoomForKMIPObjects(records []*entity.Secret) error {
	bytes := 0
	for _, s := range records {
		if out := checkObjectNames(v.txn, s); out.Refused != 0 {
			return out.Err(opRoom)
		}
		bytes += objectBytes(s)
	}

	return checkObjectQuota(v.txn, records[0].SecretRef, len(records), bytes).Err(opRoom)
}

// VersionCount returns the number of a tenant's key versions, or of the cluster's if tenant is empty.
func (v *View) VersionCount(tenant string) int { return countRecords(v.txn, tableVersions, tenant, "") }
