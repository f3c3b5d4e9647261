package sqlcolumn

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// keysPerQuery stays below the 999 parameters that SQLite allowed before version 3.32.
const keysPerQuery = 500

// write is a value that was encrypted for a row.
type write struct {
	key       string // as passed to ForRows
	discarded bool
	found     bool
}

// columnWrites holds the values that a transaction has encrypted for one column. Encryption is randomized, so a
// value's digest identifies its write.
type columnWrites struct {
	column   *Column
	ordered  []*write
	byDigest map[[sha256.Size]byte]*write
	latest   map[string]*write // by key
}

func newColumnWrites(c *Column) *columnWrites {
	return &columnWrites{column: c, byDigest: map[[sha256.Size]byte]*write{}, latest: map[string]*write{}}
}

// add records a value. A known value is being written again, so it no longer counts as discarded.
func (w *columnWrites) add(key string, stored sql.NullString) {
	if !stored.Valid {
		delete(w.latest, key) // discarding the NULL must not discard the value before it
		return
	}
	digest := sha256.Sum256([]byte(stored.String))
	entry := w.byDigest[digest]
	if entry == nil {
		entry = &write{key: key}
		w.ordered, w.byDigest[digest] = append(w.ordered, entry), entry
	}
	entry.discarded, w.latest[key] = false, entry
}

func (w *columnWrites) discard(keys []string) {
	for _, key := range keys {
		if entry := w.latest[key]; entry != nil {
			entry.discarded = true
		}
	}
}

// verify checks that each value is stored under a key with which a read can decrypt it.
func (w *columnWrites) verify(ctx context.Context, tx *sql.Tx) error {
	var required, discarded []string
	for _, entry := range w.ordered {
		if entry.discarded {
			discarded = append(discarded, entry.key)
		} else {
			required = append(required, entry.key)
		}
	}
	for batch := range slices.Chunk(required, keysPerQuery) {
		if err := w.find(ctx, tx, batch, false); err != nil {
			return err
		}
	}
	// A rollback to a savepoint can bring a discarded value back.
	for batch := range slices.Chunk(discarded, keysPerQuery) {
		if err := w.findDiscarded(ctx, tx, batch); err != nil {
			return err
		}
	}
	if err := w.findStoredForms(ctx, tx); err != nil && !isDataException(err) {
		return err
	}
	for _, entry := range w.ordered {
		if !entry.found && !entry.discarded {
			return w.unreadable(entry.key, "no row with this key holds the exact value; if the database changes the key, "+
				"insert the row first and use the key that it returns; if the value was deliberately not stored, "+
				"overwritten or deleted, call Discard")
		}
	}
	return nil
}

// findStoredForms looks for the missing values under the forms in which SQLite may have stored their keys.
func (w *columnWrites) findStoredForms(ctx context.Context, tx *sql.Tx) error {
	var forms []string
	for _, entry := range w.ordered {
		if !entry.found && !entry.discarded {
			forms = append(forms, storedForms(entry.key)...)
		}
	}
	for batch := range slices.Chunk(forms, keysPerQuery) {
		if err := w.find(ctx, tx, batch, false); err != nil {
			return err
		}
	}
	return nil
}

// findDiscarded is like find, but skips a key that the database rejects, which may be why its value was discarded.
func (w *columnWrites) findDiscarded(ctx context.Context, tx *sql.Tx, batch []string) error {
	savepoint := func(statement string) error {
		_, err := tx.ExecContext(ctx, statement)
		return w.column.wrap(err)
	}
	if err := savepoint("SAVEPOINT sqlcolumn"); err != nil {
		return err
	}
	failure := w.find(ctx, tx, batch, false)
	if failure != nil && !isDataException(failure) {
		return failure
	}
	err := cmp.Or(savepoint("ROLLBACK TO SAVEPOINT sqlcolumn"), savepoint("RELEASE SAVEPOINT sqlcolumn"))
	if err != nil || failure == nil || len(batch) == 1 {
		return err
	}
	if err := w.findDiscarded(ctx, tx, batch[:len(batch)/2]); err != nil {
		return err
	}
	return w.findDiscarded(ctx, tx, batch[len(batch)/2:])
}

// find reads the rows that have the keys of a batch, and marks the writes whose values they hold.
func (w *columnWrites) find(ctx context.Context, tx *sql.Tx, batch []string, asBytes bool) error {
	c := w.column
	failed := func(err error) error {
		if errors.Is(err, sql.ErrTxDone) && ctx.Err() == nil {
			return c.wrap(fmt.Errorf("the rows were not checked: %w; leave the commit to Transact", err))
		}
		return c.wrap(fmt.Errorf("read the written rows back: %w; check Config.Key, Schema and Dialect, "+
			"and the SELECT privilege", err))
	}
	marks, keys := make([]string, len(batch)), make([]any, len(batch))
	for i, key := range batch {
		marks[i], keys[i] = c.cfg.Dialect.parameter(i+1), key
		if asBytes {
			keys[i] = []byte(key)
		}
	}
	table, key, value := c.identifiers(c.cfg.Dialect, c.cfg.Schema, c.cfg.Key)
	// #nosec G201 -- the identifiers are quoted, and the keys are parameters
	query := fmt.Sprintf("SELECT %s, %s FROM %s WHERE %[1]s IN (%[4]s)", key, value, table, strings.Join(marks, ", "))
	rows, err := tx.QueryContext(ctx, query, keys...)
	if err != nil {
		return failed(err)
	}
	defer func() { _ = rows.Close() }() // rows.Err reports failures
	types, err := rows.ColumnTypes()
	if err != nil {
		return failed(err)
	}
	if c.cfg.Dialect.dependsOnTimeZone(types[0].DatabaseTypeName()) {
		return w.unreadable(batch[0], "the key's text depends on the session's time zone; choose another Config.Key")
	}
	for rows.Next() {
		var returned string
		var stored []byte
		if err := rows.Scan(&returned, &stored); err != nil {
			return failed(err)
		}
		if entry := w.byDigest[sha256.Sum256(stored)]; entry != nil {
			if !c.readsAs(entry.key, returned) {
				return w.unreadable(entry.key, fmt.Sprintf("its row has the key %q; pass that to ForRows", returned))
			}
			entry.found = true
		}
	}
	if err := rows.Err(); err != nil {
		return failed(err)
	}
	// SQLite never finds a BLOB by a text parameter.
	if !asBytes && strings.EqualFold(types[0].DatabaseTypeName(), "BLOB") {
		return w.find(ctx, tx, batch, true)
	}
	return nil
}

func (w *columnWrites) unreadable(key, reason string) error {
	return &Error{Column: w.column.name, Index: -1, Key: key, Err: fmt.Errorf("%w: %s", ErrUnreadable, reason)}
}

// readsAs reports whether a read for the key "returned" accepts a value that was encrypted for the key "written".
func (c *Column) readsAs(written, returned string) bool {
	if written == returned {
		return true
	}
	binding, row := c.ForRows(written).associatedData(0), c.ForRows(returned)
	tried := append(row.otherBindings(0), row.associatedData(0))
	return slices.ContainsFunc(tried, func(other []byte) bool { return bytes.Equal(other, binding) })
}
