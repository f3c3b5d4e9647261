package server_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"maps"
	"strconv"
	"strings"
	"testing"

	"cryptoserve/api/sdk/sqlcolumn"
)

// transactionalTable is a database/sql driver in which every Exec stores a key and a value, and every Query selects by
// key. The tests of the Python SDK run Transact against PostgreSQL.
type transactionalTable struct {
	committed, pending map[driver.Value]driver.Value
	aborted            bool // a query failed, and no savepoint has been restored
}

type sqlState string

func (s sqlState) Error() string    { return string(s) }
func (s sqlState) SQLState() string { return string(s) }

func (m *transactionalTable) Connect(context.Context) (driver.Conn, error) { return m, nil }
func (m *transactionalTable) Driver() driver.Driver                        { return nil }
func (m *transactionalTable) Close() error                                 { return nil }
func (m *transactionalTable) NumInput() int                                { return -1 }
func (m *transactionalTable) Begin() (driver.Tx, error)                    { return m, nil }
func (m *transactionalTable) Commit() error                                { m.committed = maps.Clone(m.pending); return nil }
func (m *transactionalTable) Rollback() error                              { clear(m.pending); return nil }

func (m *transactionalTable) Prepare(query string) (driver.Stmt, error) {
	if m.aborted = m.aborted && !strings.HasPrefix(query, "ROLLBACK TO"); m.aborted {
		return nil, sqlState("25P02")
	}
	return m, nil
}

func (m *transactionalTable) Exec(args []driver.Value) (driver.Result, error) {
	if len(args) > 0 { // not a savepoint
		m.pending[args[0]] = args[1]
	}
	return driver.RowsAffected(1), nil
}

func (m *transactionalTable) Query(keys []driver.Value) (driver.Rows, error) {
	var rows memoryRows
	for _, key := range keys {
		if state, rejected := strings.CutPrefix(key.(string), "error "); rejected {
			m.aborted = true
			return nil, sqlState(state)
		}
		if value, ok := m.pending[key]; ok {
			rows = append(rows, []driver.Value{key, value})
		}
	}
	return &rows, nil
}

func TestColumnTransact(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	column := f.column(f.openSDK(), sqlcolumn.Config{BindRow: true, Key: "id"})
	type step func(context.Context, *sql.Tx) error
	put := func(row, boundTo string, plaintext any) step {
		return func(ctx context.Context, tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, "", row, column.ForRows(boundTo).Value(ctx, plaintext))
			return err
		}
	}
	discard := func(ctx context.Context, _ *sql.Tx) error { return column.ForRows("1").Discard(ctx) }
	discardSecond := func(ctx context.Context, _ *sql.Tx) error { return column.ForRows("2").Discard(ctx) }
	skip := func(key string) step {
		return func(ctx context.Context, _ *sql.Tx) error {
			_, err := column.ForRows(key).Value(ctx, "a").Value()
			return errors.Join(err, column.ForRows(key).Discard(ctx))
		}
	}
	bulk := func(ctx context.Context, tx *sql.Tx) error {
		keys, texts := make([]string, 501), make([]sql.NullString, 501)
		for i := range keys {
			keys[i], texts[i] = strconv.Itoa(i), notNull("a")
		}
		stored, err := column.ForRows(keys...).EncryptAll(ctx, texts)
		for i := 0; err == nil && i < len(keys); i++ {
			_, err = tx.ExecContext(ctx, "", keys[i], stored[i])
		}
		return err
	}
	for name, c := range map[string]struct {
		steps []step
		rows  int
		want  error
	}{
		"own row":              {[]step{put("1", "1", "a"), put("2", "2", nil)}, 2, nil},
		"another row":          {[]step{put("2", "1", "a")}, 0, sqlcolumn.ErrUnreadable},
		"swapped":              {[]step{put("2", "1", "a"), put("1", "2", "a")}, 0, sqlcolumn.ErrUnreadable},
		"one key for two rows": {[]step{put("2", "1", "a"), put("1", "1", "a")}, 0, sqlcolumn.ErrUnreadable},
		"overwritten":          {[]step{put("1", "1", "a"), discard, put("1", "1", "b")}, 1, nil},
		"wrong after Discard":  {[]step{put("1", "1", "a"), discard, put("2", "1", "b")}, 0, sqlcolumn.ErrUnreadable},
		"discarded NULL":       {[]step{put("2", "1", "a"), put("1", "1", nil), discard}, 0, sqlcolumn.ErrUnreadable},
		"discarded but stored": {[]step{put("2", "1", "a"), put("1", "2", "a"), skip("error 22P02"), discard, discardSecond}, 0, sqlcolumn.ErrUnreadable},
		"skipped invalid key":  {[]step{put("1", "1", "a"), skip("error 22P02")}, 1, nil},
		"timeout":              {[]step{put("1", "1", "a"), skip("error 57014")}, 0, sqlState("57014")},
		"two batches":          {[]step{bulk}, 501, nil},
		"lost in second batch": {[]step{bulk, put("500", "500", nil)}, 0, sqlcolumn.ErrUnreadable},
		"function fails":       {[]step{put("1", "1", "a"), put("2", "2", "\xff")}, 0, sqlcolumn.ErrNotText},
	} {
		table := &transactionalTable{pending: map[driver.Value]driver.Value{}}
		db := sql.OpenDB(table)
		err := sqlcolumn.Transact(t.Context(), db, nil, func(ctx context.Context, tx *sql.Tx) (err error) {
			for _, run := range c.steps {
				err = errors.Join(err, run(ctx, tx))
			}
			return err
		})
		if !errors.Is(err, c.want) || len(table.committed) != c.rows || len(table.pending) != c.rows {
			t.Errorf("%s: committed %d rows with error %v, want %d and %v", name, len(table.committed), err, c.rows, c.want)
		}
		f.Check(db.Close())
	}
}

