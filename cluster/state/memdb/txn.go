package memdb

import (
	"errors"
	"fmt"
	"slices"
)

var (
	errNotFound = errors.New("memdb: the record does not exist")
	errReadOnly = errors.New("memdb: the transaction is read-only or has ended")
)

// Txn is a transaction. A read transaction is safe for concurrent use and need not be ended.
type Txn struct {
	*layout
	trees []*tree
	db    *MemDB // nil unless the transaction may write
	// owned marks the trees that nothing else refers to, which a write may modify in place.
	owned   []bool
	changes Changes // nil unless they are tracked

	// Scratch holds the writer's own data. It is neither committed nor included in a snapshot.
	Scratch any
}

// Txn starts a transaction. One that writes excludes other writers until Commit or Abort.
func (db *MemDB) Txn(write bool) *Txn {
	if !write {
		return &Txn{layout: db.layout, trees: *db.trees.Load()}
	}
	db.writer.Lock()
	trees := slices.Clone(*db.trees.Load())
	return &Txn{layout: db.layout, trees: trees, db: db, owned: make([]bool, len(trees))}
}

// Commit publishes the writes and ends the transaction.
func (t *Txn) Commit() {
	if t.db != nil {
		t.db.trees.Store(new(t.trees))
		t.Abort()
	}
}

// Abort ends the transaction, unless it has ended.
func (t *Txn) Abort() {
	if t.db != nil {
		t.db.writer.Unlock()
		t.db, t.owned = nil, nil
	}
}

// Snapshot returns a read transaction that includes the writes so far.
func (t *Txn) Snapshot() *Txn {
	clear(t.owned)
	return &Txn{layout: t.layout, trees: slices.Clone(t.trees)}
}

func (t *Txn) writable(x index) *tree {
	if !t.owned[x.slot] {
		t.trees[x.slot] = t.trees[x.slot].clone()
		t.owned[x.slot] = true
	}
	return t.trees[x.slot]
}

// Insert adds a record, or replaces the one with its primary key. After an error, the transaction must be aborted.
func (t *Txn) Insert(table string, record any) error { return t.write(table, record, record) }

// Delete removes the record that has the given one's primary key.
func (t *Txn) Delete(table string, record any) error { return t.write(table, record, nil) }

func (t *Txn) write(name string, record, next any) error {
	table := t.tables[name]
	if t.db == nil {
		return errReadOnly
	} else if table == nil {
		return fmt.Errorf("memdb: there is no table %s", name)
	}
	_, key, err := table.primary.Indexer.(SingleIndexer).FromObject(record)
	if err != nil {
		return err
	}
	var old any
	id := string(key)
	if next != nil {
		old = t.writable(table.primary).set(id, next)
	} else if old = t.writable(table.primary).delete(id); old == nil {
		return errNotFound
	}
	old = table.primary.Packing.record(old)

	for _, x := range table.secondary {
		if err := t.reindex(x, id, old, next); err != nil {
			return err
		}
	}
	if t.changes != nil {
		t.changes = append(t.changes, Change{Table: name, Before: old, After: next, id: id})
	}
	return nil
}

func (t *Txn) reindex(x index, id string, old, next any) error {
	var space [2][1]string // most records have one key
	before, err := x.appendKeys(space[0][:0], id, old)
	if err != nil {
		return err
	}
	after, err := x.appendKeys(space[1][:0], id, next)
	if err != nil {
		return err
	}

	if !slices.Equal(before, after) {
		for _, key := range before {
			t.writable(x).delete(key)
		}
	}

	for _, key := range after {
		t.refer(x, key, id, next)
	}
	return nil
}

// refer makes a key of a secondary index lead to a record.
func (t *Txn) refer(x index, key, id string, record any) {
	if x.table.primary.Packing == nil {
		t.writable(x).set(key, record)
		return
	}

	current, found := t.trees[x.slot].get(key).(*encodedValue)
	if !found || string(current.bytes) != id {
		t.writable(x).set(key, &encodedValue{bytes: []byte(id)})
	}
}

// appendKeys appends the keys of a record, which may be nil, in a secondary index.
func (x index) appendKeys(keys []string, id string, record any) ([]string, error) {
	if record == nil {
		return keys, nil
	}
	if x.Unique {
		id = ""
	}
	if single, ok := x.Indexer.(SingleIndexer); ok {
		indexed, key, err := single.FromObject(record)
		if indexed {
			keys = append(keys, string(key)+id)
		}
		return keys, err
	}
	_, all, err := x.Indexer.(MultiIndexer).FromObject(record)
	for _, key := range all {
		keys = append(keys, string(key)+id)
	}
	return keys, err
}

// Change is the net effect of a transaction on one record.
type Change struct {
	Table         string
	Before, After any
	id            string
}

// Changes lists changes in the order of each record's last write.
type Changes []Change

// Created reports whether the record is new.
func (c Change) Created() bool { return c.Before == nil }

// Deleted reports whether the record is gone.
func (c Change) Deleted() bool { return c.After == nil }

// TrackChanges makes the transaction record its writes from now on, and discards the record of earlier ones.
func (t *Txn) TrackChanges() { t.changes = Changes{} }

// Changes returns the net changes since the latest call of TrackChanges.
func (t *Txn) Changes() Changes {
	net, latest := slices.Clone(t.changes), map[[2]string]int{}
	for i, c := range net {
		if earlier, ok := latest[[2]string{c.Table, c.id}]; ok {
			net[i].Before, net[earlier] = net[earlier].Before, Change{}
		}
		latest[[2]string{c.Table, c.id}] = i
	}
	return slices.DeleteFunc(net, func(c Change) bool { return c.Created() && c.Deleted() })
}
