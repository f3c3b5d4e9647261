package sqlcolumn

import (
	"context"
	"database/sql"
	"encoding/hex"
	"errors"

	"cryptoserve/api/sdk"
)

// EncryptAll returns the values to store for the plaintexts, in order. NULL stays NULL. If any value fails, EncryptAll
// returns no values. Like Value, it does not encrypt in the phases SearchPlaintext and SearchIndex.
func (c *Column) EncryptAll(ctx context.Context, plaintexts []sql.NullString) ([]sql.NullString, error) {
	if err := c.checkRows(len(plaintexts)); err != nil {
		return nil, err
	}
	if c.cfg.Phase.writesPlaintext() {
		return c.keepAll(plaintexts)
	}

	stored, err := c.convert(plaintexts, c.encryption(ctx))
	if err == nil {
		err = c.track(ctx, stored...)
	}
	return allOrNone(stored, err)
}

func (c *Column) encryption(ctx context.Context) conversion {
	return conversion{
		input: func(i int, text string) (sdk.Item, error) {
			return sdk.Item{Data: []byte(text), AssociatedData: c.associatedData(i)}, checkText(text)
		},
		send:   func(items []sdk.Item) ([]sdk.Result, error) { return c.app.EncryptBatch(ctx, c.cfg.Context, items) },
		output: func(ciphertext []byte) (string, error) { return encode(ciphertext), nil },
	}
}

// IndexAll returns the blind index values for the plaintexts, in order. NULL stays NULL. If any value fails, IndexAll
// returns no values.
func (c *Column) IndexAll(ctx context.Context, plaintexts []sql.NullString) ([]sql.NullString, error) {
	if c.cfg.IndexKey == "" {
		return nil, c.wrap(errors.New("the column has no blind index; set Config.IndexKey"))
	}
	return allOrNone(c.convert(plaintexts, c.indexing(ctx)))
}

func (c *Column) indexing(ctx context.Context) conversion {
	return conversion{
		input: func(_ int, text string) (sdk.Item, error) {
			return sdk.Item{Data: []byte(c.label + "\x00" + text)}, checkText(text)
		},
		send: func(items []sdk.Item) ([]sdk.Result, error) {
			messages := make([][]byte, len(items))
			for i, item := range items {
				messages[i] = item.Data
			}
			return c.app.MACBatch(ctx, c.cfg.IndexKey, c.cfg.IndexVersion, messages)
		},
		output: func(mac []byte) (string, error) { return hex.EncodeToString(mac), nil },
	}
}

// DecryptAll returns the plaintexts of stored values, in order. NULL stays NULL.
//
// A bad value does not affect the others: its plaintext is NULL, and the returned error joins one *Error per bad value
// (see errors.Join). If a request fails, DecryptAll returns no values.
func (c *Column) DecryptAll(ctx context.Context, stored []sql.NullString) ([]sql.NullString, error) {
	if err := c.checkRows(len(stored)); err != nil {
		return nil, err
	}
	var positions []int // of the items in stored
	others := func(n int) [][]byte { return c.otherBindings(positions[n]) }
	decrypt := func(items []sdk.Item) ([]sdk.Result, error) { return c.app.DecryptBatch(ctx, c.cfg.Context, items) }
	return c.convert(stored, conversion{
		keep: c.readsAsPlaintext,
		input: func(i int, text string) (sdk.Item, error) {
			ciphertext, err := decode(text)
			if err == nil {
				positions = append(positions, i)
			}
			return sdk.Item{Data: ciphertext, AssociatedData: c.associatedData(i)}, err
		},
		send: func(items []sdk.Item) ([]sdk.Result, error) {
			results, err := sendWithFallback(items, others, decrypt)
			for n := range results {
				results[n].Err = c.withKeyHint(positions[n], results[n].Err)
			}
			return results, err
		},
		output: plaintextString,
	})
}

// conversion describes a bulk operation. An error from input or output affects only that value.
type conversion struct {
	keep   func(text string) bool // selects the values that need no conversion; may be nil
	input  func(i int, text string) (sdk.Item, error)
	send   func([]sdk.Item) ([]sdk.Result, error)
	output func([]byte) (string, error)
}

// convert applies a conversion to the values that are not NULL.
func (c *Column) convert(values []sql.NullString, how conversion) ([]sql.NullString, error) {
	converted, failures, err := convertEach(values, how)
	if err != nil {
		return nil, c.wrap(err)
	}

	for i, err := range failures {
		if err != nil {
			failures[i] = &Error{Column: c.name, Index: i, Err: err}
		}
	}
	return converted, errors.Join(failures...)
}

// convertEach is like convert, but returns the failure of each value, or nil.
func convertEach(values []sql.NullString, how conversion) (converted []sql.NullString, failures []error, err error) {
	converted = make([]sql.NullString, len(values))
	failures = make([]error, len(values))
	items, positions := make([]sdk.Item, 0, len(values)), make([]int, 0, len(values))
	for i, value := range values {
		if !value.Valid {
			continue
		}
		if how.keep != nil && how.keep(value.String) {
			converted[i] = value
			continue
		}

		var item sdk.Item
		if item, failures[i] = how.input(i, value.String); failures[i] == nil {
			items, positions = append(items, item), append(positions, i)
		}
	}
	results, err := how.send(items)
	if err != nil {
		return nil, nil, err
	}
	for n, i := range positions {
		if failures[i] = results[n].Err; failures[i] == nil {
			converted[i].String, failures[i] = how.output(results[n].Data)
			converted[i].Valid = failures[i] == nil
		}
	}
	return converted, failures, nil
}

// allOrNone discards partial results, so that a caller that misses the error cannot store NULL in place of a value.
func allOrNone(values []sql.NullString, err error) ([]sql.NullString, error) {
	if err != nil {
		return nil, err
	}
	return values, nil
}