func TestColumnRejectsUncheckedWrites(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app := f.openSDK()
	row := f.column(app, sqlcolumn.Config{BindRow: true, Key: "id"}).ForRows("1")
	db := sql.OpenDB(&transactionalTable{pending: map[driver.Value]driver.Value{}})
	defer func() { f.Check(db.Close()) }()
	var kept driver.Valuer
	f.Check(sqlcolumn.Transact(t.Context(), db, nil, func(ctx context.Context, tx *sql.Tx) error {
		if _, err := f.column(app, sqlcolumn.Config{BindRow: true}).ForRows("1").Value(ctx, "a").Value(); err == nil {
			t.Error("Transact accepted a row-bound column without Config.Key")
		}
		kept = row.Value(ctx, "a")
		_, err := tx.ExecContext(ctx, "", "1", kept)
		return err
	}))
	for when, value := range map[string]driver.Valuer{"after": kept, "without": row.Value(t.Context(), "a")} {
		if stored, err := value.Value(); stored != nil || err == nil {
			t.Errorf("Value succeeded %s Transact, want an error", when)
		}
	}
	if stored, err := row.EncryptAll(t.Context(), []sql.NullString{notNull("a")}); stored != nil || err == nil {
		t.Error("EncryptAll succeeded without Transact, want an error")
	}
}

func TestColumnWithoutKeyOnlyReads(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app, ctx := f.openSDK(), t.Context()
	row := f.column(app, sqlcolumn.Config{BindRow: true}).ForRows("1")

	value, valueErr := row.Value(ctx, "a").Value()
	bulk, bulkErr := row.EncryptAll(ctx, []sql.NullString{notNull("a")})
	for _, err := range []error{valueErr, bulkErr} {
		if value != nil || bulk != nil || err == nil || !strings.Contains(err.Error(), "Config.Key") {
			t.Errorf("got %v, want no value and an error that names Config.Key", err)
		}
	}

	stored := f.rowValue(f.column(app, sqlcolumn.Config{BindRow: true, Key: "id"}).ForRows("1"), "a")
	var text string
	f.Check(row.Into(ctx, &text).Scan(stored))
	if text != "a" || f.valueOf(row.Value(ctx, nil)) != nil {
		t.Errorf("read %q, or did not store NULL as NULL", text)
	}
}
