package sqlcolumn

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"cryptoserve/api/sdk"
)

const (
	defaultPageRows = 1000
	// maxReportedRows limits the number of row errors that Rewrap returns.
	maxReportedRows = 100
)

// DB is the part of *sql.DB and *sql.Conn that Rewrap needs. Rewrap also uses their BeginTx method if it is there.
type DB interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	PrepareContext(ctx context.Context, query string) (*sql.Stmt, error)
}

// RewrapOptions configures Rewrap. The zero value suits a PostgreSQL table whose primary key is named "id".
// Dialect, Schema and Key default to those of the column's Config.
type RewrapOptions struct {
	Dialect Dialect
	// Schema qualifies the table name, if it is set.
	Schema string
	// Key names a unique, indexed column that is never NULL. The default is "id". With Config.BindRow, it must be the
	// column that holds the row key.
	Key string
	// After resumes an interrupted run: only rows with a greater key are read. Pass that run's Progress.Last.
	After any
	// PageRows is the number of rows that are read at a time. The default is 1,000.
	PageRows int
	// Progress, if set, is called after each page.
	Progress func(Progress)
}

// Progress counts the rows that Rewrap has processed. Rows whose value is NULL are not counted.
type Progress struct {
	Rewrapped int // updated
	Current   int // already encrypted with the active key version and algorithm
	Changed   int // updated or deleted by someone else after Rewrap read them, and left alone
	Failed    int // could not be rewrapped, and left alone
	// Last is the key of the last processed row, as the driver returned it. A date in SQLite is its stored text.
	// It never passes a locked row.
	Last any
	// Locked counts the rows that were skipped because another transaction kept them locked.
	Locked int
}

// storedRow is a row that Rewrap has read.
type storedRow struct {
	key     any // as a reader sees it
	handle  any // the key in the form that selects the row
	stored  string
	old     []byte // the ciphertext in stored
	result  sdk.Result
	outcome outcome
}

// Rewrap re-encrypts the column's values under the context's active key version, in key order, while the table is in
// use. The plaintexts do not leave the node, and the blind index does not change.
//
// Each row is updated in its own transaction, and only if it still holds the value that was read. Rewrap therefore cannot
// overwrite a concurrent update, and it can be interrupted at any time. To resume, set RewrapOptions.After, or run it
// again from the start. Before destroying the old key version, check the result with CountVersions.
//
// A bad value or a row that stays locked does not stop the run. The returned error then joins an *Error for each of the
// first 100 such rows. A failed request or database statement stops the run. So does a column that does not keep a value
// as it was written; that write is undone.
func (c *Column) Rewrap(ctx context.Context, db DB, opts RewrapOptions) (Progress, error) {
	progress := Progress{Last: opts.After}
	writer, err := c.newRowWriter(ctx, db, opts)
	if err != nil {
		return progress, c.wrap(err)
	}

	var failures []error
	err = c.forEachPage(ctx, db, opts, func(page []*storedRow) error {
		if err := c.rewrapPage(ctx, page); err != nil {
			return err
		}

		err := writer.writePage(ctx, page)
		for _, row := range page {
			if row.outcome == unprocessed {
				break
			}
			if cause := progress.count(row); cause != nil && len(failures) < maxReportedRows {
				failures = append(failures, &Error{Column: c.name, Index: -1, Key: row.key, Err: cause})
			}
		}

		if err == nil && opts.Progress != nil {
			opts.Progress(progress)
		}
		return err
	})
	return progress, errors.Join(append([]error{c.wrap(err)}, failures...)...)
}

func (c *Column) forEachPage(ctx context.Context, db DB, opts RewrapOptions, visit func([]*storedRow) error) error {
	if opts.PageRows < 0 {
		return errors.New("RewrapOptions.PageRows must not be negative")
	}

	statements := c.statements(opts)
	for after := opts.After; ; {
		page, err := statements.readPage(ctx, db, after)
		if err != nil {
			return fmt.Errorf("read rows: %w", err)
		}
		if len(page) == 0 {
			return nil
		}

		if err := visit(page); err != nil {
			return err
		}
		after = page[len(page)-1].handle
	}
}

// rewrapStatements holds the SQL of one run.
type rewrapStatements struct {
	columns, firstPage, nextPage, update string
	noRow, oneRow                        string // these select only the value
	// rawKey selects the key without its declared type. SQLite drivers parse the text in a date column, and send the
	// time back in another format, which selects no row.
	rawKey string
}

