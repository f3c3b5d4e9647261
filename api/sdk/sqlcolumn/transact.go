package sqlcolumn

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
)

// Beginner is the part of *sql.DB and *sql.Conn that Transact uses.
type Beginner interface {
	BeginTx(ctx context.Context, opts *sql.TxOptions) (*sql.Tx, error)
}

// Transact runs fn in a transaction, and commits only if each row-bound value that fn encrypted is stored in a row from
// which it can be decrypted. Otherwise it rolls back and returns an error that matches ErrUnreadable. It also rolls
// back if fn fails or panics. opts may be nil.
//
// fn must pass its own ctx to Value and EncryptAll, must write through tx, and must not commit. Call Column.Discard for
// a value that fn does not store, or overwrites or deletes again.
//
// The check takes one SELECT by key per column and 500 values, and no request to the appliance. Discarded values are
// read inside a savepoint. It sees only the rows that were passed to ForRows; see "Unchecked writes" in the manual's
// client reference.
func Transact(ctx context.Context, db Beginner, opts *sql.TxOptions, fn func(ctx context.Context, tx *sql.Tx) error) error {
	tx, err := db.BeginTx(ctx, opts)
	if err != nil {
		return fmt.Errorf("sqlcolumn: begin the transaction: %w", err)
	}
	defer func() { _ = tx.Rollback() }() // has no effect after Commit
	j := new(journal)
	defer j.close()
	if err := fn(context.WithValue(ctx, journalKey{}, j), tx); err != nil {
		return err
	}
	for _, writes := range j.close() {
		if err := writes.verify(ctx, tx); err != nil {
			return err
		}
	}
	if err := tx.Commit(); err != nil {
		return fmt.Errorf("sqlcolumn: commit the transaction: %w", err)
	}
	return nil
}

// Discard tells Transact that the value most recently encrypted for each of the rows given to ForRows need not be
// stored. Call it after a statement that affected no row or was rolled back to a savepoint, and before you overwrite or
// delete a value that the same transaction wrote. To retry a discarded write, encrypt the value again.
func (c *Column) Discard(ctx context.Context) error {
	if len(c.rowKeys) == 0 {
		return c.wrap(errors.New("no rows to discard; pass their keys to ForRows"))
	}
	if !c.inTransaction(ctx, func(w *columnWrites) { w.discard(c.rowKeys) }) {
		return c.wrap(errNoTransaction)
	}
	return nil
}

var errNoTransaction = errors.New("no transaction checks this row-bound write; " +
	"run it inside sqlcolumn.Transact, with the context that Transact provides")

// track hands newly encrypted values, one per row key, to the enclosing Transact.
func (c *Column) track(ctx context.Context, stored ...sql.NullString) error {
	if !c.cfg.BindRow {
		return nil
	}
	tracked := c.inTransaction(ctx, func(w *columnWrites) {
		for i, value := range stored {
			if c.cfg.Key != "" {
				w.add(c.rowKeys[i], value)
			}
		}
	})
	switch {
	case !slices.ContainsFunc(stored, func(value sql.NullString) bool { return value.Valid }): // NULL is bound to nothing
	case c.cfg.Key == "":
		return c.wrap(errors.New("the row-bound write cannot be checked; set Config.Key to the column that holds the " +
			"row key, and write inside sqlcolumn.Transact"))
	case !tracked:
		return c.wrap(errNoTransaction)
	}
	return nil
}

type journalKey struct{}

// journal holds the row-bound values that one transaction has encrypted.
type journal struct {
	mu      sync.Mutex
	columns []*columnWrites
	closed  bool
}

// close rejects further values and returns the recorded ones.
func (j *journal) close() []*columnWrites {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.closed = true
	return j.columns
}

// inTransaction calls update with the column's writes, and reports whether ctx belongs to a running Transact.
func (c *Column) inTransaction(ctx context.Context, update func(*columnWrites)) bool {
	j, _ := ctx.Value(journalKey{}).(*journal)
	if j == nil {
		return false
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.closed {
		return false
	}
	i := slices.IndexFunc(j.columns, func(w *columnWrites) bool { return reflect.DeepEqual(w.column.cfg, c.cfg) })
	if i < 0 {
		i, j.columns = len(j.columns), append(j.columns, newColumnWrites(c))
	}
	update(j.columns[i])
	return true
}
