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
	"io"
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
		"users.email\x007": {Bind: true, BindRow: true},
	} {
		column, bind := f.column(app, cfg), sdk.Bind([]byte(associated))
		forRows := func(n int) *sqlcolumn.Column {
			if !cfg.BindRow {
				return column
			}
			return column.ForRows(slices.Repeat([]string{"7"}, n)...)
		}
		bulk, err := forRows(2).EncryptAll(ctx, []sql.NullString{{}, notNull(columnSecret)})
		f.Check(err)
		for _, stored := range []string{bulk[1].String, f.valueOf(forRows(1).Value(ctx, columnSecret)).(string)} {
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
	rows := f.column(app, sqlcolumn.Config{BindRow: true})
	scan := func(c *sqlcolumn.Column, src any) error { return c.Into(ctx, new(string)).Scan(src) }
	write := func(v driver.Valuer) error { _, err := v.Value(); return err }
	for name, c := range map[string]struct{ err, kind error }{
		"moved to another column": {scan(phone, []byte(stored)), sdk.ErrDecryptFailed},
		"moved to another row": {
			scan(rows.ForRows("2"), f.valueOf(rows.ForRows("1").Value(ctx, columnSecret))), sdk.ErrDecryptFailed,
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

// memoryTable is a database/sql driver that understands only the statements of sqlcolumn.Column.Rewrap. A row's key is
// its position. The tests of the Python SDK run the same code against PostgreSQL.
type memoryTable struct {
	values       []driver.Value
	beforeUpdate func(key int64) error
}

func (m *memoryTable) Connect(context.Context) (driver.Conn, error) { return m, nil }
func (m *memoryTable) Driver() driver.Driver                        { return nil }
func (m *memoryTable) Close() error                                 { return nil }
func (m *memoryTable) Begin() (driver.Tx, error)                    { return m, nil }
func (m *memoryTable) Commit() error                                { return nil }
func (m *memoryTable) Rollback() error                              { return nil } // undoes nothing

func (m *memoryTable) Prepare(query string) (driver.Stmt, error) {
	const read = `SELECT "users"."id", "users"."email" FROM "users" WHERE "users"."email" IS NOT NULL`
	switch query {
	case read + ` ORDER BY "users"."id" LIMIT 2`, read + ` AND "users"."id" > $1 ORDER BY "users"."id" LIMIT 2`,
		`UPDATE "users" SET "email" = $1 WHERE "users"."id" = $2 AND "users"."email" = $3`:
		return memoryStatement{m}, nil
	case `SELECT "users"."email" FROM "users" WHERE "users"."id" = $1`:
		return valueStatement{memoryStatement{m}}, nil
	}
	return nil, fmt.Errorf("unexpected statement %s", query)
}

type memoryStatement struct{ *memoryTable }

func (memoryStatement) NumInput() int { return -1 }

func (s memoryStatement) Exec(args []driver.Value) (driver.Result, error) {
	key := args[1].(int64)
	if err := s.beforeUpdate(key); err != nil || s.values[key] != args[2] {
		return driver.RowsAffected(0), err
	}
	s.values[key] = args[0]
	return driver.RowsAffected(1), nil
}

func (s memoryStatement) Query(args []driver.Value) (driver.Rows, error) {
	var rows memoryRows
	for i, value := range s.values {
		if key := int64(i); value != nil && len(rows) < 2 && (len(args) == 0 || key > args[0].(int64)) {
			rows = append(rows, []driver.Value{key, value})
		}
	}
	return &rows, nil
}

type valueStatement struct{ memoryStatement }

func (s valueStatement) Query(args []driver.Value) (driver.Rows, error) {
	return oneColumn{&memoryRows{{s.values[args[0].(int64)]}}}, nil
}

type oneColumn struct{ *memoryRows }

func (oneColumn) Columns() []string { return []string{"email"} }

type memoryRows [][]driver.Value

func (*memoryRows) Columns() []string { return []string{"id", "email"} }
func (*memoryRows) Close() error      { return nil }

func (r *memoryRows) Next(dest []driver.Value) error {
	if len(*r) == 0 {
		return io.EOF
	}
	copy(dest, (*r)[0])
	*r = (*r)[1:]
	return nil
}

func TestColumnRespelledKeys(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app, ctx := f.openSDK(), t.Context()
	const id, mixed = "a1b2c3d4-0000-4000-8000-00000000000a", "A1b2-c3d40000-4000-8000-00000000000a"
	column := f.column(app, sqlcolumn.Config{BindRow: true})
	exact := f.column(app, sqlcolumn.Config{BindRow: true, ExactKeys: true}) // behaves like release 1.2.0
	normalized := f.column(app, sqlcolumn.Config{BindRow: true, NormalizedKeys: true})
	check := func(writer *sqlcolumn.Column, written string, reader *sqlcolumn.Column, read string, want bool) {
		t.Helper()
		stored := f.valueOf(writer.ForRows(written).Value(ctx, "a")).(string)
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

func TestColumnRewrapRespelledInteger(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	column := f.column(f.openSDK(), sqlcolumn.Config{BindRow: true})
	db := sql.OpenDB(&memoryTable{values: []driver.Value{nil, f.valueOf(column.ForRows("01").Value(t.Context(), "a"))}})
	defer func() { f.Check(db.Close()) }()
	if got, err := column.Rewrap(t.Context(), db, sqlcolumn.RewrapOptions{PageRows: 2}); err != nil || got.Current != 1 {
		t.Errorf("Rewrap returned %+v, %v", got, err)
	}
}

func TestColumnRewrap(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app, ctx := f.openSDK(), t.Context()
	column := f.column(app, sqlcolumn.Config{Bind: true, BindRow: true})
	encrypt := func(row int, text string) driver.Value {
		return f.valueOf(column.ForRows(fmt.Sprint(row)).Value(ctx, text))
	}
	table := &memoryTable{values: []driver.Value{
		encrypt(0, "a"), nil, encrypt(2, "b"), columnSecret, encrypt(4, "c"), encrypt(0, "moved"), encrypt(6, "d"),
	}}
	db := sql.OpenDB(table)
	defer func() { f.Check(db.Close()) }()
	f.mustRun(rotatePII)

	// The application updates row 2 after Rewrap has read it, and the database fails at row 4.
	updated, errDown := encrypt(2, "updated"), errors.New("the database is down")
	table.beforeUpdate = func(key int64) error {
		if key == 2 {
			table.values[2] = updated
		}
		return map[int64]error{4: errDown}[key]
	}
	var reported []sqlcolumn.Progress
	opts := sqlcolumn.RewrapOptions{PageRows: 2}
	opts.Progress = func(p sqlcolumn.Progress) { reported = append(reported, p) }
	got, err := column.Rewrap(ctx, db, opts)
	if got != (sqlcolumn.Progress{Rewrapped: 1, Changed: 1, Failed: 1, Last: int64(3)}) || !errors.Is(err, errDown) ||
		!errors.Is(err, sqlcolumn.ErrNotEncrypted) || strings.Contains(err.Error(), "example.com") ||
		!slices.Equal(reported, []sqlcolumn.Progress{{Rewrapped: 1, Changed: 1, Last: int64(2)}}) {
		t.Fatalf("interrupted run: %+v, reported %+v, %v", got, reported, err)
	}

	table.beforeUpdate, opts.After = func(int64) error { return nil }, got.Last
	got, err = column.Rewrap(ctx, db, opts)
	failure, _ := errors.AsType[*sqlcolumn.Error](err)
	if got != (sqlcolumn.Progress{Rewrapped: 2, Failed: 1, Last: int64(6)}) || !errors.Is(err, sdk.ErrDecryptFailed) ||
		failure.Key != int64(5) {
		t.Fatalf("resumed run: %+v, %v", got, err)
	}

	table.values[3], table.values[5], opts.After = nil, nil, nil
	if got, err = column.Rewrap(ctx, db, opts); got != (sqlcolumn.Progress{Current: 4, Last: int64(6)}) || err != nil {
		t.Fatalf("repeated run: %+v, %v", got, err)
	}
	for row, want := range map[int]string{0: "a", 2: "updated", 4: "c", 6: "d"} {
		encoded := strings.TrimPrefix(table.values[row].(string), "ENC:")
		ciphertext, err := base64.StdEncoding.DecodeString(encoded)
		f.Check(err)
		r, err := app.DecryptResult(ctx, "user-pii", ciphertext, sdk.Bind(fmt.Appendf(nil, "users.email\x00%d", row)))
		if string(r.Data) != want || r.ShouldRewrap {
			t.Errorf("row %d: %q, ShouldRewrap %v, %v", row, r.Data, r.ShouldRewrap, err)
		}
	}
}
