package state

import (
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func TestRestoreExtendsNoOverlap(t *testing.T) {
	const app = "app-handed-over"
	db := stampedWorld(t)
	create := keylessApplication(app)
	create.Application.CreatedBy = intruder
	mustApply(t, db, create, command.CreateUser{User: entity.User{
		ID: "heir", Tenant: "ten-a", Name: "heir", Status: entity.Enabled, Password: "hash", CreatedAt: 50,
		Roles: []entity.Role{entity.Owner, entity.Operator},
	}}, intruderCertificate(app, 40))
	site := rebuiltFrom(t, takeBackup(t, db), "cls_new")
	handOver := func(db *memdb.MemDB, since, until int64) {
		mustApply(t, db, command.ContainUser{
			Tenant: "ten-a", User: intruder, Heir: "heir", OverlapSince: since, OverlapUntil: until,
		})
	}
	handOver(db, 100, 200)
	handOver(site, 150, 900)
	for name, restored := range map[string]*memdb.MemDB{
		"later hand-over lost":   restoredDB(t, takeBackup(t, site), db),
		"earlier hand-over lost": restoredDB(t, takeBackup(t, db), site),
	} {
		o := tenantA(restored).Application(app).Overlap
		if o.Since != 150 || o.Until != 200 || len(o.Certificate) == 0 {
			t.Errorf("%s: got %+v, want the credentials up to 150 to end at 200", name, o)
		}
	}
}
