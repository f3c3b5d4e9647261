package sqlcolumn

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// mySQLKeyTypes are the types that MySQL and MariaDB return exactly, and compare in the order in which they sort them.
// That excludes ENUM, SET, BIT and floating-point numbers. PostgreSQL and SQLite have one order per type.
var mySQLKeyTypes = []string{
	"tinyint", "smallint", "mediumint", "int", "bigint", "decimal",
	"char", "varchar", "tinytext", "text", "mediumtext", "longtext",
	"binary", "varbinary", "tinyblob", "blob", "mediumblob", "longblob",
	"date", "datetime", "timestamp", "time", "year", "uuid", "inet4", "inet6",
}

// mySQLType takes the schema, the table and the column.
const mySQLType = `SELECT data_type FROM information_schema.columns
	WHERE table_schema = COALESCE(NULLIF(?, ''), DATABASE()) AND table_name = ? AND column_name = ?`

// pager reads a table in key order.
type pager struct {
	*table

	size int
}

// newPager checks that the key identifies and orders the rows.
func newPager(ctx context.Context, t *table, size int) (*pager, error) {
	if size < 0 {
		return nil, errors.New("RewrapOptions.PageRows must not be negative")
	}

	p := &pager{table: t, size: cmp.Or(size, defaultPageRows)}
	if err := p.checkKeyType(ctx); err != nil {
		return nil, err
	}
	return p, p.checkKeyValues(ctx)
}

func (p *pager) rejectKey(reason string) error {
	return fmt.Errorf("cannot page by the key %s: %s; set RewrapOptions.Key to a unique integer, text or UUID column "+
		"that is never NULL", p.cfg.Key, reason)
}

func (p *pager) checkKeyType(ctx context.Context) error {
	switch p.engine {
	case mySQLEngine:
		name, err := queryText(ctx, p.db, mySQLType, p.cfg.Schema, p.cfg.Table, p.cfg.Key)
		switch {
		case errors.Is(err, sql.ErrNoRows):
			return p.rejectKey("the table has no such column")
		case err != nil:
			return fmt.Errorf("check the key: %w", err)
		case !slices.Contains(mySQLKeyTypes, strings.ToLower(name)):
			return p.rejectKey("its type is " + strings.ToUpper(name))
		}

	case sqliteEngine:
		// A NUMERIC column stores whole numbers as integers, and SQLite compares those with reals by value.
		query := fmt.Sprintf("SELECT COUNT(DISTINCT REPLACE(typeof(%s), 'real', 'integer')) FROM %s "+
			"WHERE %[1]s IS NOT NULL AND %[3]s IS NOT NULL", p.key, p.name, p.value)
		classes, err := queryText(ctx, p.db, query)
		switch {
		case err != nil:
			return fmt.Errorf("check the key: %w", err)
		case classes != "0" && classes != "1":
			return p.rejectKey("it mixes storage classes, such as numbers and text")
		}

	case postgreSQLEngine:
	}
	return nil
}

// checkKeyValues looks for NULL and repeated keys. It reads the rows instead of the constraints, because a unique index
// can be partial or have another collation, and does not cover inheritance children.
func (p *pager) checkKeyValues(ctx context.Context) error {
	query := fmt.Sprintf("SELECT COUNT(%s) FROM %s GROUP BY %[1]s HAVING COUNT(%[3]s) > 0 AND COUNT(%[1]s) <> 1 LIMIT 1",
		p.key, p.name, p.value)
	rows, err := queryText(ctx, p.db, query)

	switch {
	case errors.Is(err, sql.ErrNoRows):
		return nil
	case err != nil:
		return fmt.Errorf("check the key: %w", err)
	case rows == "0":
		return p.rejectKey("it is NULL in some rows")
	default:
		return p.rejectKey("it is not unique, because " + rows + " rows have keys that compare as equal")
	}
}

// forEachPage visits the rows that follow the key "after", or all rows if it is nil.
func (p *pager) forEachPage(ctx context.Context, after any, visit func([]*storedRow) error) error {
	for {
		page, err := p.readCheckedPage(ctx, after)
		if err != nil || len(page) == 0 {
			return err
		}

		if err := visit(page); err != nil {
			return err
		}
		after = page[len(page)-1].handle
	}
}

