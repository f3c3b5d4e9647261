package memdb

import (
	"fmt"
	"strings"

	"github.com/tidwall/btree"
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
	if x.Unique && !x.prefix && len(args) > 0 {
		record, _ = t.trees[x.slot].Get(key)
		return record, nil
	}
	t.trees[x.slot].Ascend(key, func(found string, r any) bool {
		if strings.HasPrefix(found, key) {
			record = r
		}
		return false
	})
	return record, nil
}

// Iterator returns records in the order of an index. It does not see later writes.
type Iterator struct {
	layout         *layout
	at             btree.MapIter[string, any]
	prefix         string
	valid, reverse bool
}

// Next returns the next record, or nil at the end.
func (it *Iterator) Next() any {
	if !it.valid || !strings.HasPrefix(it.at.Key(), it.prefix) {
		return nil
	}
	it.layout.visit()
	record := it.at.Value()
	if it.reverse {
		it.valid = it.at.Prev()
	} else {
		it.valid = it.at.Next()
	}
	return record
}

// Get iterates over the records whose keys start with the arguments.
func (t *Txn) Get(table, by string, args ...any) (*Iterator, error) {
	x, key, err := t.resolve(table, by, args)
	if err != nil {
		return nil, err
	}
	if t.db != nil {
		t.owned[x.slot] = false
	}
	it := &Iterator{layout: t.layout, at: t.trees[x.slot].Iter(), prefix: string(key)}
	it.valid = it.at.Seek(it.prefix)
	return it, nil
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
	it, err := t.Get(table, by, args...)
	switch {
	case err != nil:
		return nil, err
	case !it.valid:
		it.valid = it.at.Last()
	case it.at.Key() != it.prefix:
		it.valid = it.at.Prev()
	}
	it.prefix, it.reverse = "", true
	return it, nil
}
