package server_test

import (
	"bytes"
	"database/sql"
	"io"
	"strings"
	"testing"

	"cryptoserve/api/sdk"
	"cryptoserve/api/sdk/sqlcolumn"
)

func TestLabelsReachTheAuditLog(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app := f.openSDK()
	column := f.column(app, sqlcolumn.Config{})
	stored := f.rowValue(column, columnSecret)
	var stream bytes.Buffer
	f.Check(app.EncryptStream(t.Context(), "user-pii", &stream, strings.NewReader(columnSecret)))

	const label = "clinic7.3f2b8c1e-9a4d-4e7f-b6a1-0c5d2e8f7a9" // as long as a label can be
	ctx, err := sdk.WithLabel(t.Context(), label)
	f.Check(err)
	before := len(f.Audit.Records())

	f.Check(column.Into(ctx, new(string)).Scan(stored))
	_, err = column.DecryptAll(ctx, []sql.NullString{notNull(stored), notNull(stored)})
	f.Check(err)
	f.Check(app.DecryptStream(ctx, "user-pii", io.Discard, &stream))
	// The log redacts the request ID of a failure once more.
	if _, err := app.Decrypt(ctx, "user-pii", []byte(stored), sdk.Bind([]byte("other"))); err == nil {
		t.Fatal("decrypted with the wrong associated data")
	}

	ids := map[string]bool{}
	for _, record := range f.Audit.Records()[before:] {
		ids[record.RequestID] = true
		if !strings.HasPrefix(record.RequestID, label+".") {
			t.Errorf("%s has the request ID %q", record.Action, record.RequestID)
		}
	}
	if len(ids) != 4 {
		t.Errorf("got the request IDs %v, want one for each of 4 requests", ids)
	}
}
