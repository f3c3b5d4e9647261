package state

import (
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/tools/dev/copytest"
	"cryptoserve/tools/dev/testenv"
)

// canDecrypt reports whether v has the key version's context and key material, and allows decryption with it.
func canDecrypt(v *View, want *keys.Version) bool {
	got := v.Tenant(want.Tenant).Version(want.ID)
	if got == nil || !got.Allows(keys.Process, false) || v.Tenant(want.Tenant).Context(want.Context) == nil {
		return false
	}
	same := *got
	same.State, same.DeactivatedAt, same.Leased, same.Stamps = want.State, want.DeactivatedAt, want.Leased, want.Stamps
	return string(encodedRecord(&same)) == string(encodedRecord(want))
}

// TestInvariant06MistakenRestoreIsUndone undoes a mistaken restore. Every key created before, between or after the two
// restores must still decrypt, and the state must stay consistent and allow rotation.
func TestInvariant06MistakenRestoreIsUndone(t *testing.T) {
	db := world(t)
	var all []*keys.Version
	since := func(db *memdb.MemDB, commands ...command.Command) {
		t.Helper()
		mustApply(t, db, commands...)
		for _, tenant := range NewView(db, 0).Tenants() {
			for _, v := range NewView(db, 0).Tenant(tenant.ID).Versions() {
				if v.Allows(keys.Process, false) {
					all = append(all, v)
				}
			}
		}
	}
	rotation := func(number uint32, id int) command.Command {
		return command.RotateContext{Version: statetest.NewVersion("ten-a", statetest.Orchard, number, statetest.KeyID(statetest.Orchard, id))}
	}
	press := func(number uint32, id int) command.Command {
		return command.RotateKey{Version: statetest.NewNamedKeyVersion("ten-a", statetest.Orchard, statetest.Press, number, statetest.KeyID(statetest.Orchard, id))}
	}
	since(db)
	old := backupOf(db)
	since(db, rotation(3, 9001), press(2, 9002), statetest.NewContext("ten-a", "newer", statetest.KeyID("newer", 1)),
		statetest.NewKey("ten-a", "newer", "newer-key", statetest.KeyID("newer", 2)),
		statetest.NewTenant("ten-late"), statetest.NewContext("ten-late", "late", statetest.KeyID("late", 1)))
	first := backupOf(db) // the backup that a restore takes first

	check := func(db *memdb.MemDB, what string) {
		t.Helper()
		v := NewView(db, 70)
		for _, version := range all {
			if !canDecrypt(v, version) {
				t.Errorf("%s: %s opens nothing any more", what, version.ID)
			}
		}
		if r := backupOf(db).Report(); r.Found != 0 {
			t.Errorf("%s: report: got %q, want no problems", what, r.Problems)
		}
	}
	db = restoreOver(db, old, 5000)
	check(db, "after the mistaken restore")
	if c := NewView(db, 0).Tenant("ten-a").Context(statetest.Orchard); c.ActiveKey != statetest.KeyID(statetest.Orchard, 9001) || c.Versions != 3 {
		t.Errorf("context: got %+v, want 3 versions with key 9001 active", c)
	}
	since(db, rotation(4, 9003), press(3, 9004))
	db = restoreOver(db, first, 6000)
	check(db, "after it was undone")
	since(db, rotation(5, 9005), press(4, 9006))
	check(db, "later")
}

// TestRestoreKeepsGrantsOfNewerContexts checks that a restore keeps the grants on contexts created after the backup.
func TestRestoreKeepsGrantsOfNewerContexts(t *testing.T) {
	app := func(v *View) *entity.Application { return v.Application(statetest.AppID("ten-a")) }
	db := world(t)
	backup := backupOf(db)
	grants := app(NewView(db, 0)).Grants
	mustApply(t, db, statetest.NewContext("ten-a", "newer", statetest.KeyID("newer", 1)), command.ChangeApplication{
		Tenant: "ten-a", Application: statetest.AppID("ten-a"), Before: grants, Grants: append(grants[:len(grants):len(grants)], entity.Grant{Context: "newer", Decrypt: true}),
	})
	after := mustRestore(backup, NewView(db, 60), 5000)
	if g, ok := app(after).Grant("newer"); !ok || !g.Decrypt || g.Encrypt {
		t.Errorf("grants: got %+v, want decrypt without encrypt on context newer", app(after).Grants)
	}
}

