package state

import (
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// forcingTenant has no approval rules.
const forcingTenant = "ten-c"

// destructible is a kind of record that a user can destroy.
type destructible struct {
	setup   []command.Command
	destroy func(wait int64, force bool) command.Command // at time 100
	cancel  command.Command
	read    func(*TenantView) (keys.DestructionKind, int64)
}

func destructibles() map[string]destructible {
	const tenant, master = forcingTenant, 3
	context := statetest.NewContext(tenant, "retired", statetest.KeyID("retired", 1))
	id := context.Version.ID

	imported := statetest.NewLegacy(tenant, "retired", "key_retired_a1b2c3d4", master)
	imported.Masters = []keys.LegacyMaster{statetest.NewMaster(tenant, master)}
	imported.Import = statetest.ImportHSM

	secret := statetest.NewSecret(tenant, "db", 1)
	object := statetest.NewKMIPObject(tenant, "17")
	objectSetup := []command.Command{statetest.NewKMIPStore(tenant, "store-2"), object}
	secretRef, objectRef := secret.Version.SecretRef, object.Objects[0].Version.SecretRef
	readSecret := func(ref entity.SecretRef) func(*TenantView) (keys.DestructionKind, int64) {
		return func(t *TenantView) (keys.DestructionKind, int64) {
			v := t.SecretVersion(ref.Store, ref.Path, 1)
			return v.DestructionKind(), v.DestroyAt
		}
	}

	return map[string]destructible{
		"key version": {
			[]command.Command{context, command.SetVersionState{Tenant: tenant, Key: id, State: keys.Deactivated, At: 50}},
			func(wait int64, force bool) command.Command {
				return command.ScheduleDestruction{Tenant: tenant, Key: id, At: 100, Wait: wait, Reason: "r", Force: force}
			},
			command.ScheduleDestruction{Tenant: tenant, Key: id, At: 100, Cancel: true},
			func(t *TenantView) (keys.DestructionKind, int64) {
				return t.Version(id).DestructionKind(), t.Version(id).DestroyAt
			},
		},
		"imported master key": {
			[]command.Command{context, statetest.HSMImport(tenant, imported.Import, 1, 100), imported},
			func(wait int64, force bool) command.Command {
				return command.DestroyLegacy{Tenant: tenant, Master: master, At: 100, Wait: wait, Reason: "r", Force: force}
			},
			command.CancelLegacyDestruction{Tenant: tenant, Master: master},
			func(t *TenantView) (keys.DestructionKind, int64) {
				m := t.LegacyMasters()[0] // a restore may change its number
				return m.DestructionKind(), m.DestroyAt
			},
		},
		"secret": {
			[]command.Command{statetest.NewSecretStore(tenant, "store-1"), secret},
			func(wait int64, force bool) command.Command {
				return command.ScheduleSecretDestruction{Secret: secretRef, Newest: 1, At: 100, Wait: wait, Reason: "r", Force: force}
			},
			command.ScheduleSecretDestruction{Secret: secretRef, At: 100, Cancel: true},
			readSecret(secretRef),
		},
		"KMIP object": {
			objectSetup,
			func(wait int64, force bool) command.Command {
				return command.DestroyKMIPObject{Secret: objectRef, At: 100, Wait: wait, Reason: "r", Force: force}
			},
			command.RecoverKMIPObject{Secret: objectRef, At: 100},
			readSecret(objectRef),
		},
		"KMIP store": {
			objectSetup,
			func(wait int64, force bool) command.Command {
				return command.DestroyKMIPObjects{
					Tenant: tenant, Store: objectRef.Store, CreatedThrough: 1 << 50, At: 100, Wait: wait, Reason: "r", Force: force,
				}
			},
			command.RecoverKMIPObject{Secret: objectRef, At: 100},
			readSecret(objectRef),
		},
	}
}

func TestForcingRestoresTheOriginalDate(t *testing.T) {
	for name, d := range destructibles() {
		t.Run(name, func(t *testing.T) {
			db := atVersion(stampedWorld(t), 9)
			mustApply(t, db, statetest.NewTenant(forcingTenant))
			mustApply(t, db, d.setup...)
			expect := func(step command.Command, kind keys.DestructionKind, at int64) {
				t.Helper()
				mustApply(t, db, step)
				if gotKind, gotAt := d.read(NewView(db, 0).Tenant(forcingTenant)); gotKind != kind || gotAt != at {
					t.Fatalf("after %+v: got kind %d at %d, want kind %d at %d", step, gotKind, gotAt, kind, at)
				}
			}

			expect(d.destroy(1000, false), keys.UserDestruction, 1100)
			expect(command.PostponeDeletions{Until: 2000, By: 500}, keys.UserDestruction, 1600)
			expect(d.destroy(1, true), keys.ForcedDestruction, 1100)

			expect(command.StartHistory{History: 7, At: 200}, keys.ForcedDestruction, 200+entity.DefaultDestroyWait)
			expect(d.destroy(1, true), keys.ForcedDestruction, 1100)

			expect(d.cancel, keys.NoDestruction, 0)
			expect(d.destroy(2000, false), keys.UserDestruction, 2100)
		})
	}
}

func TestRestoreKeepsTheForcedMark(t *testing.T) {
	for name, d := range destructibles() {
		t.Run(name, func(t *testing.T) {
			db := atVersion(stampedWorld(t), 9)
			mustApply(t, db, statetest.NewTenant(forcingTenant))
			beforeSetup := db.Snapshot()
			mustApply(t, db, d.setup...)
			older, beforeDestruction := takeBackup(t, db), db.Snapshot()
			mustApply(t, db, d.destroy(1000, true))
			mustApply(t, beforeDestruction, command.StartHistory{History: 7, At: 150})

			for from, restored := range map[string]*View{
				"an older backup":      mustRestore(older, NewView(db, 60), 200),
				"the lost destruction": mustRestore(takeBackup(t, db), NewView(beforeDestruction, 60), 200),
				"the lost record":      mustRestore(takeBackup(t, db), NewView(beforeSetup, 60), 200),
			} {
				if kind, _ := d.read(restored.Tenant(forcingTenant)); kind != keys.ForcedDestruction {
					t.Errorf("after restoring %s: got kind %d, want a forced destruction", from, kind)
				}
			}
		})
	}
}
