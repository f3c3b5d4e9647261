package server_test

import (
	"bytes"
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/sdk"
	"cryptoserve/api/sdk/sqlcolumn"
	"cryptoserve/api/wire"
)

const columnSecret = "zoë@example.com"

func (f *fixture) column(app *sdk.App, cfg sqlcolumn.Config) *sqlcolumn.Column {
	f.tb.Helper()
	cfg.Context, cfg.Table = "user-pii", "users"
	if cfg.Name == "" {
		cfg.Name = "email"
	}
	column, err := sqlcolumn.New(app, cfg)
	f.Check(err)
	return column
}

func (f *fixture) valueOf(v driver.Valuer) driver.Value {
	f.tb.Helper()
	value, err := v.Value()
	f.Check(err)
	return value
}

// transact runs write in a Transact that stores nothing, and discards the values of the column's rows.
func (f *fixture) transact(rows *sqlcolumn.Column, write func(context.Context)) {
	f.tb.Helper()
	db := sql.OpenDB(&transactionalTable{})
	defer func() { f.Check(db.Close()) }()

	f.Check(sqlcolumn.Transact(f.tb.Context(), db, nil, func(ctx context.Context, _ *sql.Tx) error {
		write(ctx)
		_ = rows.Discard(ctx) // fails if the column is not bound to rows
		return nil
	}))
}

// rowValue encrypts text for the row that was passed to ForRows, if any.
func (f *fixture) rowValue(row *sqlcolumn.Column, text string) (stored string) {
	f.tb.Helper()
	f.transact(row, func(ctx context.Context) { stored = f.valueOf(row.Value(ctx, text)).(string) })
	return stored
}

func notNull(s string) sql.NullString { return sql.NullString{String: s, Valid: true} }

func storedForm(ciphertext []byte) string {
	return "ENC:" + base64.StdEncoding.EncodeToString(ciphertext)
}

// TestColumnFormat pins the stored text and the associated data of each mode, which the Python SDK shares.
func TestColumnFormat(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app, ctx := f.openSDK(), t.Context()
	for associated, cfg := range map[string]sqlcolumn.Config{
		"":                 {},
		"users.email":      {Bind: true},
		"people.mail":      {Bind: true, FormerName: "people.mail"},
		"custom":           {AssociatedData: []byte("custom")},
		"users.email\x007": {Bind: true, BindRow: true, Key: "id"},
	} {
		column, bind := f.column(app, cfg), sdk.Bind([]byte(associated))
		forRows := func(n int) *sqlcolumn.Column {
			if !cfg.BindRow {
				return column
			}
			return column.ForRows(slices.Repeat([]string{"7"}, n)...)
		}
		var bulk []sql.NullString
		f.transact(forRows(2), func(ctx context.Context) {
			var err error
			bulk, err = forRows(2).EncryptAll(ctx, []sql.NullString{{}, notNull(columnSecret)})
			f.Check(err)
		})
		for _, stored := range []string{bulk[1].String, f.rowValue(forRows(1), columnSecret)} {
			encoded, found := strings.CutPrefix(stored, "ENC:")
			text, err := app.DecryptText(ctx, "user-pii", encoded, bind)
			if !found || text != columnSecret || bulk[0].Valid {
				t.Errorf("associated data %q: %v", associated, err)
			}
		}

		local, err := app.Seal(ctx, "user-pii", []byte(columnSecret), bind)
		f.Check(err)
		var stream bytes.Buffer
		f.Check(app.EncryptStream(ctx, "user-pii", &stream, strings.NewReader(columnSecret), bind))
		stored := []sql.NullString{notNull(storedForm(stream.Bytes())), {}, notNull(storedForm(local)), bulk[1]}
		want := []sql.NullString{notNull(columnSecret), {}, notNull(columnSecret), notNull(columnSecret)}
		if got, err := forRows(4).DecryptAll(ctx, stored); err != nil || !slices.Equal(got, want) {
			t.Errorf("associated data %q: DecryptAll: %v", associated, err)
		}
		for i, value := range stored {
			var got sql.NullString
			if err := forRows(1).Into(ctx, &got).Scan(f.valueOf(value)); err != nil || got != want[i] {
				t.Errorf("associated data %q: scan value %d: %v", associated, i, err)
			}
		}
	}
}

