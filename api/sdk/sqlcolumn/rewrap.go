package sqlcolumn

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"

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
	// column that holds the row key. In MySQL and MariaDB, it cannot be an ENUM, SET, BIT or floating-point column.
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

	// Cluster is the ID of the cluster whose keys were used, and Tenant is the name of the tenant in it. Each is
	// "unknown" if the node did not report it.
	Cluster, Tenant string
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
// Rewrap starts once the message keys of all replaced versions have expired. It waits up to 80 seconds for that, and
// otherwise returns ErrMessageKeysValid.
//
// Before it writes, Rewrap rejects a table that can hide rows, a key that it cannot page by, and a credential that
// decrypts none of a sample of the ciphertexts. Afterward it scans the rows again, and fails if it has missed one.
// It returns ErrRotated if the context's key was rotated during the run.
//
// A bad value or a row that stays locked does not stop the run. The returned error then joins an *Error for each of the
// first 100 such rows. A failed request or database statement stops the run. So does a column that does not keep a value
// as it was written; that write is undone.
func (c *Column) Rewrap(ctx context.Context, db DB, opts RewrapOptions) (Progress, error) {
	progress := Progress{Last: opts.After}
	progress.Cluster, progress.Tenant = c.identity(ctx)

	detail, err := awaitMessageKeys(ctx, c.app.Client(), c.cfg.Context)
	if err != nil {
		return progress, c.wrap(err)
	}

	t, err := c.openTable(ctx, db, opts)
	if err != nil {
		return progress, c.wrap(err)
	}
	pages, err := newPager(ctx, t, opts.PageRows)
	if err != nil {
		return progress, c.wrap(err)
	}
	writer, err := c.newRowWriter(ctx, t)
	if err != nil {
		return progress, c.wrap(err)
	}

	var failures []error
	firstPage := true
	versions := map[string]bool{} // that the node has encrypted with
	err = pages.forEachPage(ctx, opts.After, func(page []*storedRow) error {
		if err := c.rewrapPage(ctx, page); err != nil {
			return err
		}

		if firstPage {
			if err := c.checkCredential(ctx, t, page); err != nil {
				return err
			}
			firstPage = false
		}

		err := writer.writePage(ctx, page)
		for _, row := range page {
			if row.outcome == unprocessed {
				break
			}
			if row.result.Err == nil {
				versions[protectionOf(row.result.Data).KeyID] = true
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

	if err == nil {
		err = checkNotRotated(ctx, c.app.Client(), c.cfg.Context, detail.KeyID)
	}

	seemsComplete := err == nil && len(failures) == 0 && len(versions) > 0
	if seemsComplete {
		err = pages.checkComplete(ctx, opts.After, versions)
	}
	return progress, errors.Join(append([]error{c.wrap(err)}, failures...)...)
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
