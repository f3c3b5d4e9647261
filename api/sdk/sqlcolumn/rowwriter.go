package sqlcolumn

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// outcome is what Rewrap has done with a row; see Progress.
type outcome int

const (
	unprocessed outcome = iota
	rewrapped
	current
	changed
	failed
	locked
)

// The pause before each further attempt on locked rows doubles between these bounds.
const (
	firstLockDelay = 50 * time.Millisecond
	lastLockDelay  = 1600 * time.Millisecond
)

const (
	// FOR UPDATE would also conflict with a PostgreSQL transaction that has only written a foreign key to the row.
	postgreSQLLock = " FOR NO KEY UPDATE SKIP LOCKED"
	mySQLLock      = " FOR UPDATE SKIP LOCKED"

	// These queries take the schema, the table and the column.
	postgreSQLWidth = `SELECT character_maximum_length FROM information_schema.columns
		WHERE table_schema = COALESCE(NULLIF($1, ''), current_schema()) AND table_name = $2 AND column_name = $3`
	mySQLWidth = `SELECT character_maximum_length FROM information_schema.columns
		WHERE table_schema = COALESCE(NULLIF(?, ''), DATABASE()) AND table_name = ? AND column_name = ?`
	mySQLTriggerWithoutRollback = `SELECT trigger_name
		FROM information_schema.tables JOIN information_schema.engines USING (engine)
		JOIN information_schema.triggers ON event_object_schema = table_schema AND event_object_table = table_name
		WHERE table_schema = COALESCE(NULLIF(?, ''), DATABASE()) AND table_name = ? AND transactions = 'NO'
		AND event_manipulation = 'UPDATE' AND action_timing = 'BEFORE'
		AND (action_statement IS NULL OR INSTR(LOWER(action_statement), LOWER(?)))`
)

var errAltered = errors.New("the column did not keep the value as it was written")

// rowWriter replaces stored values without losing one. It locks one row at a time, and skips rows that are locked.
type rowWriter struct {
	*table

	column     *Column
	width      int    // in characters; 0 if unlimited or unknown
	lockClause string // empty for SQLite and older versions of MySQL, which cannot skip locked rows
}

// newRowWriter checks the column. A query that the database does not understand only leaves a fact unknown.
func (c *Column) newRowWriter(ctx context.Context, t *table) (*rowWriter, error) {
	w := &rowWriter{table: t, column: c}
	place := []any{t.cfg.Schema, t.cfg.Table, t.cfg.Name}

	var width string
	switch t.engine {
	case postgreSQLEngine:
		width, _ = queryText(ctx, t.db, postgreSQLWidth, place...)
		w.lockClause = postgreSQLLock

	case mySQLEngine:
		if trigger, _ := queryText(ctx, t.db, mySQLTriggerWithoutRollback, place...); trigger != "" {
			return nil, fmt.Errorf("the trigger %s may change the column, and the table cannot roll back; drop the "+
				"trigger, or convert the table to InnoDB", trigger)
		}
		width, _ = queryText(ctx, t.db, mySQLWidth, place...)

		_, err := queryText(ctx, t.db, fmt.Sprintf("SELECT %s FROM %s WHERE 1 = 0", t.value, t.name)+mySQLLock)
		if errors.Is(err, sql.ErrNoRows) {
			w.lockClause = mySQLLock
		}

	case sqliteEngine: // enforces no width, and locks the whole database
	}

	w.width, _ = strconv.Atoi(width)
	return w, nil
}

// writePage sets the outcome of each row, up to the first error.
func (w *rowWriter) writePage(ctx context.Context, page []*storedRow) error {
	needed := 0
	for _, row := range page {
		needed = max(needed, len(encode(row.result.Data)))
	}
	if w.width > 0 && needed > w.width {
		return fmt.Errorf("the column holds %d characters, but needs at least %d; widen it, preferably to TEXT", w.width, needed)
	}

	pending := slices.Clone(page)
	for delay := firstLockDelay; ; delay *= 2 {
		for _, row := range pending {
			result, err := w.write(ctx, row)
			if err != nil {
				return fmt.Errorf("update row %s: %w", keyText(row.key), err)
			}
			row.outcome = result
		}

		pending = slices.DeleteFunc(pending, func(row *storedRow) bool { return row.outcome != locked })
		if len(pending) == 0 || delay > lastLockDelay {
			return nil
		}

		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(delay):
		}
	}
}

func (w *rowWriter) write(ctx context.Context, row *storedRow) (result outcome, err error) {
	switch {
	case row.result.Err != nil:
		return failed, nil
	case protectionOf(row.old) == protectionOf(row.result.Data):
		return current, nil
	}

	err = w.atomically(ctx, func(db DB) (err error) {
		result, err = w.replace(ctx, db, row)
		return err
	})
	if errors.Is(err, errAltered) {
		return changed, w.restore(context.WithoutCancel(ctx), row)
	}
	return result, err
}