func TestColumnMigrating(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app, ctx := f.openSDK(), t.Context()
	var stored []sql.NullString
	for _, cfg := range []sqlcolumn.Config{{}, {Bind: true}, {Bind: true, Name: "phone"}} {
		stored = append(stored, notNull(f.valueOf(f.column(app, cfg).Value(ctx, "a")).(string)))
	}
	want := []sql.NullString{notNull("a"), notNull("a"), {}}
	for _, bind := range []bool{false, true} {
		column := f.column(app, sqlcolumn.Config{Bind: bind, Migrating: true})
		got, err := column.DecryptAll(ctx, stored)
		if !slices.Equal(got, want) || !errors.Is(err, sdk.ErrDecryptFailed) {
			t.Errorf("Bind %v: got %v, %v", bind, got, err)
		}
		for i, value := range stored {
			var got sql.NullString
			if err := column.Into(ctx, &got).Scan(value.String); got != want[i] || (err == nil) != got.Valid {
				t.Errorf("Bind %v, value %d: got %v, %v", bind, i, got, err)
			}
		}
	}
}

func TestColumnBlindIndex(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app, ctx := f.openSDK(), t.Context()
	f.mustRun(`POST /api/v1/keys {"name":"index","context":"user-pii","algorithm":"HMAC-SHA256"}`)
	mac, err := app.Client().MAC(ctx, wire.MACRequest{Key: "index", Version: 1, Message: []byte("users.email\x00" + columnSecret)})
	f.Check(err)
	want := hex.EncodeToString(mac.MAC)
	f.mustRun("POST /api/v1/keys/index/rotate", rotatePII)

	column := f.column(app, sqlcolumn.Config{IndexKey: "index"})
	all, err := column.IndexAll(ctx, []sql.NullString{{}, notNull(columnSecret)})
	if err != nil || all[0].Valid || all[1].String != want || f.valueOf(column.Index(ctx, columnSecret)) != want {
		t.Errorf("got %v, %v; want %s", all, err, want)
	}
	renamed := f.column(app, sqlcolumn.Config{Name: "mail", FormerName: "users.email", IndexKey: "index"})
	if f.valueOf(renamed.Index(ctx, columnSecret)) != want {
		t.Error("renaming the column changed its index")
	}
	if f.valueOf(f.column(app, sqlcolumn.Config{IndexKey: "index", IndexVersion: 2}).Index(ctx, columnSecret)) == want {
		t.Error("IndexVersion has no effect")
	}
}

func TestColumnNullsAndErrors(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app, ctx := f.openSDK(), t.Context()
	email := f.column(app, sqlcolumn.Config{Bind: true})
	for _, null := range []any{nil, (*string)(nil), sql.NullString{}, sql.Null[string]{}} {
		if f.valueOf(email.Value(ctx, null)) != nil || f.valueOf(email.Index(ctx, null)) != nil {
			t.Errorf("%T is not stored as NULL", null)
		}
	}
	var pointer *string
	if err := email.Into(ctx, &pointer).Scan(f.valueOf(email.Value(ctx, ""))); err != nil || pointer == nil {
		t.Errorf("the empty string: %v", err)
	}
	if err := email.Into(ctx, &pointer).Scan(nil); err != nil || pointer != nil {
		t.Errorf("NULL: %v", err)
	}

	argument := email.Value(ctx, columnSecret)
	stored := f.valueOf(argument).(string)
	if strings.Contains(fmt.Sprintf("%v %#v", argument, argument), "example.com") {
		t.Error("formatting an argument shows its plaintext")
	}
	phone := f.column(app, sqlcolumn.Config{Name: "phone", Bind: true})
	rows := f.column(app, sqlcolumn.Config{BindRow: true, Key: "id"})
	scan := func(c *sqlcolumn.Column, src any) error { return c.Into(ctx, new(string)).Scan(src) }
	write := func(v driver.Valuer) error { _, err := v.Value(); return err }
	for name, c := range map[string]struct{ err, kind error }{
		"moved to another column": {scan(phone, []byte(stored)), sdk.ErrDecryptFailed},
		"moved to another row": {
			scan(rows.ForRows("2"), f.rowValue(rows.ForRows("1"), columnSecret)), sdk.ErrDecryptFailed,
		},
		"plaintext":            {scan(email, columnSecret), sqlcolumn.ErrNotEncrypted},
		"plaintext and prefix": {scan(email, storedForm([]byte(columnSecret))), sqlcolumn.ErrNotEncrypted},
		"no prefix":            {scan(email, stored[len("ENC:"):]), sqlcolumn.ErrNotEncrypted},
		"number":               {scan(email, int64(1)), sqlcolumn.ErrNotEncrypted},
		"NULL":                 {scan(email, nil), sqlcolumn.ErrNull},
		"invalid UTF-8":        {write(email.Value(ctx, columnSecret+"\xff")), sqlcolumn.ErrNotText},
		"wrong source type":    {err: write(email.Value(ctx, []byte(columnSecret)))},
		"wrong target type":    {err: email.Into(ctx, new(int)).Scan(stored)},
		"no row key":           {err: write(rows.Value(ctx, columnSecret))},
		"unexpected row key":   {err: write(email.ForRows("1").Value(ctx, columnSecret))},
		"no index key":         {err: write(email.Index(ctx, columnSecret))},
	} {
		_, typed := errors.AsType[*sqlcolumn.Error](c.err)
		if !typed || c.kind != nil && !errors.Is(c.err, c.kind) || strings.Contains(c.err.Error(), "example.com") {
			t.Errorf("%s: got %v, want a sqlcolumn.Error of kind %v (nil: any) without plaintext", name, c.err, c.kind)
		}
	}

	moved := f.valueOf(phone.Value(ctx, columnSecret)).(string)
	got, err := email.DecryptAll(ctx, []sql.NullString{{}, notNull(columnSecret), notNull(moved), notNull(stored)})
	first, _ := errors.AsType[*sqlcolumn.Error](err)
	if !errors.Is(err, sqlcolumn.ErrNotEncrypted) || !errors.Is(err, sdk.ErrDecryptFailed) || first.Index != 1 ||
		!slices.Equal(got, []sql.NullString{{}, {}, {}, notNull(columnSecret)}) {
		t.Errorf("DecryptAll: %v", err)
	}
	if got, err := email.EncryptAll(ctx, []sql.NullString{notNull("a"), notNull("\xff")}); got != nil || err == nil {
		t.Errorf("EncryptAll returned %d values, %v", len(got), err)
	}
}

