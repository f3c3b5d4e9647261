package memdb

import "iter"

// Revision returns a comparable value that is equal for two read transactions only if the table has the same records in
// both. It does not keep those records in memory.
func (t *Txn) Revision(table string) any { return t.trees[t.tables[table].primary.slot].id }

// Pages divides a table's records into runs, each with an ID that is never 0. Runs with the same ID have the same records,
// in any transaction of this process, and a write replaces only one or two runs. A periodic scan can therefore keep its
// result for each ID, and read only what has changed.
func (t *Txn) Pages(table string) iter.Seq2[uint64, iter.Seq[any]] {
	x := t.tables[table].primary
	t.freeze(x)
	records := t.recordsOf(x)

	return func(yield func(uint64, iter.Seq[any]) bool) {
		records.primary.pages.Scan(func(_ string, p *page) bool {
			return yield(p.id, func(yield func(any) bool) {
				for _, e := range p.entries() {
					t.visit()
					if !yield(records.of(e.value)) {
						return
					}
				}
			})
		})
	}
}

// Size returns the number of records in all tables.
func (t *Txn) Size() (records int) {
	for _, table := range t.tables {
		records += t.trees[table.primary.slot].count
	}
	return records
}