// atomically rolls the work back if it fails, provided that the database handle allows that.
func (w *rowWriter) atomically(ctx context.Context, work func(DB) error) error {
	switch db := w.db.(type) {
	case *sql.Tx:
		if _, err := db.ExecContext(ctx, "SAVEPOINT cryptoserve_rewrap"); err != nil {
			return err
		}
		if err := work(db); err != nil {
			_, undoErr := db.ExecContext(context.WithoutCancel(ctx), "ROLLBACK TO SAVEPOINT cryptoserve_rewrap")
			return errors.Join(err, undoErr)
		}
		_, err := db.ExecContext(ctx, "RELEASE SAVEPOINT cryptoserve_rewrap")
		return err

	case interface {
		BeginTx(context.Context, *sql.TxOptions) (*sql.Tx, error)
	}:
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		if err := work(tx); err != nil {
			_ = tx.Rollback() // restore checks the effect
			return err
		}
		return tx.Commit()

	default:
		return work(db)
	}
}

// replace writes a row's new value and reads it back.
func (w *rowWriter) replace(ctx context.Context, db DB, row *storedRow) (outcome, error) {
	if w.lockClause != "" {
		if result, err := w.lock(ctx, db, row); result != unprocessed || err != nil {
			return result, err
		}
	}

	value := encode(row.result.Data)
	if updated, err := w.update(ctx, db, row, row.stored, value); !updated {
		return changed, err
	}

	stored, err := queryText(context.WithoutCancel(ctx), db, w.selectValue(), row.handle)
	differs := err == nil && stored != value
	if differs || errors.Is(err, sql.ErrNoRows) {
		return unprocessed, errAltered
	}
	return rewrapped, err
}

// lock returns unprocessed if it has locked the row, and the row still holds the bytes that were read.
func (w *rowWriter) lock(ctx context.Context, db DB, row *storedRow) (outcome, error) {
	result := unprocessed
	stored, err := queryText(ctx, db, w.selectValue()+w.lockClause, row.handle)
	if errors.Is(err, sql.ErrNoRows) {
		result = locked
		stored, err = queryText(ctx, db, w.selectValue(), row.handle)
	}

	differs := err == nil && stored != row.stored
	if differs || errors.Is(err, sql.ErrNoRows) {
		return changed, nil
	}
	return result, err
}

// restore makes sure that a row that did not read back has its former value. It returns nil only if the application has
// written or deleted the row in between, which is possible without a transaction.
func (w *rowWriter) restore(ctx context.Context, row *storedRow) error {
	stored, err := queryText(ctx, w.db, w.selectValue(), row.handle)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}

	if err == nil && stored != row.stored {
		if truncated := strings.HasPrefix(encode(row.result.Data), stored); !truncated {
			other := &storedRow{key: row.key, stored: stored}
			if err = w.column.rewrapPage(ctx, []*storedRow{other}); err == nil && other.result.Err == nil {
				return nil
			}
		}
		if err == nil {
			_, err = w.update(ctx, w.db, row, stored, row.stored)
			stored, _ = queryText(ctx, w.db, w.selectValue(), row.handle)
		}
	}

	advice := fmt.Sprintf("it must hold %d characters without padding, as TEXT does, and have no trigger that changes them",
		len(encode(row.result.Data)))
	if stored != row.stored {
		return errors.Join(fmt.Errorf("%w; %s; then restore the row's former ciphertext: %s", errAltered, advice, row.stored), err)
	}
	return fmt.Errorf("%w, so the write was undone; %s", errAltered, advice)
}

// update reports whether the row held the old value.
func (w *rowWriter) update(ctx context.Context, db DB, row *storedRow, old, value string) (bool, error) {
	d := w.cfg.Dialect
	statement, err := db.PrepareContext(ctx, fmt.Sprintf("UPDATE %s SET %s = %s WHERE %s = %s AND %s = %s",
		w.name, d.quote(w.cfg.Name), d.parameter(1), w.key, d.parameter(2), w.value, d.parameter(3)))
	if err != nil {
		return false, err
	}
	defer func() { _ = statement.Close() }() // the update has its own result

	result, err := statement.ExecContext(ctx, value, row.handle, old)
	if err != nil {
		return false, err
	}
	updated, err := result.RowsAffected()
	return updated > 0, err
}

// queryText returns the first value of a result, "" for NULL, or sql.ErrNoRows.
func queryText(ctx context.Context, db DB, query string, args ...any) (string, error) {
	rows, err := db.QueryContext(ctx, query, args...)
	if err != nil {
		return "", err
	}
	defer func() { _ = rows.Close() }() // rows.Err reports failures

	if !rows.Next() {
		return "", cmp.Or(rows.Err(), sql.ErrNoRows)
	}
	var text sql.NullString
	err = rows.Scan(&text)
	return text.String, err
}
