package sqlcolumn

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"sync"

	"cryptoserve/api/sdk"
)

// valuer is a driver.Valuer. It is a function so that a driver or query logger that prints its arguments prints an
// address instead of the plaintext.
type valuer func() (driver.Value, error)

func (v valuer) Value() (driver.Value, error) { return v() }

type scanner func(src any) error

func (s scanner) Scan(src any) error { return s(src) }

// Value returns a query argument that encrypts plaintext when the query runs. The plaintext is a string, a *string, a
// sql.NullString, a sql.Null[string] or nil. NULL stays NULL.
//
// In the phases SearchPlaintext and SearchIndex, the argument is the plaintext, or fails with ErrLooksEncrypted.
func (c *Column) Value(ctx context.Context, plaintext any) driver.Valuer {
	encrypted := c.argument(plaintext, func(text string) (string, error) {
		if err := c.checkRows(1); err != nil {
			return "", err
		}
		if c.cfg.Phase.writesPlaintext() {
			return text, c.wrap(checkStorable(text))
		}

		ciphertext, err := c.app.Encrypt(ctx, c.cfg.Context, []byte(text), sdk.Bind(c.associatedData(0)))
		return encode(ciphertext), c.wrap(err)
	})
	// Track every use, so that an argument cannot outlive its transaction.
	return valuer(func() (driver.Value, error) {
		value, err := encrypted.Value()
		if err != nil || len(c.rowKeys) != 1 { // NULL needs no row key
			return value, err
		}
		stored, valid := value.(string)
		if err := c.track(ctx, sql.NullString{String: stored, Valid: valid}); err != nil {
			return nil, err
		}
		return value, nil
	})
}

// Index returns a query argument that computes the blind index of plaintext when the query runs: the HMAC of
// "TABLE.COLUMN", a zero byte and the plaintext, in lowercase hex. It accepts the same types as Value. Write it to the
// index column in the same statement as the value, in every phase. To search, use Search.
func (c *Column) Index(ctx context.Context, plaintext any) driver.Valuer {
	return c.argument(plaintext, func(text string) (string, error) {
		index, err := c.IndexAll(ctx, []sql.NullString{{String: text, Valid: true}})
		if err != nil {
			return "", err
		}
		return index[0].String, nil
	})
}

// argument returns a Valuer that converts plaintext unless it is NULL. It converts only once, because a driver may ask
// for the value repeatedly.
func (c *Column) argument(plaintext any, convert func(string) (string, error)) driver.Valuer {
	text, err := nullString(plaintext)
	return valuer(sync.OnceValues(func() (driver.Value, error) {
		if err != nil || !text.Valid {
			return nil, c.wrap(err)
		}
		if err := checkText(text.String); err != nil {
			return nil, c.wrap(err)
		}
		converted, err := convert(text.String)
		if err != nil {
			return nil, err
		}
		return converted, nil
	}))
}

func nullString(plaintext any) (sql.NullString, error) {
	switch v := plaintext.(type) {
	case nil:
		return sql.NullString{}, nil
	case string:
		return sql.NullString{String: v, Valid: true}, nil
	case *string:
		if v == nil {
			return sql.NullString{}, nil
		}
		return sql.NullString{String: *v, Valid: true}, nil
	case sql.NullString:
		return v, nil
	case sql.Null[string]:
		return sql.NullString{String: v.V, Valid: v.Valid}, nil
	default:
		return sql.NullString{}, fmt.Errorf("cannot store a %T; pass a string, *string or sql.NullString", plaintext)
	}
}

// Into returns a destination for Scan that decrypts the stored value into dest, which is a *string, a **string, a
// *sql.NullString or a *sql.Null[string]. A *string cannot hold NULL. On error, dest is unchanged.
func (c *Column) Into(ctx context.Context, dest any) sql.Scanner {
	return scanner(func(src any) error {
		if err := c.checkRows(1); err != nil {
			return err
		}
		text, err := c.decrypt(ctx, src)
		if err == nil {
			err = assign(dest, text)
		}
		return c.wrap(err)
	})
}

// decrypt decrypts a value that a driver has read.
func (c *Column) decrypt(ctx context.Context, src any) (sql.NullString, error) {
	var stored string
	switch v := src.(type) {
	case nil:
		return sql.NullString{}, nil
	case string:
		stored = v
	case []byte:
		stored = string(v)
	default:
		return sql.NullString{}, ErrNotEncrypted
	}
	if c.readsAsPlaintext(stored) {
		return sql.NullString{String: stored, Valid: true}, nil
	}

	ciphertext, err := decode(stored)
	if err != nil {
		return sql.NullString{}, err
	}
	send := func(items []sdk.Item) ([]sdk.Result, error) {
		if len(items) > 1 {
			return c.app.DecryptBatch(ctx, c.cfg.Context, items)
		}
		// Decrypt can be coalesced. Unlike Open, it always asks a node, so revocations and the audit log apply.
		plaintext, err := c.app.Decrypt(ctx, c.cfg.Context, ciphertext, sdk.Bind(items[0].AssociatedData))
		return []sdk.Result{{Data: plaintext, Err: err}}, nil
	}
	item := sdk.Item{Data: ciphertext, AssociatedData: c.associatedData(0)}
	results, _ := sendWithFallback([]sdk.Item{item}, c.otherBindings, send) // a failed request also sets Result.Err
	if err := results[0].Err; err != nil {
		return sql.NullString{}, c.withKeyHint(0, err)
	}
	text, err := plaintextString(results[0].Data)
	return sql.NullString{String: text, Valid: true}, err
}

// assign stores text in dest. It supports only text types, because conversion errors of other types quote the value.
func assign(dest any, text sql.NullString) error {
	switch d := dest.(type) {
	case *string:
		if !text.Valid {
			return ErrNull
		}
		*d = text.String
	case **string:
		*d = nil
		if text.Valid {
			*d = &text.String
		}
	case *sql.NullString:
		*d = text
	case *sql.Null[string]:
		*d = sql.Null[string]{V: text.String, Valid: text.Valid}
	default:
		return fmt.Errorf("cannot scan into a %T; pass a *string, **string or *sql.NullString", dest)
	}
	return nil
}
