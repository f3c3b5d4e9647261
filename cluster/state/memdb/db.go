// Package memdb holds indexed tables of immutable records, with snapshots that cost nothing until the next write.
//
// It has the calls and results of hashicorp/go-memdb, which released versions use, so that a command has the same effect
// on all of them. Each index is a copy-on-write B-tree, which needs a fraction of the memory of that library's radix trees.
// Its leaves are pages, which a large table can keep packed; see Packing.
package memdb

import (
	"fmt"
	"sync"
	"sync/atomic"
)

const (
	primaryIndex = "id"
	// prefixSuffix, appended to the name of an index, makes the arguments of a query a prefix of the key.
	prefixSuffix = "_prefix"
)

// Indexer converts the arguments of a query to an index key. It must also be a SingleIndexer or a MultiIndexer.
type Indexer interface {
	FromArgs(args ...any) ([]byte, error)
}

// SingleIndexer gives a record at most one key.
type SingleIndexer interface {
	FromObject(record any) (indexed bool, key []byte, err error)
}

// MultiIndexer gives a record any number of keys.
type MultiIndexer interface {
	FromObject(record any) (indexed bool, keys [][]byte, err error)
}

// IndexSchema declares an index. Records with the same key are ordered by their primary keys, unless Unique is set: a
// record then displaces the other from this index.
type IndexSchema struct {
	Unique  bool
	Indexer Indexer
	// Packing, if set for the primary index, applies to the whole table.
	Packing *Packing
}

// Schema maps the name of each table to its indexes, which must include the unique primary index "id".
type Schema map[string]map[string]*IndexSchema

type index struct {
	*IndexSchema
	slot   int // in a list of trees
	table  *table
	prefix bool
}

type table struct {
	byName    map[string]index
	primary   index
	secondary []index
}

// layout is shared by a database and all its snapshots.
type layout struct {
	tables map[string]*table
	visits atomic.Pointer[atomic.Int64]
}

// MemDB is a database. It is safe for concurrent use.
type MemDB struct {
	*layout
	writer sync.Mutex
	trees  atomic.Pointer[[]*tree] // never modified once stored
}

// New returns an empty database.
func New(schema Schema) (*MemDB, error) {
	db := &MemDB{layout: &layout{tables: map[string]*table{}}}
	var trees []*tree
	for name, indexes := range schema {
		if indexes[primaryIndex] == nil {
			return nil, fmt.Errorf("memdb: table %s has no primary index", name)
		}

		t := &table{byName: map[string]index{}}
		for by, s := range indexes {
			x := index{IndexSchema: s, slot: len(trees), table: t}
			trees = append(trees, newTree(indexes[primaryIndex].Packing))
			t.byName[by] = x
			t.byName[by+prefixSuffix] = index{IndexSchema: s, slot: x.slot, table: t, prefix: true}

			_, single := s.Indexer.(SingleIndexer)
			_, multi := s.Indexer.(MultiIndexer)
			switch {
			case by == primaryIndex && single && s.Unique:
				t.primary = x
			case by != primaryIndex && (single || multi):
				t.secondary = append(t.secondary, x)
			default:
				return nil, fmt.Errorf("memdb: index %s of table %s is not valid", by, name)
			}
		}
		db.tables[name] = t
	}
	db.trees.Store(&trees)
	return db, nil
}

// Snapshot returns an independent database with the committed records.
func (db *MemDB) Snapshot() *MemDB {
	next := &MemDB{layout: db.layout}
	next.trees.Store(db.trees.Load())
	return next
}

// CountVisits makes the database and all its snapshots add 1 to n for each lookup, and for each record that an iterator
// returns. Tests use it to bound the cost of an operation. nil ends the counting.
func (l *layout) CountVisits(n *atomic.Int64) { l.visits.Store(n) }

func (l *layout) visit() {
	if n := l.visits.Load(); n != nil {
		n.Add(1)
	}
}
