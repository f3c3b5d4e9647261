package state

import (
	"bytes"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

const handedOver = "app-handed-over"

// twoSitesWithAnHeir returns two copies of a state in which the intruder's application has a certificate.
func twoSitesWithAnHeir(t *testing.T) (db, site *memdb.MemDB) {
	t.Helper()
	db = stampedWorld(t)
	create := keylessApplication(handedOver)
	create.Application.CreatedBy = intruder
	mustApply(t, db, create, intruderCertificate(handedOver, 40), command.CreateUser{User: entity.User{
		ID: "heir", Tenant: "ten-a", Name: "heir", Status: entity.Enabled, Password: "hash", CreatedAt: 50,
		Roles: []entity.Role{entity.Owner, entity.Operator},
	}})
	return db, rebuiltFrom(t, takeBackup(t, db), "cls_new")
}

func handOver(since, until int64) command.ContainUser {
	return command.ContainUser{Tenant: "ten-a", User: intruder, Heir: "heir", OverlapSince: since, OverlapUntil: until}
}

func TestRestoreMergesOverlaps(t *testing.T) {
	replacement := intruderCertificate(handedOver, 41)
	for name, c := range map[string]struct {
		later        []command.Command
		since, until int64
	}{
		"both are running":         {[]command.Command{handOver(150, 900)}, 150, 200},
		"the earlier is overdue":   {[]command.Command{handOver(300, 900)}, 300, 200},
		"the earlier is completed": {[]command.Command{replacement, handOver(300, 900)}, 300, 900},
	} {
		db, site := twoSitesWithAnHeir(t)
		mustApply(t, db, handOver(100, 200))
		mustApply(t, site, c.later...)
		for _, restored := range []*memdb.MemDB{restoredDB(t, takeBackup(t, site), db), restoredDB(t, takeBackup(t, db), site)} {
			o := tenantA(restored).Application(handedOver).Overlap
			if o.Since != c.since || o.Until != c.until || len(o.Certificate) == 0 {
				t.Errorf("%s: got %+v, want the credentials up to %d to end at %d", name, o, c.since, c.until)
			}
		}
	}
}

func TestRestoredCertificateEndsWithTheOverlap(t *testing.T) {
	db, site := twoSitesWithAnHeir(t)
	replacement := intruderCertificate(handedOver, 41)
	mustApply(t, db, replacement, handOver(100, 200))
	mustApply(t, site, handOver(300, 900))
	a := tenantA(restoredDB(t, takeBackup(t, db), site)).Application(handedOver)
	if !bytes.Equal(a.Certificate, replacement.Certificate) || !bytes.Equal(a.Overlap.Certificate, a.Certificate) {
		t.Errorf("got the certificate %x and the overlap %+v, want both to have the lost one", a.Certificate, a.Overlap)
	}
}
