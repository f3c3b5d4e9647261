package sqlcolumn

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"regexp"
)

// CountVersions counts the column's rows by the ID of their key version. It writes nothing. Unencrypted values count as
// "plaintext", and ciphertexts that name no version as "unknown". NULL is not counted.
//
// It streams the whole table in one statement, so it needs no row key, and uses only opts.Dialect and opts.Schema. It
// fails if the database can hide rows, as a view or row-level security does, or keeps old values in the history of a
// system-versioned table.
//
// Like Rewrap, it first waits for message keys. It returns ErrRotated if the context's key is rotated while it reads.
func (c *Column) CountVersions(ctx context.Context, db DB, opts RewrapOptions) (map[string]int, error) {
	counts, err := countSettled(ctx, c.app.Client(), c.cfg.Context, func() (map[string]int, error) {
		return c.countTable(ctx, db, opts)
	})
	return counts, c.wrap(err)
}

func (c *Column) countTable(ctx context.Context, db DB, opts RewrapOptions) (map[string]int, error) {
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
	return t.countVersions(ctx, "")
}

// countVersions counts the values in one statement. The further condition may be empty.
func (t *table) countVersions(ctx context.Context, condition string, args ...any) (map[string]int, error) {
	counts := map[string]int{}
	query := fmt.Sprintf("SELECT %s FROM %s WHERE %[1]s IS NOT NULL", t.value, t.name) + condition + t.unlimited()
	if err := forEachText(ctx, t.db, func(stored string) { counts[versionOf(stored)]++ }, query, args...); err != nil {
		return nil, fmt.Errorf("read rows: %w", err)
	}

	// A policy may have been added since the table was opened.
	if err := t.checkVisible(ctx); err != nil {
		return nil, err
	}
	return counts, nil
}

// otherCiphertext matches a damaged value, or a ciphertext of Vault, which has at least 28 bytes.
var otherCiphertext = regexp.MustCompile(`^ENC:A..7InYiO|^vault:v[0-9]+:[A-Za-z0-9+/]{38,}={0,2}$`)

func versionOf(stored string) string {
	ciphertext, err := decode(stored)
	if err != nil && !otherCiphertext.MatchString(stored) {
		return "plaintext"
	}
	return cmp.Or(protectionOf(ciphertext).KeyID, "unknown")
}