// readCheckedPage returns a page whose last key selects a row, and so marks where the next page starts. A driver can
// change a key on its way back, for example by rounding it or converting its time zone.
func (p *pager) readCheckedPage(ctx context.Context, after any) ([]*storedRow, error) {
	const changedKey = "a key that was read does not compare as equal when it is sent back"

	for missing := any(nil); ; {
		page, err := p.readPage(ctx, after)
		if err != nil || len(page) == 0 {
			return nil, err
		}
		if slices.ContainsFunc(page, func(row *storedRow) bool { return reflect.DeepEqual(row.handle, after) }) {
			return nil, p.rejectKey(changedKey)
		}

		last := page[len(page)-1].handle
		_, err = p.readRow(ctx, p.db, last, "")
		switch {
		case err == nil:
			return page, nil
		case !errors.Is(err, sql.ErrNoRows):
			return nil, fmt.Errorf("read row %s: %w", keyText(last), err)
		case missing != nil && keyText(last) == keyText(missing):
			return nil, p.rejectKey(changedKey)
		}
		missing = last // the row may just have been deleted
	}
}

func (p *pager) readPage(ctx context.Context, after any) ([]*storedRow, error) {
	columns := p.key + ", " + p.cellColumns()
	if p.engine == sqliteEngine {
		// An expression has no declared type. SQLite drivers parse the text in a date column, and send the time back in
		// another format, which selects no row.
		columns += fmt.Sprintf(", COALESCE(%s, %[1]s)", p.key)
	}
	condition, args := p.following(after)
	query := fmt.Sprintf("SELECT %s FROM %s WHERE %s%s ORDER BY %s LIMIT %d",
		columns, p.name, p.present(), condition, p.key, p.size)

	var page []*storedRow
	err := forEachRow(ctx, p.db, func(rows *sql.Rows) (err error) {
		row := new(storedRow)
		page = append(page, row)
		targets := append([]any{&row.key}, p.cellTargets(&row.stored)...)
		if p.engine == sqliteEngine {
			return rows.Scan(append(targets, &row.handle)...)
		}

		err = rows.Scan(targets...)
		row.handle = row.key
		return err
	}, query, args...)
	if err != nil {
		return nil, fmt.Errorf("read rows: %w", err)
	}

	if slices.ContainsFunc(page, func(row *storedRow) bool { return row.handle == nil }) {
		return nil, p.rejectKey("it is NULL in some rows")
	}
	return page, nil
}

// following returns the further condition that selects the rows after a key. It is empty if the key is nil.
func (t *table) following(after any) (condition string, args []any) {
	if after == nil {
		return "", nil
	}
	return " AND " + t.key + " > " + t.cfg.Dialect.parameter(1), []any{after}
}

// readRow returns a row's cells, or sql.ErrNoRows. The lock clause may be empty.
func (t *table) readRow(ctx context.Context, db DB, handle any, lockClause string) (found cells, err error) {
	query := fmt.Sprintf("SELECT %s FROM %s WHERE %s = %s", t.cellColumns(), t.name, t.key, t.cfg.Dialect.parameter(1))
	err = queryRow(ctx, db, t.cellTargets(&found), query+lockClause, handle)
	return found, err
}

// scan streams the rows after a key in one statement. It does not page, and so sees the rows that paging misses.
func (t *table) scan(ctx context.Context, after any, visit func(*storedRow)) error {
	condition, args := t.following(after)
	query := fmt.Sprintf("SELECT %s, %s FROM %s WHERE %s", t.key, t.cellColumns(), t.name, t.present()) + condition + t.unlimited()

	err := forEachRow(ctx, t.db, func(rows *sql.Rows) error {
		row := new(storedRow)
		if err := rows.Scan(append([]any{&row.key}, t.cellTargets(&row.stored)...)...); err != nil {
			return err
		}
		visit(row)
		return nil
	}, query, args...)
	if err != nil {
		return fmt.Errorf("read rows: %w", err)
	}

	// A policy may have been added since the table was opened.
	return t.checkVisible(ctx)
}

// present returns the condition that selects the rows with a value or an index.
func (t *table) present() string {
	if t.index == "" {
		return t.value + " IS NOT NULL"
	}
	return fmt.Sprintf("(%s IS NOT NULL OR %s IS NOT NULL)", t.value, t.index)
}

// cellColumns returns the select list that cellTargets scans.
func (t *table) cellColumns() string {
	if t.index == "" {
		return t.value
	}
	return t.value + ", " + t.index
}

func (t *table) cellTargets(into *cells) []any {
	if t.index == "" {
		return []any{&into.value}
	}
	return []any{&into.value, &into.index}
}
