package memdb

import "weak"

// Revision returns a comparable value that is equal for two read transactions only if the table has the same records in
// both. It does not keep those records in memory.
func (t *Txn) Revision(table string) any { return weak.Make(t.trees[t.tables[table].primary.slot]) }

// Size returns the number of records in all tables.
func (t *Txn) Size() (records int) {
	for _, table := range t.tables {
		records += t.trees[table.primary.slot].Len()
	}
	return records
}