func (c *Column) statements(opts RewrapOptions) rewrapStatements {
	d := cmp.Or(opts.Dialect, c.cfg.Dialect)
	table, key, value := c.identifiers(d, cmp.Or(opts.Schema, c.cfg.Schema), cmp.Or(opts.Key, c.cfg.Key, "id"))
	read := fmt.Sprintf(" FROM %s WHERE %s IS NOT NULL", table, value)
	order := fmt.Sprintf(" ORDER BY %s LIMIT %d", key, cmp.Or(opts.PageRows, defaultPageRows))
	return rewrapStatements{
		columns:   "SELECT " + key + ", " + value,
		rawKey:    fmt.Sprintf(", COALESCE(%s, %[1]s)", key),
		firstPage: read + order,
		nextPage:  read + " AND " + key + " > " + d.parameter(1) + order,
		noRow:     fmt.Sprintf("SELECT %s FROM %s WHERE 1 = 0", value, table),
		oneRow:    fmt.Sprintf("SELECT %s FROM %s WHERE %s = %s", value, table, key, d.parameter(1)),
		update: fmt.Sprintf("UPDATE %s SET %s = %s WHERE %s = %s AND %s = %s",
			table, d.quote(c.cfg.Name), d.parameter(1), key, d.parameter(2), value, d.parameter(3)),
	}
}

// readPage reads the rows that follow the key "after", or the first rows if it is nil.
func (s rewrapStatements) readPage(ctx context.Context, db DB, after any) ([]*storedRow, error) {
	page, err := s.read(ctx, db, after, "")
	if slices.ContainsFunc(page, func(row *storedRow) bool { _, parsed := row.key.(time.Time); return parsed }) {
		return s.read(ctx, db, after, s.rawKey)
	}
	return page, err
}

// read is readPage with an optional third column, which holds the rows' handles.
func (s rewrapStatements) read(ctx context.Context, db DB, after any, handle string) ([]*storedRow, error) {
	query, args := s.nextPage, []any{after}
	if after == nil {
		query, args = s.firstPage, nil
	}
	rows, err := db.QueryContext(ctx, s.columns+handle+query, args...)
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }() // rows.Err reports failures
	var page []*storedRow
	for rows.Next() {
		row := new(storedRow)
		if handle != "" {
			err = rows.Scan(&row.key, &row.stored, &row.handle)
		} else {
			err = rows.Scan(&row.key, &row.stored)
			row.handle = row.key
		}
		if err != nil {
			return nil, err
		}
		if row.key == nil {
			return nil, errors.New("a row's key is NULL; set RewrapOptions.Key to the primary key")
		}
		page = append(page, row)
	}
	return page, rows.Err()
}

// rewrapPage sets the result of each row.
func (c *Column) rewrapPage(ctx context.Context, page []*storedRow) error {
	var items []sdk.Item
	var sent []*storedRow
	for _, row := range page {
		if row.old, row.result.Err = decode(row.stored); row.result.Err == nil {
			associated := c.forScannedKey(row.key).associatedData(0)
			items = append(items, sdk.Item{Data: row.old, AssociatedData: associated})
			sent = append(sent, row)
		}
	}
	others := func(n int) [][]byte { return c.scannedKeyBindings(sent[n].key) }
	results, err := sendWithFallback(items, others, func(batch []sdk.Item) ([]sdk.Result, error) {
		return c.app.RewrapBatch(ctx, c.cfg.Context, batch)
	})
	for i, row := range sent {
		row.result = results[i]
		row.result.Err = c.forScannedKey(row.key).withKeyHint(0, row.result.Err)
	}
	return err
}

// count adds a processed row, and returns the reason if it still needs a rewrap.
func (p *Progress) count(row *storedRow) (cause error) {
	switch row.outcome {
	case rewrapped:
		p.Rewrapped++
	case current:
		p.Current++
	case changed:
		p.Changed++
	case locked:
		p.Locked++
		cause = ErrLocked
	default:
		p.Failed++
		cause = row.result.Err
	}

	if p.Locked == 0 {
		p.Last = row.handle
	}
	return cause
}

// protection is what a ciphertext's header says about its encryption.
type protection struct {
	Format    int    `json:"v"`
	KeyID     string `json:"kid"`
	Algorithm string `json:"alg"`
}

func protectionOf(ciphertext []byte) (p protection) {
	_ = json.Unmarshal(header(ciphertext), &p) // a damaged header names nothing
	return p
}

// keyText formats a key that a driver has returned. Some drivers return text and UUIDs as bytes.
func keyText(key any) string {
	if text, ok := key.([]byte); ok {
		return string(text)
	}
	return fmt.Sprint(key)
}
