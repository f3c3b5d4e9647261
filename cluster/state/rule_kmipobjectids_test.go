package state

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func importObject(id string, digest byte) command.Command {
	return changedObject(id, func(n *command.NewKMIPObject) { n.Object.Imported, n.Object.Digest = true, []byte{digest} })
}

// emptyShedAt returns a state at the given protocol version with an empty KMIP store.
func emptyShedAt(t *testing.T, version uint32) *memdb.MemDB {
	t.Helper()
	db := finalized(NewView(secretWorld(t, 0), 0))
	edit(db, func(txn *memdb.Txn) { setProtocolVersion(txn, version) })
	mustApply(t, db, createShed)
	return db
}

func TestInvariant06EvictedObjectIDStaysTaken(t *testing.T) {
	for _, id := range []string{"17", entity.NewObjectID("ten-a", [12]byte{1})} {
		db := emptyShedAt(t, 6)
		empty := takeBackup(t, db)
		mustApply(t, db, importObject(id, 1))
		live := takeBackup(t, db)
		evictTombstones(db)
		mustApply(t, db, destroyObject(id), shredDue)
		requireShed(t, db, "")
		erased := takeBackup(t, db)
		for _, after := range []*memdb.MemDB{
			db, restoredDB(t, live, db), rebuiltFrom(t, erased, "cls_new"), restoredDB(t, erased, rebuiltFrom(t, empty, "cls_new")),
		} {
			requireRefused(t, after, importObject(id, 1), fault.Conflict)
			mustApply(t, after, importObject("18", 1))
		}
	}
}

func TestMarksOfObjectIDsAreBounded(t *testing.T) {
	if got, want := entity.NewObjectID("ten-a", [12]byte{}), "00000000-0000-4000-8000-0000ff8f1293"; got != want {
		t.Errorf("the checksum of IDs has changed: got %s, want %s", got, want)
	}
	for version, want := range map[uint32]int{5: 0, 6: 1} {
		db := emptyShedAt(t, version)
		before := len(all[deletedRecord](db.Txn(false), tableDeleted, indexID))
		evictTombstones(db)
		for i := range byte(3) {
			id := entity.NewObjectID("ten-a", [12]byte{i})
			mustApply(t, db, createObject(id), destroyObject(id), shredDue)
		}
		if got := len(all[deletedRecord](db.Txn(false), tableDeleted, indexID)) - before; got != want {
			t.Errorf("version %d: %d marks, want %d", version, got, want)
		}
	}
}

func twoSites(t *testing.T) (here, there *memdb.MemDB) {
	t.Helper()
	there = emptyShedAt(t, 6)
	here = rebuiltFrom(t, takeBackup(t, there), "cls_new")
	edit(here, func(txn *memdb.Txn) { setProtocolVersion(txn, 6) })
	return here, there
}

func TestRestoreOfAnIDThatBothSitesImported(t *testing.T) {
	type commands = []command.Command
	first, erase := importObject("17", 1), commands{importObject("17", 1), destroyObject("17"), shredDue}
	recreate := commands{deleteShed, statetest.NewKMIPStore("ten-a", "store-2")}
	barn := statetest.NewKMIPStore("ten-a", "store-9")
	barn.Store.Name = "barn"
	elsewhere := commands{barn, changedObject("17", func(n *command.NewKMIPObject) {
		n.Version.Store, n.Object.Imported, n.Object.Digest = "barn", true, []byte{1}
	})}
	destroyElsewhere := destroyObject("17")
	destroyElsewhere.Secret.Store = "barn"
	erasedElsewhere := slices.Concat(elsewhere, commands{destroyElsewhere, shredDue})
	compromised := changedObject("17", func(n *command.NewKMIPObject) {
		n.Object.Imported, n.Object.Digest, n.Object.State = true, []byte{1}, entity.ObjectCompromised
	})
	for name, c := range map[string]struct {
		here, there commands
		shed, note  string
	}{
		"same key":        {commands{first}, commands{first}, "17 active", "created separately"},
		"another key":     {commands{first}, commands{importObject("17", 2)}, "17 active", "another object has its ID"},
		"destroyed there": {commands{first}, erase, "17 active", "destroy it if"},
		"revoked there":   {commands{first}, commands{compromised}, "17 compromised", ""},
		"only a mark":     {commands{first}, slices.Concat(erase, recreate), "17 active", "destroy it if"},
		"destroyed here":  {erase, commands{first}, "17 destroyed erased", "another object has its ID"},
		"store is gone":   {recreate, erase, "", ""},
		"another store":   {elsewhere, commands{first}, "", "another object has its ID"},
		"erased in other": {elsewhere, erase, "", "destroy it if"},
		"generated there": {erasedElsewhere, commands{createObject("17")}, "", "another object has its ID"},
		"only there":      {nil, erase, "17 destroyed erased", ""},
	} {
		here, there := twoSites(t)
		mustApply(t, here, c.here...)
		mustApply(t, there, c.there...)
		b := takeBackup(t, there)
		if notes, _ := keptBy(b, NewView(here, 60)); !strings.Contains(fmt.Sprint(notes), c.note) {
			t.Errorf("%s: the plan is %q, want %q", name, notes, c.note)
		}
		after := restoredDB(t, b, here)
		requireShed(t, after, c.shed)
		if again := mustPlan(b, NewView(after, 60)); again.Added.Count+again.Changed.Count > 0 {
			t.Errorf("%s: a second restore writes: %+v", name, again)
		}
		requireRefused(t, after, first, fault.Conflict)
	}

	here, there := twoSites(t)
	evictTombstones(here)
	mustApply(t, here, erase...)
	mustApply(t, there, first)
	requireShed(t, restoredDB(t, takeBackup(t, there), here), "17 destroyed")
}

func TestSecretSizeDependsOnTheProtocolVersion(t *testing.T) {
	for version, limit := range map[uint32]int{5: entity.DefaultSecretBytes, 6: entity.MaxSecretBytes} {
		db := emptyShedAt(t, version)
		writes := func(size int) []command.Command {
			secret, object := writeDB(1), createObject("a")
			for _, v := range []*entity.SecretVersion{&secret.Version, &object.Objects[0].Version} {
				v.Size, v.Sealed = size, bytes.Repeat([]byte{1}, size+61)
			}
			return []command.Command{secret, object}
		}
		for _, c := range writes(limit + 1) {
			requireRefused(t, db, c, fault.Malformed)
		}
		mustApply(t, db, writes(limit)...)
	}
}
