package state

import (
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func TestRejectedRekeyChangesNothing(t *testing.T) {
	db := objectWorld(t)
	mustApply(t, db, createObject("b", "tape"))
	valid := statetest.Rekey(tenantA(db).KMIPObject("a"), "c")
	type rekey = command.RekeyKMIPObject
	for kind, changes := range map[fault.Kind][]func(*rekey){
		fault.Conflict: {
			func(c *rekey) { c.Replaced.Object.Revision++ },
			func(c *rekey) { c.Replacement.Version.Path = "a" },
			func(c *rekey) { c.Replacement.Object.Names = []entity.ObjectName{{Value: "tape"}} },
		},
		fault.Malformed: {
			func(c *rekey) { c.Replaced.Object.Names = c.Replacement.Object.Names },
			func(c *rekey) { c.Replacement.Version.Tenant = "ten-b" },
			func(c *rekey) { c.Replacement.Object.Type = entity.ObjectOpaque },
		},
	} {
		for _, change := range changes {
			requireRefused(t, db, statetest.Changed(valid, change), kind)
		}
	}
	for _, only := range []string{"a", "c"} {
		grant := entity.SecretGrant{Store: statetest.Shed, Path: only, Write: true}
		mustApply(t, db, setPatterns(entity.PatternGrants{Secrets: []entity.SecretGrant{grant}}))
		requireRefused(t, db, byApplication(entity.Target{Store: statetest.Shed, Path: only}, valid), fault.Forbidden)
	}
	requireShed(t, db, "a active disk, b active tape")
	for count, limit := range map[string]int{countKMIPObjects: 125_000, countKMIPBytes: 128 << 20} {
		db := objectWorld(t)
		setRecordCount(db, count, "ten-a", statetest.Shed, limit)
		requireRefused(t, db, valid, fault.Conflict)
		requireShed(t, db, "a active disk")
	}
}

// A restore visits objects in the order of their identifiers, which are random.
func TestRestoreLeavesTheNameWithTheReplacement(t *testing.T) {
	for id, want := range map[string]string{"0": "0 active disk, a active", "b": "a active, b active disk"} {
		before, after := objectWorld(t), objectWorld(t)
		mustApply(t, after, statetest.Rekey(tenantA(after).KMIPObject("a"), id))
		older, newer := takeBackup(t, before), takeBackup(t, after)
		requireShed(t, restoredDB(t, newer, before), want)
		requireShed(t, restoredDB(t, older, after), want)
	}
}
