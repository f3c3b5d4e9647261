package sqlcolumn

import (
	"bytes"
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/base64"
	"errors"
	"regexp"
	"strings"
)

// Phase is a step in the conversion of a plaintext column. Deploy SearchPlaintext, SearchIndex, AcceptPlaintext and
// Strict in that order, or in the reverse order to go back. Programs that share a column can be one phase apart.
type Phase int

const (
	// Strict writes ciphertext, and rejects stored plaintext. It is the default.
	Strict Phase = iota
	// SearchPlaintext writes plaintext, reads both forms, and searches the plaintext.
	// It corresponds to converting="search-plaintext" in Python.
	SearchPlaintext
	// SearchIndex writes plaintext, reads both forms, and searches the blind index.
	// It corresponds to converting="search-index" in Python.
	SearchIndex
	// AcceptPlaintext writes ciphertext, reads both forms, and searches the blind index.
	// It corresponds to strict=False in Python.
	AcceptPlaintext
)

func (p Phase) writesPlaintext() bool { return p == SearchPlaintext || p == SearchIndex }

// Search returns the two sides of the comparison that finds plaintext in the column's current phase: a quoted column
// name, which is qualified with Config.Table, and a query argument. It requires Config.IndexKey and IndexColumn.
//
//	column, wanted := email.Search(ctx, address)
//	row := db.QueryRowContext(ctx, "SELECT id FROM users WHERE "+column+" = $1", wanted)
//
// It accepts the same types as Value. As usual in SQL, NULL matches no row.
func (c *Column) Search(ctx context.Context, plaintext any) (column string, argument driver.Valuer) {
	_, index, value := c.identifiers(c.cfg.Dialect, "", c.cfg.IndexColumn)

	switch {
	case c.cfg.IndexColumn == "":
		err := c.wrap(errors.New("a search needs a blind index; set Config.IndexKey and Config.IndexColumn"))
		return value, valuer(func() (driver.Value, error) { return nil, err })
	case c.cfg.Phase == SearchPlaintext:
		return value, c.argument(plaintext, func(text string) (string, error) { return text, nil })
	default:
		return index, c.Index(ctx, plaintext)
	}
}

// keepAll is EncryptAll for the phases that write plaintext.
func (c *Column) keepAll(plaintexts []sql.NullString) ([]sql.NullString, error) {
	var failures []error
	for i, plaintext := range plaintexts {
		if err := checkStorable(plaintext.String); plaintext.Valid && err != nil {
			failures = append(failures, &Error{Column: c.name, Index: i, Err: err})
		}
	}
	return allOrNone(append([]sql.NullString{}, plaintexts...), errors.Join(failures...))
}

// checkStorable fails unless a text can be stored unencrypted.
func checkStorable(text string) error {
	if looksEncrypted(text) {
		return ErrLooksEncrypted
	}
	return checkText(text)
}

// readsAsPlaintext reports whether a read returns a stored value as it is.
func (c *Column) readsAsPlaintext(stored string) bool {
	return c.cfg.Phase != Strict && !isSealed(stored)
}

// The following rules must match fields.py in the Python SDK; see api/testdata/column_texts.json. If one SDK stored a text
// that the other decrypts, a user could submit a stolen ciphertext and be shown its plaintext.
var (
	// vaultCiphertext matches a ciphertext of Vault, which has at least 28 bytes.
	vaultCiphertext = regexp.MustCompile(`^vault:v[0-9]+:(?:[A-Za-z0-9+/]{4}){9,}[A-Za-z0-9+/]{2}[A-Za-z0-9+/=]{2}$`)
	// usualHeader matches the base64 of {"v": after a length of two bytes. The first letter is the length's high bits.
	usualHeader = regexp.MustCompile(`(?s)^A..7InYiO`)
	// encodedStart matches the base64 of nine bytes, which hold the start of a header at any other offset.
	encodedStart = regexp.MustCompile(`^A[A-Za-z0-9+/]{11}`)
)

// looksEncrypted reports whether a value is sealed, or is a ciphertext of Vault.
func looksEncrypted(value string) bool { return isSealed(value) || vaultCiphertext.MatchString(value) }

// isSealed reports whether a value starts like a ciphertext, even a damaged one. It checks the start of the header, so
// that it is false for a plaintext that merely begins with the prefix.
func isSealed(value string) bool {
	text := encodedPart(value)
	if usualHeader.MatchString(text) {
		return true
	}

	start, err := base64.StdEncoding.DecodeString(encodedStart.FindString(text))
	return err == nil && bytes.Contains(start, []byte(`{"v":`))
}

// encodedPart returns the text after a value's prefix, or "" if it has none.
func encodedPart(value string) string {
	if text, found := strings.CutPrefix(value, prefix); found {
		return text
	}
	if found := vaultPrefix.FindString(value); found != "" {
		return value[len(found):]
	}
	return ""
}
