package memdb

import (
	"fmt"
	"strings"
)

// resolve returns an index and the key that the arguments stand for, which is empty if there are none.
func (t *Txn) resolve(table, by string, args []any) (x index, key []byte, err error) {
	if found := t.tables[table]; found != nil {
		x = found.byName[by]
	}
	if x.IndexSchema == nil {
		return x, nil, fmt.Errorf("memdb: there is no index %s of table %s", by, table)
	}
	if t.visit(); len(args) > 0 {
		key, err = x.Indexer.FromArgs(args...)
	}
	return x, key, err
}

// First returns the first record that Get would return, or nil. A unique index requires the whole key, unless the name
// of the index is given with "_prefix".
func (t *Txn) First(table, by string, args ...any) (record any, err error) {
	x, raw, err := t.resolve(table, by, args)
	if err != nil {
		return nil, err
	}

	key := string(raw)
	records := t.recordsOf(x)
	if x.Unique && !x.prefix && len(args) > 0 {
		return records.of(t.trees[x.slot].get(key)), nil
	}

	c, _ := t.trees[x.slot].seek(key)
	if e := c.next(); e != nil && strings.HasPrefix(e.key, key) {
		return records.of(e.value), nil
	}
	return nil, nil //nolint:nilnil // as in hashicorp/go-memdb
}

// records finds the records for the values of an index.
type records struct {
	primary   *tree
	secondary bool
}

func (t *Txn) recordsOf(x index) records {
	primary := x.table.primary.slot
	return records{primary: t.trees[primary], secondary: x.slot != primary}
}

// stored returns the value in the primary index that a value stands for.
func (r records) stored(value any) any {
	if id, ok := value.(*encodedValue); ok && r.secondary {
		return r.primary.get(string(id.bytes))
	}
	return value
}

func (r records) of(value any) any { return r.primary.packing.record(r.stored(value)) }

// Iterator returns records in the order of an index. It does not see later writes.
type Iterator struct {
	layout        *layout
	records       records
	at            cursor
	prefix        string
	reverse, done bool
}

// advance returns the next entry, or nil at the end.
func (it *Iterator) advance() (e *entry) {
	switch {
	case it.done:
	case it.reverse:
		e = it.at.previous()
	default:
		e = it.at.next()
	}

	it.done = e == nil || !strings.HasPrefix(e.key, it.prefix)
	if it.done {
		return nil
	}

	it.layout.visit()
	return e
}

// Next returns the next record, or nil at the end.
func (it *Iterator) Next() any {
	if e := it.advance(); e != nil {
		return it.records.of(e.value)
	}
	return nil
}

// NextKey is like Next, but returns the index key and decodes no record. It returns "" at the end.
func (it *Iterator) NextKey() string {
	if e := it.advance(); e != nil {
		return e.key
	}
	return ""
}

// NextEncoded is like Next, but returns the record's encoding, which the caller must not modify. The table must have a
// Packing.
func (it *Iterator) NextEncoded() []byte {
	if e := it.advance(); e != nil {
		return it.records.primary.packing.encoding(it.records.stored(e.value))
	}
	return nil
}

// Get iterates over the records whose keys start with the arguments.
func (t *Txn) Get(table, by string, args ...any) (*Iterator, error) {
	it, _, err := t.seek(table, by, args)
	return it, err
}

// seek is like Get, but also reports whether the index has exactly the key that the arguments stand for.
func (t *Txn) seek(table, by string, args []any) (it *Iterator, found bool, err error) {
	x, key, err := t.resolve(table, by, args)
	if err != nil {
		return nil, false, err
	}
	t.freeze(x)

	it = &Iterator{layout: t.layout, records: t.recordsOf(x), prefix: string(key)}
	it.at, found = t.trees[x.slot].seek(it.prefix)
	return it, found, nil
}

// freeze makes later writes copy the trees that a reader of an index uses.
func (t *Txn) freeze(x index) {
	if t.db == nil {
		return
	}

	t.owned[x.slot] = false
	if x.table.primary.Packing != nil {
		t.owned[x.table.primary.slot] = false
	}
}

// LowerBound iterates from the given key to the end of the index.
func (t *Txn) LowerBound(table, by string, args ...any) (*Iterator, error) {
	it, err := t.Get(table, by, args...)
	if err == nil {
		it.prefix = ""
	}
	return it, err
}

// ReverseLowerBound iterates from the given key back to the start of the index.
func (t *Txn) ReverseLowerBound(table, by string, args ...any) (*Iterator, error) {
	it, found, err := t.seek(table, by, args)
	if err != nil {
		return nil, err
	}

	if found {
		it.at.next() // so that the iteration starts with this entry
	}
	it.prefix, it.reverse = "", true
	return it, nil
}
