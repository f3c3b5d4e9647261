package sqlcolumn

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// outcome is what a rewrite has done with a row; see Progress.
type outcome int

const (
	unprocessed outcome = iota
	rewritten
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
	// A backfill can change a unique index, for which PostgreSQL takes the full lock.
	fullLock = " FOR UPDATE SKIP LOCKED"

	// textWidth is that of MySQL's TEXT. A narrower column is worth a scan for its longest value.
	textWidth = 65_535

	// mySQLRollsBack takes the schema and the table.
	mySQLRollsBack = `SELECT transactions FROM information_schema.tables JOIN information_schema.engines USING (engine)
		WHERE table_schema = COALESCE(NULLIF(?, ''), DATABASE()) AND table_name = ?`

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

	column                 *Column
	valueWidth, indexWidth int    // in characters; 0 if unlimited or unknown
	lockClause             string // empty for SQLite and older versions of MySQL, which cannot skip locked rows
}

// newRowWriter checks the column. A query that the database does not understand only leaves a fact unknown.
func (c *Column) newRowWriter(ctx context.Context, t *table) (*rowWriter, error) {
	w := &rowWriter{table: t, column: c}

	var widthQuery string
	switch t.engine {
	case postgreSQLEngine:
		widthQuery = postgreSQLWidth
		w.lockClause = postgreSQLLock
		if t.holdsPlaintext {
			w.lockClause = fullLock
		}

	case mySQLEngine:
		if err := t.checkMySQLCanUndo(ctx); err != nil {
			return nil, err
		}
		widthQuery = mySQLWidth

		_, err := queryText(ctx, t.db, fmt.Sprintf("SELECT %s FROM %s WHERE 1 = 0", t.value, t.name)+fullLock)
		if errors.Is(err, sql.ErrNoRows) {
			w.lockClause = fullLock
		}

	case sqliteEngine: // enforces no width, and locks the whole database
		return w, nil
	}

	widthOf := func(column string) int {
		text, _ := queryText(ctx, t.db, widthQuery, t.cfg.Schema, t.cfg.Table, column)
		width, _ := strconv.Atoi(text)
		return width
	}
	w.valueWidth = widthOf(t.cfg.Name)
	if t.index != "" {
		w.indexWidth = widthOf(t.cfg.IndexColumn)
	}
	return w, nil
}

// checkMySQLCanUndo fails if a write that does not read back could not be undone.
func (t *table) checkMySQLCanUndo(ctx context.Context) error {
	// Without a rollback, an altered value cannot be told from a plaintext that the application has just written.
	if t.holdsPlaintext {
		rollsBack, err := queryText(ctx, t.db, mySQLRollsBack, t.cfg.Schema, t.cfg.Table)
		if err != nil {
			return fmt.Errorf("look up the storage engine: %w", err)
		}
		if rollsBack != "YES" {
			return errors.New("the table cannot roll back; convert it to InnoDB")
		}
	}

	if trigger, _ := queryText(ctx, t.db, mySQLTriggerWithoutRollback, t.cfg.Schema, t.cfg.Table, t.cfg.Name); trigger != "" {
		return fmt.Errorf("the trigger %s may change the column, and the table cannot roll back; drop the "+
			"trigger, or convert the table to InnoDB", trigger)
	}
	return nil
}

// checkWidth fails unless a column can hold each of the values.
func checkWidth(column string, width int, values ...string) error {
	needed := 0
	for _, value := range values {
		needed = max(needed, utf8.RuneCountInString(value))
	}

	if width > 0 && needed > width {
		return fmt.Errorf("the %s holds %d characters, but needs at least %d; widen it, preferably to TEXT", column, width, needed)
	}
	return nil
}

