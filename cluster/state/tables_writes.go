package state

import (
	"maps"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
)

// This file reports what a command or a restore changed, for the audit log. Imported keys, of which there can be
// millions, are reported only through their counts.

// recordKey identifies a record across all tables.
type recordKey struct{ table, id string }

// tracedTables maps the names of the tables whose writes are reported to their primary indexes. declare fills it.
var tracedTables = map[string]memdb.SingleIndexer{tableCounts: legacyTables[tableCounts].(memdb.SingleIndexer)}

// traceWrites adds a table to tracedTables, unless its writes are not reported.
func traceWrites(t *table) {
	if t.name != tableLegacy && t.name != tableOutcomes && t.name != tableHistory {
		tracedTables[t.name] = t.indexes[indexID].Indexer.(memdb.SingleIndexer)
	}
}

func keyOf(table string, record any) recordKey {
	_, id, _ := tracedTables[table].FromObject(record) // cannot fail: the record is from this table
	return recordKey{table, string(id)}
}

// ApplyTraced is like Apply, but also stores the command's writes in t.
func ApplyTraced(txn *memdb.Txn, index uint64, c command.Command, t *command.Trace) command.Outcome {
	txn.TrackChanges()
	outcome := Apply(txn, index, c)

	t.Index = index
	t.Writes = nil
	for _, change := range txn.Changes() {
		if tracedTables[change.Table] != nil && change.Before != change.After {
			t.Writes = append(t.Writes, command.Write{Old: change.Before, New: change.After})
		}
	}
	return outcome
}

// lookUp returns the record with the given key, or nil.
func lookUp(txn *memdb.Txn, key recordKey) any {
	// As an index argument, the encoded key gets its final zero byte back.
	record, err := txn.First(key.table, indexID, key.id[:len(key.id)-1])
	if err != nil {
		panic("cluster: look up in " + key.table + ": " + err.Error()) // the schema is fixed
	}
	return record
}

// WritesTo returns the writes that turn v into next. The old and the new record of a write may have equal contents.
func (v *View) WritesTo(next *View) []command.Write {
	var writes []command.Write
	for _, table := range slices.Sorted(maps.Keys(tracedTables)) {
		for old := range recordsInMemory(v.txn, table) {
			if lookUp(next.txn, keyOf(table, old)) == nil {
				writes = append(writes, command.Write{Old: old})
			}
		}

		for record := range recordsInMemory(next.txn, table) {
			writes = append(writes, command.Write{Old: lookUp(v.txn, keyOf(table, record)), New: record})
		}
	}
	return writes
}
