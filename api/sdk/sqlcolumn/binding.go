package sqlcolumn

import (
	"database/sql"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"cryptoserve/api/sdk"
)

// associatedData returns the associated data of value i.
func (c *Column) associatedData(i int) []byte {
	switch {
	case !c.cfg.BindRow:
		return c.binding
	case c.cfg.ExactKeys:
		return c.rowBinding(c.rowKeys[i])
	default:
		return c.rowBinding(boundKey(c.rowKeys[i]))
	}
}

func (c *Column) rowBinding(key string) []byte {
	return slices.Concat(c.binding, []byte{0}, []byte(key))
}

// otherBindings returns the associated data that a read of value i tries after its own.
func (c *Column) otherBindings(i int) [][]byte {
	switch {
	case !c.cfg.Migrating:
		return c.respelledBindings(i)
	case len(c.binding) > 0:
		return [][]byte{nil}
	default:
		return [][]byte{[]byte(c.label)}
	}
}

// respelledBindings returns the associated data for other spellings of the key of value i.
func (c *Column) respelledBindings(i int) [][]byte {
	if !c.cfg.BindRow || c.cfg.ExactKeys {
		return nil
	}
	var bindings [][]byte
	for _, spelling := range respellings(c.rowKeys[i], c.cfg.NormalizedKeys) {
		bindings = append(bindings, c.rowBinding(spelling))
	}
	return bindings
}

// forScannedKey is like ForRows for a key that a driver has returned, whose type can show that the column is not text.
func (c *Column) forScannedKey(key any) *Column {
	row := c.ForRows(keyText(key))
	switch key.(type) {
	case int64, uint64, time.Time:
		row.cfg.NormalizedKeys = true
	}
	return row
}

// scannedKeyBindings returns the associated data that Rewrap tries after that of forScannedKey. Scanning a time into
// a string, as a reader does, gives a different text than printing it.
func (c *Column) scannedKeyBindings(key any) [][]byte {
	bindings := c.forScannedKey(key).respelledBindings(0)
	var text sql.NullString
	if !c.cfg.BindRow || text.Scan(key) != nil || text.String == keyText(key) {
		return bindings
	}
	return append([][]byte{c.rowBinding(text.String)}, bindings...)
}

// withKeyHint names Config.NormalizedKeys in the error for value i, if that option could make the value readable.
func (c *Column) withKeyHint(i int, err error) error {
	if !errors.Is(err, sdk.ErrDecryptFailed) || !c.cfg.BindRow || c.cfg.ExactKeys || c.cfg.NormalizedKeys ||
		len(typedSpellings(c.rowKeys[i])) == 0 {
		return err
	}
	return fmt.Errorf("%w; the value may belong to another row, but if a numeric, date or CHAR column "+
		"respelled the row's key, set Config.NormalizedKeys", err)
}

// Each attempt counts toward decryption budgets, so sendWithFallback tries several bindings of an item in one request
// only where that saves many requests per item.
const (
	likelyBindings = 3  // tried together, before all the rest
	manyFailures   = 20 // items that share each request, and so try one binding at a time
)

// sendWithFallback sends items, then retries each one that fails to decrypt with its other bindings.
func sendWithFallback(
	items []sdk.Item, others func(n int) [][]byte, send func([]sdk.Item) ([]sdk.Result, error),
) ([]sdk.Result, error) {
	results, err := send(items)
	for tried := 0; err == nil; {
		var failed []int
		for n, r := range results {
			if errors.Is(r.Err, sdk.ErrDecryptFailed) {
				failed = append(failed, n)
			}
		}
		end := math.MaxInt
		if len(failed) >= manyFailures {
			end = tried + 1
		} else if tried < likelyBindings {
			end = likelyBindings
		}
		var again []sdk.Item
		var positions []int
		for _, n := range failed {
			bindings := others(n)
			for i := tried; i < min(end, len(bindings)); i++ {
				again = append(again, sdk.Item{Data: items[n].Data, AssociatedData: bindings[i]})
				positions = append(positions, n)
			}
		}
		if len(again) == 0 {
			break
		}
		var retried []sdk.Result
		retried, err = send(again)
		for i, r := range retried {
			if n := positions[i]; errors.Is(results[n].Err, sdk.ErrDecryptFailed) {
				results[n] = r
			}
		}
		tried = end
	}
	return results, err
}