// writePage sets the outcome of each row, up to the first error.
func (w *rowWriter) writePage(ctx context.Context, page []*storedRow) error {
	var values, indexes []string
	for _, row := range page {
		values = append(values, row.wanted.value.String)
		indexes = append(indexes, row.wanted.index.String)
	}
	err := errors.Join(checkWidth("column", w.valueWidth, values...), checkWidth("index column", w.indexWidth, indexes...))
	if err != nil {
		return err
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
	case row.failure != nil:
		return failed, nil
	case row.wanted == row.stored:
		return current, nil
	}

	err = w.atomically(ctx, func(db DB) (err error) {
		result, err = w.replace(ctx, db, row)
		return err
	})

	switch {
	case errors.Is(err, errAltered) && w.holdsPlaintext: // a backfill always has a transaction
		return unprocessed, undone(row)
	case errors.Is(err, errAltered):
		return changed, w.restore(context.WithoutCancel(ctx), row)
	case w.violatesConstraint(err):
		row.failure = fmt.Errorf("%w: %w", errConstraint, w.redact(err))
		return failed, nil
	default:
		return result, w.redact(err)
	}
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
			if undoErr != nil {
				return errors.Join(err, undoErr)
			}
			return err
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

	if updated, err := w.update(ctx, db, row.handle, row.stored.value, row.wanted); !updated {
		return changed, err
	}

	// A deferred trigger would otherwise run after the reading back.
	if w.engine == postgreSQLEngine && w.holdsPlaintext {
		if err := forEachText(ctx, db, func(string) {}, "SET CONSTRAINTS ALL IMMEDIATE"); err != nil {
			return unprocessed, err
		}
	}

	stored, err := w.readRow(context.WithoutCancel(ctx), db, row.handle, "")
	differs := err == nil && stored != row.wanted
	if differs || errors.Is(err, sql.ErrNoRows) {
		return unprocessed, errAltered
	}
	return rewritten, err
}

// lock returns unprocessed if it has locked the row, and the row still holds the bytes that were read.
func (w *rowWriter) lock(ctx context.Context, db DB, row *storedRow) (outcome, error) {
	result := unprocessed
	stored, err := w.readRow(ctx, db, row.handle, w.lockClause)
	if errors.Is(err, sql.ErrNoRows) {
		result = locked
		stored, err = w.readRow(ctx, db, row.handle, "")
	}

	differs := err == nil && stored.value != row.stored.value
	if differs || errors.Is(err, sql.ErrNoRows) {
		return changed, nil
	}
	return result, err
}

// restore makes sure that a rewrapped row that did not read back has its former value. It returns nil only if the
// application has written or deleted the row in between, which is possible without a transaction.
func (w *rowWriter) restore(ctx context.Context, row *storedRow) error {
	stored, err := w.readRow(ctx, w.db, row.handle, "")
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}

	if err == nil && stored != row.stored {
		if truncated := strings.HasPrefix(row.wanted.value.String, stored.value.String); !truncated {
			other := &storedRow{key: row.key, stored: stored}
			if err = w.column.rewrapPage(ctx, []*storedRow{other}); err == nil && other.result.Err == nil {
				return nil
			}
		}
		if err == nil {
			// A NULL may be the application's, so it is never replaced.
			_, err = w.update(ctx, w.db, row.handle, notNull(stored.value.String), row.stored)
			stored, _ = w.readRow(ctx, w.db, row.handle, "")
		}
	}

	if stored != row.stored {
		lost := fmt.Errorf("%w; %s; then restore the row's former ciphertext: %s", errAltered, advice(row), row.stored.value.String)
		return errors.Join(lost, err)
	}
	return undone(row)
}

func undone(row *storedRow) error {
	return fmt.Errorf("%w, so the write was undone; %s", errAltered, advice(row))
}

// advice describes a column that would keep a row's new value.
func advice(row *storedRow) string {
	text := fmt.Sprintf("it must hold %d characters without padding, as TEXT does, and have no trigger that changes them",
		utf8.RuneCountInString(row.wanted.value.String))
	if row.wanted.index.Valid {
		text += fmt.Sprintf(", and the index column must likewise hold %d", len(row.wanted.index.String))
	}
	return text
}

// update reports whether the row held the old value.
func (w *rowWriter) update(ctx context.Context, db DB, handle any, old sql.NullString, wanted cells) (bool, error) {
	d := w.cfg.Dialect
	var args []any
	parameter := func(value any) string {
		args = append(args, value)
		return d.parameter(len(args))
	}

	query := "UPDATE " + w.name + " SET " + d.quote(w.cfg.Name) + " = " + parameter(wanted.value)
	if w.index != "" {
		query += ", " + d.quote(w.cfg.IndexColumn) + " = " + parameter(wanted.index)
	}
	query += " WHERE " + w.key + " = " + parameter(handle)
	if old.Valid {
		query += " AND " + w.holdsExactly(parameter(old.String))
	} else {
		query += " AND " + w.value + " IS NULL"
	}

	statement, err := db.PrepareContext(ctx, query)
	if err != nil {
		return false, err
	}
	defer func() { _ = statement.Close() }() // the update has its own result

	result, err := statement.ExecContext(ctx, args...)
	if err != nil {
		return false, err
	}
	updated, err := result.RowsAffected()
	return updated > 0, err
}