func TestColumnReadsAskANode(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app, ctx := f.openSDK(), t.Context()
	column := f.column(app, sqlcolumn.Config{})

	sealed, err := app.Seal(ctx, "user-pii", []byte(columnSecret))
	f.Check(err)
	one := []sql.NullString{notNull(storedForm(sealed))}

	for _, c := range []struct {
		name     string
		read     func() error
		asksNode bool
	}{
		{"Open", func() error { _, err := app.Open(ctx, "user-pii", sealed); return err }, false},
		{"Into", func() error { return column.Into(ctx, new(string)).Scan(one[0].String) }, true},
		{"DecryptAll", func() error { _, err := column.DecryptAll(ctx, one); return err }, true},
	} {
		f.Check(c.read())
		f.Check(c.read()) // the second Open caches the message key

		before := f.performed()
		f.Check(c.read())

		if asked := f.performed() > before; asked != c.asksNode {
			t.Errorf("%s: asked a node: %v, want %v", c.name, asked, c.asksNode)
		}
	}
}

func TestColumnRespelledKeys(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app, ctx := f.openSDK(), t.Context()
	const id, mixed = "a1b2c3d4-0000-4000-8000-00000000000a", "A1b2-c3d40000-4000-8000-00000000000a"
	column := f.column(app, sqlcolumn.Config{BindRow: true, Key: "id"})
	exact := f.column(app, sqlcolumn.Config{BindRow: true, Key: "id", ExactKeys: true}) // behaves like release 1.2.0
	normalized := f.column(app, sqlcolumn.Config{BindRow: true, Key: "id", NormalizedKeys: true})
	check := func(writer *sqlcolumn.Column, written string, reader *sqlcolumn.Column, read string, want bool) {
		t.Helper()
		stored := f.rowValue(writer.ForRows(written), "a")
		_, bulk := reader.ForRows("", read).DecryptAll(ctx, []sql.NullString{{}, notNull(stored)})
		for _, err := range []error{bulk, reader.ForRows(read).Into(ctx, new(string)).Scan(stored)} {
			if want && err != nil || !want && !errors.Is(err, sdk.ErrDecryptFailed) {
				t.Errorf("written for %q, read for %q: %v", written, read, err)
			}
			if read == "7" && strings.Contains(fmt.Sprint(err), "Config.NormalizedKeys") != (reader == column) {
				t.Errorf("wrong hint for a value written for %q: %v", written, err)
			}
		}
	}
	for typed, returned := range map[string]string{
		strings.ToUpper(id): id, strings.ReplaceAll(id, "-", ""): id, "{" + id + "}": id, "urn:uuid:" + id: id,
		"007": "7", "+7": "7", "-07": "-7", "70": "70.00", "a": "a   ", "2024-02-03": "2024-02-03 00:00:00 +0000 UTC",
	} {
		check(column, typed, column, returned, returned == id)
		check(column, typed, normalized, returned, true)
		check(column, typed, exact, typed, true)
		check(column, typed, exact, returned, false)
		check(column, returned, normalized, typed, false)
	}
	check(column, mixed, column, id, true)
	check(column, mixed, column, mixed, true)
	check(exact, mixed, column, mixed, true)
	check(column, id[:35]+"b", column, id, false)
	check(column, "7", normalized, "70.00", false)
	check(column, "A", column, "a", false)
}
