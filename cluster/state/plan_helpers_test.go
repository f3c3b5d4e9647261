package state

import (
	"slices"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
)

// backupOf returns the current state of db as a Backup.
func backupOf(db *memdb.MemDB) *Backup {
	v := NewView(db, 50)
	return &Backup{Cluster: v.Cluster().ID, Index: 50, Digest: v.Digest(), view: v}
}

// finalized returns a copy of a state at the latest protocol version.
func finalized(v *View) *memdb.MemDB {
	db := v.db.Snapshot()
	edit(db, func(txn *memdb.Txn) {
		setProtocolVersion(txn, command.LatestVersion())
		if historyOf(txn) == nil {
			startFirstHistory(txn)
		}
	})
	return db
}

// proposeTo returns a function that encodes and applies a command, as a cluster does.
func proposeTo(db *memdb.MemDB) func(command.Command) (command.Outcome, error) {
	return func(c command.Command) (out command.Outcome, err error) {
		encoded, err := command.Encode(c)
		if err == nil {
			c, err = command.Decode(encoded)
		}
		if err != nil {
			return out, err
		}
		edit(db, func(txn *memdb.Txn) { out = Apply(txn, 1, c) })
		return out, out.Err("test")
	}
}

// mustRestore returns the result of restoring a backup, and panics on error. It rebuilds a site if the current state has
// no tenants, and otherwise forces an in-place restore.
func mustRestore(b *Backup, current *View, at int64) *View {
	db := finalized(current)
	view := func() *View { return NewView(db, current.applied) }
	if len(current.Tenants()) == 0 {
		rebuilt, err := b.CopyInto(view(), at, nil)
		if err != nil {
			panic(err)
		}
		return rebuilt
	}
	if err := b.Restore(view, entity.RestoreOptions{At: at, RollBack: true}, proposeTo(db)); err != nil {
		panic(err)
	}
	return view()
}

// restoreOver returns a new database with the result of restoring b over db.
func restoreOver(db *memdb.MemDB, b *Backup, at int64) *memdb.MemDB {
	return mustRestore(b, NewView(db, 60), at).db.Snapshot()
}

// restoredDB is like restoreOver, and checks that the result is consistent.
func restoredDB(t *testing.T, b *Backup, db *memdb.MemDB) *memdb.MemDB {
	t.Helper()
	return restoreConsistently(t, b, NewView(db, 60)).db.Snapshot()
}

// encodedContents returns the records of a table without their stamps.
func encodedContents(v *View, table string) (encoded []byte) {
	for record := range allRecords(v.txn, table) {
		encoded = append(encoded, encodedRecord(tablesByName[table].withStamps(record, stamp.Set{}))...)
	}
	return encoded
}

func mustPlan(b *Backup, current *View) entity.RestorePlan {
	plan, err := b.Plan(NewView(finalized(current), current.applied), entity.RestoreOptions{At: 5000, RollBack: true})
	if err != nil {
		panic(err)
	}
	return plan
}

// changedBy lists the current records that a forced restore changes.
func changedBy(b *Backup, current *View) ([]string, int) {
	changed := mustPlan(b, current).Changed
	return changed.Lines, changed.Count
}

// keptBy lists the rest of the plan.
func keptBy(b *Backup, current *View) ([]string, int) {
	p := mustPlan(b, current)
	return slices.Concat(p.Added.Lines, p.Kept.Lines, p.Skipped.Lines), p.Added.Count + p.Kept.Count + p.Skipped.Count
}
