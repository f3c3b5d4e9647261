package sqlcolumn

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"io"
	"slices"
	"testing"
	"time"

	"cryptoserve/api/sdk"
)

func TestSpellingsAreTriedInBatches(t *testing.T) {
	t.Parallel()
	row := (&Column{cfg: Config{BindRow: true, NormalizedKeys: true}}).ForRows("7")
	for _, c := range []struct {
		boundTo                  string
		rows, requests, attempts int
	}{
		{"7", 1, 1, 1},
		{"07", 1, 2, 4},
		{"00000007", 2, 3, 42},
		{"8", 1, 3, 21},
		{"07", 100, 3, 300},
	} {
		var requests, attempts int
		send := func(items []sdk.Item) ([]sdk.Result, error) {
			requests++
			attempts += len(items)
			results := make([]sdk.Result, len(items))
			for i, item := range items {
				if !slices.Equal(item.AssociatedData, row.rowBinding(c.boundTo)) {
					results[i].Err = sdk.ErrDecryptFailed
				}
			}
			return results, nil
		}
		items := slices.Repeat([]sdk.Item{{AssociatedData: row.associatedData(0)}}, c.rows)
		results, err := sendWithFallback(items, func(int) [][]byte { return row.otherBindings(0) }, send)
		if err != nil || requests != c.requests || attempts != c.attempts {
			t.Errorf("%+v: got %d requests, %d attempts, %v", c, requests, attempts, err)
		}
		for _, result := range results {
			if (result.Err != nil) != (c.boundTo == "8") {
				t.Errorf("%+v: got %v", c, result.Err)
			}
		}
	}
}

// dateTable is a database/sql driver that, like SQLite's, selects a row by the text of a date and returns that key as
// a time. Each row's value is the same text.
type dateTable struct {
	driver.Conn // statements are not prepared

	queries  int
	selected []time.Time
}

func (d *dateTable) Connect(context.Context) (driver.Conn, error) { return d, nil }
func (d *dateTable) Driver() driver.Driver                        { return nil }
func (d *dateTable) Begin() (driver.Tx, error)                    { return d, nil }
func (d *dateTable) Commit() error                                { return nil }
func (d *dateTable) Rollback() error                              { return nil }
func (d *dateTable) Close() error                                 { return nil }
func (d *dateTable) Columns() []string                            { return []string{"day", "value"} }

func (d *dateTable) QueryContext(_ context.Context, _ string, keys []driver.NamedValue) (driver.Rows, error) {
	d.queries++
	for _, key := range keys {
		if day, err := time.Parse(time.DateOnly, key.Value.(string)); err == nil {
			d.selected = append(d.selected, day)
		}
	}
	return d, nil
}

func (d *dateTable) Next(dest []driver.Value) error {
	if len(d.selected) == 0 {
		return io.EOF
	}
	dest[0] = d.selected[0]
	dest[1] = d.selected[0].Format(time.DateOnly)
	d.selected = d.selected[1:]
	return nil
}

func TestDateKeysAreReadBackInBatches(t *testing.T) {
	t.Parallel()
	table := new(dateTable)
	db := sql.OpenDB(table)
	defer func() { _ = db.Close() }()
	column := &Column{cfg: Config{BindRow: true, Key: "day"}}
	err := Transact(t.Context(), db, nil, func(ctx context.Context, _ *sql.Tx) error {
		var keys []string
		var stored []sql.NullString
		for n := range 200 {
			day := time.Date(2024, 1, n, 0, 0, 0, 0, time.UTC)
			keys = append(keys, day.Format(time.RFC3339))
			stored = append(stored, sql.NullString{String: day.Format(time.DateOnly), Valid: true})
		}
		return column.ForRows(keys...).track(ctx, stored...)
	})
	if err != nil || table.queries != 5 {
		t.Errorf("got %d queries and %v, want 5 and no error", table.queries, err)
	}
}
