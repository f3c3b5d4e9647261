package sqlcolumn

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"cryptoserve/api/wire"
)

// messageKeyFormat is the ciphertext format that contexts use by default, and that message keys write.
const messageKeyFormat = 4

var errCountInTransaction = errors.New("a count cannot run in a transaction, which may see old or uncommitted rows; " +
	"commit it, and pass a *sql.DB or *sql.Conn")

// CountVersions counts the column's rows by the ID of their key version. It writes nothing. Unencrypted values count as
// "plaintext", and ciphertexts that name no version as "unknown". NULL is not counted.
//
// It streams the whole table in one statement, so it needs no row key, and uses only opts.Dialect and opts.Schema. It
// fails if the database can hide rows, as a view or row-level security does, or keeps old values in the history of a
// system-versioned table.
//
// It reads only committed rows, so db must be a *sql.DB or *sql.Conn that is not in a transaction. It also fails if the
// ciphertexts show that the application's credential is for another cluster or tenant.
//
// Like Rewrap, it first waits for message keys. It returns ErrRotated if the context's key is rotated while it reads.
func (c *Column) CountVersions(ctx context.Context, db DB, opts RewrapOptions) (map[string]int, error) {
	if _, ok := db.(Beginner); !ok {
		return nil, c.wrap(errCountInTransaction)
	}

	counts, err := countSettled(ctx, c.app.Client(), c.cfg.Context, func(detail *wire.ContextDetail) (map[string]int, error) {
		found, err := c.countTable(ctx, db, opts)
		if err != nil {
			return nil, err
		}
		return found.rows, c.checkKeyIDs(ctx, found, detail.Versions)
	})
	return counts, c.wrap(err)
}

// checkKeyIDs fails if the ciphertexts belong to a context of the same name in another cluster or tenant. The wait for
// message keys then concerned the wrong keys. The versions include destroyed ones.
func (c *Column) checkKeyIDs(ctx context.Context, found *tally, versions []wire.ContextVersion) error {
	used := func(version wire.ContextVersion) bool { return found.rows[version.KeyID] > 0 }
	if !found.expectsVersion || slices.ContainsFunc(versions, used) {
		return nil
	}

	cluster, tenant := c.identity(ctx)
	return fmt.Errorf("none of the column's key IDs belongs to the context %s in cluster %s, tenant %s; "+
		"use the application's own credential", c.cfg.Context, cluster, tenant)
}

func (c *Column) countTable(ctx context.Context, db DB, opts RewrapOptions) (*tally, error) {
	// The checks apply to one session's role and search path.
	if pool, ok := db.(*sql.DB); ok {
		conn, err := pool.Conn(ctx)
		if err != nil {
			return nil, err
		}
		defer func() { _ = conn.Close() }() // returns it to the pool
		db = conn
	}

	t, err := c.openTable(ctx, db, opts)
	if err != nil {
		return nil, err
	}

	if t.engine != mySQLEngine {
		if err := t.checkNoTransaction(ctx); err != nil {
			return nil, err
		}
		return t.countVersions(ctx)
	}

	// The session's level may be READ UNCOMMITTED. MySQL refuses to set the level if a transaction is open.
	tx, err := db.(Beginner).BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
	if err != nil {
		return nil, errors.Join(errCountInTransaction, err)
	}
	defer func() { _ = tx.Rollback() }() // it wrote nothing
	t.db = tx
	return t.countVersions(ctx)
}

// checkNoTransaction fails if a connection to SQLite or PostgreSQL has an open transaction, and leaves that intact.
func (t *table) checkNoTransaction(ctx context.Context) error {
	if t.engine == sqliteEngine {
		tx, err := t.db.(Beginner).BeginTx(ctx, nil)
		if err != nil {
			return errors.Join(errCountInTransaction, err)
		}
		return tx.Rollback()
	}

	// PostgreSQL accepts a nested BEGIN, but two statements report the same start only within one transaction.
	const transactionStart = "SELECT pg_catalog.transaction_timestamp()::text"
	first, firstErr := queryText(ctx, t.db, transactionStart)
	second, secondErr := queryText(ctx, t.db, transactionStart)
	if err := cmp.Or(firstErr, secondErr); err != nil {
		return fmt.Errorf("check for an open transaction: %w", err)
	}
	if first == second {
		return errCountInTransaction
	}
	return nil
}

// tally is the result of a scan.
type tally struct {
	rows map[string]int // by key ID
	// expectsVersion is set if a ciphertext's key must be among the versions of the column's context.
	expectsVersion bool
}

// countVersions counts the values in one statement.
func (t *table) countVersions(ctx context.Context) (*tally, error) {
	found := &tally{rows: map[string]int{}}
	add := func(stored string) {
		found.rows[versionOf(stored)]++
		found.expectsVersion = found.expectsVersion || namesVersionOf(t.cfg.Context, stored)
	}

	query := fmt.Sprintf("SELECT %s FROM %s WHERE %[1]s IS NOT NULL", t.value, t.name) + t.unlimited()
	if err := forEachText(ctx, t.db, add, query); err != nil {
		return nil, fmt.Errorf("read rows: %w", err)
	}

	// A policy may have been added since the table was opened.
	if err := t.checkVisible(ctx); err != nil {
		return nil, err
	}
	return found, nil
}

// namesVersionOf reports whether a value was encrypted under a version of the named context. It is false for the formats
// that upstream CryptoServe also writes, because a context does not list imported keys.
func namesVersionOf(contextName, stored string) bool {
	ciphertext, err := decode(stored)
	if err != nil {
		return false
	}

	var origin struct {
		protection

		Context string `json:"ctx"`
		Local   bool   `json:"local"` // written by the upstream SDK
	}
	_ = json.Unmarshal(header(ciphertext), &origin) // a damaged header names nothing
	return origin.Format == messageKeyFormat && !origin.Local && origin.Context == contextName && origin.KeyID != ""
}

func versionOf(stored string) string {
	if !looksEncrypted(stored) {
		return "plaintext"
	}
	ciphertext, _ := decode(stored) // a damaged value, or a ciphertext of Vault, names no version
	return cmp.Or(protectionOf(ciphertext).KeyID, "unknown")
}
