package sqlcolumn

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"unicode/utf8"

	"cryptoserve/api/sdk"
)

// prefix starts every stored value.
const prefix = "ENC:"

// vaultPrefix takes its place in a value that was encrypted through the Vault-compatible API.
var vaultPrefix = regexp.MustCompile(`^vault:v[0-9]+:`)

// The errors of single values, for errors.Is. Errors from the appliance have the kinds of package sdk.
var (
	// ErrNotEncrypted means that a stored value is not a ciphertext.
	ErrNotEncrypted = errors.New("the stored value is not encrypted; check where it came from, then encrypt it")
	// ErrLooksEncrypted means that a text cannot be stored as plaintext, because a read would try to decrypt it.
	ErrLooksEncrypted = errors.New("the value looks like a ciphertext, and the column still stores plaintext; reject this input")
	// ErrNull means that NULL was scanned into a *string.
	ErrNull = errors.New("the stored value is NULL; scan it into a **string or a *sql.NullString")
	// ErrNotText means that a plaintext is not valid UTF-8.
	ErrNotText = errors.New("the plaintext is not valid UTF-8; encode binary data as text first")
	// ErrUnreadable means that Transact did not find a value in a row from which it can be decrypted.
	ErrUnreadable = errors.New("the value cannot be read back, so the transaction was rolled back")
	// ErrLocked means that Rewrap or Backfill skipped a row that another transaction kept locked.
	ErrLocked = errors.New("the row stayed locked; resume after Progress.Last")
)

// Error reports a value that could not be processed.
type Error struct {
	Column string // TABLE.COLUMN
	Index  int    // position among the values of a bulk call, or -1
	Key    any    // the row's key in an error from Rewrap, Backfill or Transact, or nil
	Err    error
}

func (e *Error) Error() string {
	switch {
	case e.Key != nil:
		return fmt.Sprintf("sqlcolumn: %s, row %s: %v", e.Column, keyText(e.Key), e.Err)
	case e.Index >= 0:
		return fmt.Sprintf("sqlcolumn: %s, value %d: %v", e.Column, e.Index, e.Err)
	default:
		return fmt.Sprintf("sqlcolumn: %s: %v", e.Column, e.Err)
	}
}

func (e *Error) Unwrap() error { return e.Err }

// Config describes an encrypted column. Every program that uses the column must describe it in the same way.
type Config struct {
	// Context is the encryption context. It is required.
	Context string
	// Table and Name identify the column. Both are required. Table does not include a schema.
	Table, Name string
	// FormerName is the original "TABLE.COLUMN" of a column that has been renamed, or whose table has. The binding and
	// the blind index keep using it. It corresponds to column_name in Python.
	FormerName string
	// Bind makes "TABLE.COLUMN" the associated data, so that a value that is moved to another column cannot be
	// decrypted. Values that were written without it cannot be read with it.
	Bind bool
	// AssociatedData is an alternative to Bind, for a column whose values are bound to other data.
	AssociatedData []byte
	// Migrating makes reads accept both bound and unbound values while existing rows are being bound. Until it is
	// turned off, an unbound value from another column is accepted too. It has no effect on writes and on Rewrap.
	Migrating bool
	// BindRow appends a zero byte and the row's key to the associated data, as encrypted_attribute does in Python, so
	// that a value that is moved to another row cannot be decrypted. Pass the key to ForRows.
	BindRow bool
	// Key names the indexed column that holds the row key. With BindRow, a write requires it and must run inside
	// Transact, which checks the row. A program that only reads can leave it empty.
	Key string
	// Schema qualifies the table name in the statements of Transact, Rewrap and Backfill, if it is set.
	Schema string
	// Dialect selects the syntax of those statements. The default suits PostgreSQL and SQLite.
	Dialect Dialect
	// ExactKeys makes BindRow compare UUIDs byte for byte, like other keys. Set it before the first write, for a text
	// column in which two spellings of a UUID are different rows.
	ExactKeys bool
	// NormalizedKeys declares that the row key is in a numeric, date or padded CHAR column. Reads then also accept a
	// value that was written for a number with a plus sign, leading zeros or fewer trailing zeros, a date without
	// hyphens, or text without its padding. Do not set it for other text: row "7" would accept the value of row "007".
	NormalizedKeys bool
	// IndexKey names the HMAC key of the blind index. It is required for Index and IndexAll.
	IndexKey string
	// IndexVersion is the version of IndexKey that computes the blind index, even after that key has been rotated. The
	// default is 1.
	IndexVersion uint32
	// IndexColumn names the column that holds the blind index. Search requires it, and so does Backfill if IndexKey is
	// set.
	IndexColumn string
	// Phase is the step that the conversion of a plaintext column has reached. It cannot be combined with BindRow.
	Phase Phase
}

