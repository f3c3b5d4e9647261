package state

import (
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// importedVersions returns versions of the transit key "K" in tenant ten-c, of which the last is active.
func importedVersions(from, to uint32) (list []keys.Version) {
	for n := from; n <= to; n++ {
		list = append(list, keys.Version{
			ID: statetest.KeyID("K", int(n)), Tenant: "ten-c", Context: "K", Number: n, State: keys.Deactivated, Algorithm: algs.AES256GCM,
			Bits: 256, CreatedAt: 1, Sealed: statetest.Fill(125, 1), Imported: true, TransitFormat: true, WithHMACKey: true,
		})
	}
	list[len(list)-1].State = keys.Active
	return list
}

func importedTransitKey(from, to uint32) command.CreateTransitKey {
	return command.CreateTransitKey{Versions: importedVersions(from, to), Context: entity.Context{
		Tenant: "ten-c", Name: "K", Algorithm: algs.AES256GCM, Format: entity.FormatTransit, Derivation: entity.Salted,
		Status: entity.Enabled, ActiveKey: statetest.KeyID("K", int(to)), Versions: to,
		Transit: &entity.TransitKey{Type: entity.TransitAES256, DeletionAllowed: true},
	}}
}

func TestTransitKeyRules(t *testing.T) {
	db := hsmWorld(t, 4)
	mustApply(t, db, statetest.NewTenant("ten-c"))
	for _, change := range []func(*command.CreateTransitKey){
		func(c *command.CreateTransitKey) { c.Versions = nil },
		func(c *command.CreateTransitKey) { c.Versions[0].State = keys.Active },
		func(c *command.CreateTransitKey) { c.Versions[0].ID = c.Versions[1].ID },
		func(c *command.CreateTransitKey) { c.Versions[0].WithHMACKey = false },
		func(c *command.CreateTransitKey) { c.Context.Transit = nil },
		func(c *command.CreateTransitKey) { c.Context.Format = 4 },
		func(c *command.CreateTransitKey) { c.Context.MinimumVersion = 6 },
		func(c *command.CreateTransitKey) { c.NamedKey = &keys.NamedKey{} },
	} {
		requireRefused(t, db, statetest.Changed(importedTransitKey(4, 5), change), fault.Malformed)
	}
	mustApply(t, db, importedTransitKey(4, 5))
	requireRefused(t, db, importedTransitKey(1, 1), fault.Conflict)
	requireRefused(t, db, command.AddTransitVersions{Tenant: "ten-c", Name: "K", Versions: importedVersions(7, 7)}, fault.Conflict)
	mustApply(t, db, command.AddTransitVersions{Tenant: "ten-c", Name: "K", Versions: importedVersions(6, 7), Minimum: 5})
	requireRefused(t, db, command.ConfigureTransitKey{Tenant: "ten-c", Context: "K", Minimum: new(uint32(4))}, fault.Conflict)

	tenant := NewView(db, 1).Tenant("ten-c")
	for number, want := range map[uint32]keys.State{0: 0, 3: 0, 4: keys.Deactivated, 5: keys.Deactivated, 7: keys.Active, 8: 0, 1<<32 - 1: 0} {
		if v := tenant.VersionNumbered("K", "", number); (v == nil) != (want == 0) || v != nil && (v.Number != number || v.State != want) {
			t.Errorf("version %d: %+v", number, v)
		}
	}
}

// Nodes of the previous release reject these commands or cannot decode them.
func TestTransitFieldsNeedVersion4(t *testing.T) {
	old, db := hsmWorld(t, 3), hsmWorld(t, 4)
	long := strings.Repeat("a", 65)
	first := []command.Command{statetest.NewTenant("ten-c"), statetest.NewContext("ten-c", "c", statetest.KeyID("c", 1))}
	mustApply(t, old, first...)
	mustApply(t, db, first...)
	for _, c := range []command.Command{
		statetest.NewContext("ten-c", "_c", statetest.KeyID("_c", 1)),
		statetest.NewContext("ten-c", long, statetest.KeyID(long[:64], 1)),
		statetest.NewKey("ten-c", "c", "Upper", statetest.KeyID("c", 2)),
		statetest.Changed(statetest.NewKey("ten-c", "c", "rsa", statetest.KeyID("c", 3)), func(c *command.CreateKey) {
			c.NamedKey.Algorithm, c.Version.Algorithm = algs.RSA2048, algs.RSA2048
		}),
		statetest.Changed(statetest.NewPolicy("ten-c", "p"), func(c *command.PutPolicy) { c.Policy.Contexts = []string{long} }),
	} {
		requireRefused(t, old, c, fault.Malformed)
		mustApply(t, db, c)
	}
	requireRefused(t, old, command.ChangeSettings{Tenant: "ten-c", Settings: entity.Settings{Revision: 1, ForbidTransitFormat: true}}, fault.Conflict)
}

func TestRestoreKeepsTransitRestrictions(t *testing.T) {
	db := hsmWorld(t, 4)
	mustApply(t, db, statetest.NewTenant("ten-c"), importedTransitKey(4, 5))
	before := backupOf(db)
	restored := mustRestore(before, NewView(db, 60), 5000).Tenant("ten-c")
	if v := restored.VersionNumbered("K", "", 5); v.Leased != 0 || !v.HasHMACKey() {
		t.Errorf("the restore changed a message count that it knows, or lost the HMAC key: %+v", v)
	}
	mustApply(t, db, command.DeleteTransitKey{Tenant: "ten-c", Name: "K", At: 100, Wait: 100},
		command.ChangeSettings{Tenant: "ten-c", Settings: entity.Settings{Revision: 1, ForbidTransitFormat: true}})
	restored = mustRestore(before, NewView(db, 60), 5000).Tenant("ten-c")
	if !restored.Context("K").TransitDeleted() || restored.VersionNumbered("K", "", 5).DestroyAt != 200 ||
		!restored.Record().EffectiveSettings().ForbidTransitFormat {
		t.Errorf("the restore undid a deletion or a setting: %+v", restored.Context("K").Transit)
	}
}

// A key that was trimmed before its import has no version 1. That must not make every backup unrestorable.
func TestTrimmedTransitKeyIsConsistent(t *testing.T) {
	db := hsmWorld(t, 4)
	mustApply(t, db, statetest.NewTenant("ten-c"), importedTransitKey(4, 5))
	before := takeBackup(t, db)
	if r := before.Report(); r.Found != 0 {
		t.Errorf("the backup is inconsistent: %q", r.Problems)
	}
	mustApply(t, db, command.AddTransitVersions{Tenant: "ten-c", Name: "K", Versions: importedVersions(6, 7)})
	if c := restoreConsistently(t, before, NewView(db, 60)).Tenant("ten-c").Context("K"); c.Versions != 7 {
		t.Errorf("the restore frees the version numbers above %d", c.Versions)
	}
	edit(db, func(txn *memdb.Txn) { drop(txn, tableVersions, versionOf(txn, "ten-c", statetest.KeyID("K", 5))) })
	if r := takeBackup(t, db).Report(); r.Found != 1 {
		t.Errorf("a missing version is reported as %q", r.Problems)
	}
}

func TestRestoreKeepsTransitMinimum(t *testing.T) {
	db := hsmWorld(t, 4)
	mustApply(t, db, statetest.NewTenant("ten-c"), importedTransitKey(4, 5))
	before := takeBackup(t, db)
	mustApply(t, db, command.AddTransitVersions{Tenant: "ten-c", Name: "K", Versions: importedVersions(6, 7), Minimum: 6})
	restored := restoreConsistently(t, before, NewView(db, 60)).Tenant("ten-c")
	c := restored.Context("K")
	if v := restored.Version(c.ActiveKey); c.MinimumVersion != 6 || v.Number != 7 || v.State != keys.Active {
		t.Errorf("the minimum is %d, and version %d is %s", c.MinimumVersion, v.Number, v.State)
	}
	if v := restored.VersionNumbered("K", "", 5); v.State != keys.Deactivated {
		t.Errorf("the retired version is %s", v.State)
	}
}

func TestApprovedTransitDeletionWaitsFromTheApprovalSinceVersion5(t *testing.T) {
	for version, start := range map[uint32]int64{4: 1, 5: approveFirst(3).Decision.At} {
		db := worldAtProtocol(t, version)
		key := importedTransitKey(4, 5)
		key.Context.Tenant = "ten-a"
		for i := range key.Versions {
			key.Versions[i].Tenant = "ten-a"
		}
		request := statetest.NewRequest("ten-a", "approval_2", statetest.UserID("ten-a", 1), 2, entity.ActionDestroyKey,
			command.DeleteTransitKey{Tenant: "ten-a", Name: "K", At: 1, Wait: 100})
		first, second := approveFirst(2), approveFirst(3)
		first.ID, second.ID = "approval_2", "approval_2"
		mustApply(t, db, key, request, first, second)
		if got := tenantA(db).VersionNumbered("K", "", 5).DestroyAt; got != start+100 {
			t.Errorf("protocol version %d: destroyed at %d, want %d", version, got, start+100)
		}
	}
}