// TestRestoreOverAnotherCluster checks that a restore keeps the target cluster's tenants and imported keys alongside
// those of the backup, under unused names and numbers.
func TestRestoreOverAnotherCluster(t *testing.T) {
	backup := backupOf(world(t))
	db := New()
	cluster := statetest.NewCluster()
	cluster.Cluster.ID, cluster.Cluster.CommandVersion = "cls_new", 3
	master := statetest.NewMaster("ten-new", 1)
	master.KCV = statetest.Fill(8, 77)
	legacy := statetest.NewLegacy("ten-new", "own", "old-key", 1)
	mustApply(t, db, cluster, statetest.NewTenant("ten-new"), statetest.NewContext("ten-new", "own", statetest.KeyID("own", 1)))
	edit(db, func(txn *memdb.Txn) {
		tenant := *NewView(db, 0).Tenant("ten-new").Record()
		tenant.Name = backup.View().Tenant("ten-a").Record().Name
		put(txn, tableTenants, &tenant)
		put(txn, tableMasters, &master)
		put(txn, tableLegacy, &legacy.Keys[0])
		put(txn, tableUsage, &keys.Usage{Key: keys.LegacyUse(1, "own"), Tenant: "ten-new", Processed: 5})
	})
	after := mustRestore(backup, NewView(db, 3), 5000)
	tenant := after.Tenant("ten-new")
	key := tenant.LegacyKey("old-key")
	if key == nil || tenant.LegacyMaster(key.Master) == nil || string(tenant.LegacyMaster(key.Master).KCV) != string(master.KCV) ||
		tenant.Usage(keys.LegacyUse(key.Master, "own")) == nil {
		t.Fatalf("the imported keys are gone: %+v, %+v", key, tenant.LegacyMasters())
	}
	if m := after.Tenant("ten-a").LegacyMaster(after.Tenant("ten-a").LegacyKey("key_orchard_a1b2c3d4").Master); m == nil || string(m.KCV) == string(master.KCV) {
		t.Errorf("the backup's imported master key is %+v", m)
	}
	if name := tenant.Record().Name; name != backup.View().Tenant("ten-a").Record().Name+"-2" || after.TenantNamed(name).ID != "ten-new" {
		t.Errorf("the tenant is called %q", name)
	}
	if r := (&Backup{Cluster: "cls_new", view: after}).Report(); r.Found != 0 {
		t.Errorf("report: got %q, want no problems", r.Problems)
	}
}

func TestRollbackOfAContextLosesNoSetting(t *testing.T) {
	testenv.Convention(t)
	backup := copytest.Filled[entity.Context](t)
	backup.Status = entity.Disabled
	backup.Consistency = entity.Strict
	backup.Enforcement = entity.EnforceWarn
	backup.Allowed = []algs.Name{algs.AES256GCM}
	backup.Algorithm = algs.AES128GCM
	backup.Format = 3
	backup.Derivation = entity.Deterministic
	backup.Transit = nil
	if err := backup.Validate(); err != nil {
		t.Fatalf("give the backup a valid value above: %v", err)
	}

	next := entity.Context{Tenant: "tenant", Name: "cards", Algorithm: algs.AES256GCM, Format: 4, Derivation: entity.Salted}
	new(planner).restrictContext(&next, &backup, rolledBack)

	copytest.RequireCopied(t, "cluster/state/plan_keys.go", backup, next,
		"Layers", "RotationDays", "ScheduleSet", "RotateAfter", // restrictContext gives the reasons
		"Tenant", "Name", "Algorithm", "Format", "Derivation", "ActiveKey", "LookupKey", "Versions", "CreatedAt", "MinimumVersion",
		"Revision", "Transit", "MinimumFloor", "EarlierKeysExpire", "FormerName", "Reserved", "Stamps")
}