// Column encrypts and decrypts the values of one column. It is safe for concurrent use.
type Column struct {
	app     *sdk.App
	cfg     Config
	name    string   // TABLE.COLUMN, for errors
	label   string   // the original TABLE.COLUMN, for the binding and the blind index
	binding []byte   // associated data, without the row key
	rowKeys []string // set by ForRows
}

// New validates the configuration and returns a Column. It makes no request.
func New(app *sdk.App, cfg Config) (*Column, error) {
	switch {
	case app == nil || cfg.Context == "" || cfg.Table == "" || cfg.Name == "":
		return nil, errors.New("sqlcolumn: an application, Config.Context, Config.Table and Config.Name are required")
	case cfg.Bind && len(cfg.AssociatedData) > 0:
		return nil, errors.New("sqlcolumn: set Config.Bind or Config.AssociatedData, not both")
	case cfg.ExactKeys && !cfg.BindRow:
		return nil, errors.New("sqlcolumn: Config.ExactKeys requires Config.BindRow")
	case cfg.NormalizedKeys && (!cfg.BindRow || cfg.ExactKeys):
		return nil, errors.New("sqlcolumn: Config.NormalizedKeys requires Config.BindRow without ExactKeys")
	case cfg.Migrating && (cfg.BindRow || len(cfg.AssociatedData) > 0):
		return nil, errors.New("sqlcolumn: Config.Migrating cannot be combined with BindRow or AssociatedData")
	case cfg.Phase < Strict || cfg.Phase > AcceptPlaintext:
		return nil, errors.New("sqlcolumn: Config.Phase must be Strict, SearchPlaintext, SearchIndex or AcceptPlaintext")
	case cfg.Phase != Strict && cfg.BindRow:
		return nil, errors.New("sqlcolumn: Config.Phase cannot be combined with BindRow; a row-bound column is always strict")
	case cfg.IndexColumn != "" && (cfg.IndexKey == "" || cfg.IndexColumn == cfg.Name):
		return nil, errors.New("sqlcolumn: Config.IndexColumn requires Config.IndexKey, and must differ from Config.Name")
	}
	cfg.IndexVersion = cmp.Or(cfg.IndexVersion, 1)
	c := &Column{app: app, cfg: cfg, name: cfg.Table + "." + cfg.Name, binding: slices.Clone(cfg.AssociatedData)}
	c.label = cmp.Or(cfg.FormerName, c.name)
	if cfg.Bind {
		c.binding = []byte(c.label)
	}
	return c, nil
}

// ForRows returns a Column for the values of specific rows, which Config.BindRow requires. Pass one key for Value and
// Into, and one key per value for EncryptAll and DecryptAll. Pass each key as Scan returns it in a string.
//
// A read does not see the key's column, so it compares keys as text, except that a UUID in lowercase with hyphens
// also matches its other spellings. For numbers, dates and padding, see Config.NormalizedKeys. To change a row's key,
// read the value with the old key and write it with the new one.
func (c *Column) ForRows(keys ...string) *Column {
	rows := *c
	rows.rowKeys = keys
	return &rows
}

// checkRows checks that ForRows has provided the keys for n values if, and only if, the column needs them.
func (c *Column) checkRows(n int) error {
	switch {
	case c.cfg.BindRow && len(c.rowKeys) != n:
		return c.wrap(fmt.Errorf("got %d row keys for %d values; pass one key per value to ForRows", len(c.rowKeys), n))
	case !c.cfg.BindRow && len(c.rowKeys) > 0:
		return c.wrap(errors.New("ForRows requires Config.BindRow"))
	default:
		return nil
	}
}

// wrap names the column in an error that concerns no particular value of a bulk call.
func (c *Column) wrap(err error) error {
	if err == nil {
		return nil
	}
	return &Error{Column: c.name, Index: -1, Err: err}
}

func checkText(text string) error {
	if !utf8.ValidString(text) {
		return ErrNotText
	}
	return nil
}

func plaintextString(plaintext []byte) (string, error) {
	if !utf8.Valid(plaintext) {
		return "", ErrNotText
	}
	return string(plaintext), nil
}

func encode(ciphertext []byte) string { return prefix + base64.StdEncoding.EncodeToString(ciphertext) }

// decode returns the ciphertext in a stored value.
func decode(stored string) ([]byte, error) {
	if !isSealed(stored) {
		return nil, ErrNotEncrypted
	}

	ciphertext, err := base64.StdEncoding.DecodeString(encodedPart(stored))
	if err != nil {
		return nil, ErrNotEncrypted
	}
	return ciphertext, nil
}

// header returns the JSON header of a ciphertext, which follows its two-byte length. It returns nil if the ciphertext
// is truncated.
func header(ciphertext []byte) []byte {
	if len(ciphertext) < 2 {
		return nil
	}
	end := 2 + int(binary.BigEndian.Uint16(ciphertext))
	if end > len(ciphertext) {
		return nil
	}
	return ciphertext[2:end]
}
