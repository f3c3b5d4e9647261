package state

import (
	"slices"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

var (
	createdVersion = statetest.KeyID(statetest.Orchard, 900)
	deleteCreated  = command.ScheduleDestruction{Tenant: "ten-a", Key: createdVersion, At: 100, Wait: 1000, Delete: true}
	cancelCreated  = command.ScheduleDestruction{Tenant: "ten-a", Key: createdVersion, At: 200, Cancel: true}
	eraseCreated   = command.DestroyVersion{Tenant: "ten-a", Key: createdVersion, At: 1100}
	withdrawal     = command.WithdrawVersion{Tenant: "ten-a", Key: createdVersion}
)

func createdBecomes(state keys.State) command.Command {
	return command.SetVersionState{Tenant: "ten-a", Key: createdVersion, State: state, At: 150}
}

// signingSites returns two sites that have an application's key p11-a, whose only version is createdVersion.
func signingSites(t *testing.T) (here, there *memdb.MemDB) {
	t.Helper()
	there = stampedWorld(t)
	edit(there, func(txn *memdb.Txn) { setProtocolVersion(txn, 6) })
	create := statetest.NewKey("ten-a", statetest.Orchard, "p11-a", createdVersion)
	create.NamedKey.CreatedBy, create.Version.Objects = appA, &keys.VersionObjects{}
	mustApply(t, there, create)
	here = rebuiltFrom(t, takeBackup(t, there), "cls_new")
	edit(here, func(txn *memdb.Txn) { setProtocolVersion(txn, 6) })
	return here, there
}

func TestCancelingADeletionRevivesNoRestriction(t *testing.T) {
	type commands = []command.Command
	for name, c := range map[string]struct {
		here, there commands
		want        keys.State
	}{
		"only deleted":      {commands{deleteCreated}, nil, keys.Active},
		"withdrawn before":  {commands{withdrawal, deleteCreated}, nil, keys.Deactivated},
		"withdrawn after":   {commands{deleteCreated, withdrawal}, nil, keys.Deactivated},
		"compromised":       {commands{deleteCreated, createdBecomes(keys.Compromised)}, nil, keys.Compromised},
		"withdrawn there":   {commands{deleteCreated}, commands{withdrawal}, keys.Deactivated},
		"suspended there":   {commands{deleteCreated}, commands{createdBecomes(keys.Suspended)}, keys.Deactivated},
		"deactivated there": {commands{deleteCreated}, commands{createdBecomes(keys.Deactivated)}, keys.Deactivated},
		"compromised there": {commands{deleteCreated}, commands{createdBecomes(keys.Compromised)}, keys.Compromised},
		"erased there":      {commands{deleteCreated}, commands{deleteCreated, createdBecomes(keys.Compromised), eraseCreated}, keys.Deactivated},
	} {
		here, there := signingSites(t)
		mustApply(t, here, c.here...)
		mustApply(t, there, c.there...)
		here = restoredDB(t, takeBackup(t, there), here)
		if v := tenantA(here).Version(createdVersion); v.State == keys.Compromised && v.Deleted {
			t.Errorf("%s: the key's certified versions would sign again after the erasure", name)
		}
		mustApply(t, here, cancelCreated)
		if got := tenantA(here).Version(createdVersion).State; got != c.want {
			t.Errorf("%s: the version is %s, want %s", name, got, c.want)
		}
	}
}

func TestInvariant16ErasedSigningKeyStaysErased(t *testing.T) {
	here, there := signingSites(t)
	mustApply(t, here, deleteCreated, eraseCreated)
	if tenantA(restoredDB(t, takeBackup(t, there), here)).NamedKey("p11-a") != nil {
		t.Error("the key has returned, and uses its creator's quota permanently")
	}
}

func TestInvariant16RestoreActivatesNoWithdrawnVersion(t *testing.T) {
	here, there := signingSites(t)
	lost := statetest.NewNamedKeyVersion("ten-a", statetest.Orchard, "p11-a", 2, statetest.KeyID(statetest.Orchard, 901))
	mustApply(t, there, command.RotateKey{Version: lost})
	mustApply(t, here, createdBecomes(keys.Suspended)) // makes the rotation a choice
	b := takeBackup(t, there)
	here = restoredDB(t, b, here)
	mustApply(t, here, command.WithdrawVersion{Tenant: "ten-a", Key: lost.ID})
	options := entity.RestoreOptions{At: 5000, UseBackupKeys: []string{entity.AllKeys}}
	if err := b.Restore(func() *View { return NewView(here, 60) }, options, proposeTo(here)); err != nil {
		t.Fatal(err)
	}
	if got := tenantA(here).Version(lost.ID).State; got != keys.Deactivated {
		t.Errorf("the withdrawn version is %s", got)
	}
}

func TestUndoKeepsGrantsForAReusedName(t *testing.T) {
	_, db := signingSites(t)
	mustApply(t, db, statetest.NewContext("ten-a", "pear", statetest.KeyID("pear", 1)))
	older := takeBackup(t, db)
	app := statetest.NewApplication("ten-a", "newer", "pear")
	app.Application.SigningGrants = []entity.SigningGrant{{Context: "pear"}}
	mustApply(t, db, app)
	before := takeBackup(t, db)
	db = restoredDB(t, older, db)
	edit(db, func(txn *memdb.Txn) { // as after an exchange with a namesake, and that namesake's deletion
		tenant := (&View{txn: txn}).Tenant("ten-a")
		markDeleted(txn, "ten-a", statetest.KeyID("pear", 1), 1)
		dropContext(txn, tenant.Context("pear"), tenant.ContextVersions("pear"))
	})
	mustApply(t, db, statetest.NewContext("ten-a", "pear", statetest.KeyID("pear", 2)))
	got := tenantA(restoredDB(t, before, db)).Application("newer")
	if got.Status != entity.Enabled || !sameGrants(got.Grants, app.Application.Grants) ||
		!slices.Equal(got.SigningGrants, app.Application.SigningGrants) {
		t.Errorf("after the undo, the application is %+v", got)
	}
}

func rotateCreated(db *memdb.MemDB, key int) command.Command {
	id := statetest.KeyID(statetest.Orchard, key)
	number := tenantA(db).NamedKey("p11-a").NextVersion()
	return command.RotateKey{Version: statetest.NewNamedKeyVersion("ten-a", statetest.Orchard, "p11-a", number, id)}
}

func TestRotationCertifiesAnApplicationsKey(t *testing.T) {
	type commands = []command.Command
	for name, c := range map[string]struct {
		version uint32
		before  commands
		want    bool
	}{
		"active":      {7, nil, true},
		"suspended":   {7, commands{createdBecomes(keys.Suspended)}, true},
		"deactivated": {7, commands{createdBecomes(keys.Deactivated)}, false},
		"withdrawn":   {7, commands{withdrawal}, false},
		"version 6":   {6, nil, false},
	} {
		_, db := signingSites(t)
		edit(db, func(txn *memdb.Txn) { setProtocolVersion(txn, c.version) })
		mustApply(t, db, c.before...)
		mustApply(t, db, rotateCreated(db, 901))

		if got := tenantA(db).Version(createdVersion).CertifiedIn(tenantA(db)); got != c.want {
			t.Errorf("%s: certified is %t, want %t", name, got, c.want)
		}
	}
}

func TestRestoreRevivesNoReplacedApplicationKey(t *testing.T) {
	here, there := signingSites(t)
	mustApply(t, here, rotateCreated(here, 901)) // as release 1.4.0 did
	for _, db := range []*memdb.MemDB{here, there} {
		edit(db, func(txn *memdb.Txn) { setProtocolVersion(txn, 7) })
	}

	active := takeBackup(t, there)
	mustApply(t, there, rotateCreated(there, 902))
	here = restoredDB(t, active, here)
	here = restoredDB(t, takeBackup(t, there), here)

	if tenantA(here).Version(createdVersion).CertifiedIn(tenantA(here)) {
		t.Error("the deactivated version signs again")
	}
}

func TestLostRotationReturnsWithItsCertification(t *testing.T) {
	for version, want := range map[uint32]bool{6: false, 7: true} {
		here, there := signingSites(t)
		edit(here, func(txn *memdb.Txn) { setProtocolVersion(txn, 7) })
		edit(there, func(txn *memdb.Txn) { setProtocolVersion(txn, version) })
		mustApply(t, there, rotateCreated(there, 901))

		public := keys.ObjectRef{Class: keys.PublicKeyObject, ID: createdVersion}
		mustApply(t, here, command.DeleteSigningObject{Tenant: "ten-a", Object: public}) // the records diverge

		v := tenantA(restoredDB(t, takeBackup(t, there), here)).Version(createdVersion)
		if v.State != keys.Deactivated || v.KeepsSigning() != want {
			t.Errorf("protocol version %d: %s, signs: %t; want deactivated, %t", version, v.State, v.KeepsSigning(), want)
		}
	}
}
