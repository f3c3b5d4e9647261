package sqlcolumn

import (
	"database/sql"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"testing"

	"cryptoserve/api/sdk"
)

func TestBulkWritesKeepPlaintextWhileConverting(t *testing.T) {
	t.Parallel()
	plaintexts := []sql.NullString{notNull("ann"), {}, notNull(""), notNull("ENC:Ann")}
	ciphertext := encode([]byte("\x00\x07" + `{"v":4}`))

	for _, phase := range []Phase{SearchPlaintext, SearchIndex} {
		column := &Column{cfg: Config{Phase: phase}}
		if got, err := column.EncryptAll(t.Context(), plaintexts); err != nil || !slices.Equal(got, plaintexts) {
			t.Errorf("phase %d: got %v, %v", phase, got, err)
		}

		for text, want := range map[string]error{ciphertext: ErrLooksEncrypted, "\xff": ErrNotText} {
			got, err := column.EncryptAll(t.Context(), []sql.NullString{notNull("ann"), notNull(text)})
			failure, _ := errors.AsType[*Error](err)
			if got != nil || !errors.Is(err, want) || failure.Index != 1 {
				t.Errorf("phase %d, %q: got %v, %v", phase, text, got, err)
			}
		}
	}
}

func TestSearchNeedsTheIndexColumnInEveryPhase(t *testing.T) {
	t.Parallel()
	for phase := range AcceptPlaintext + 1 {
		_, argument := (&Column{cfg: Config{Phase: phase, IndexKey: "k"}}).Search(t.Context(), "ann")
		if value, err := argument.Value(); err == nil {
			t.Errorf("phase %d: searches for %v", phase, value)
		}
	}
}

func TestNewRejectsBadConversions(t *testing.T) {
	t.Parallel()
	for _, cfg := range []Config{
		{Phase: -1},
		{Phase: AcceptPlaintext + 1},
		{Phase: AcceptPlaintext, BindRow: true},
		{IndexColumn: "email_index"},
		{IndexColumn: "email", IndexKey: "k"},
	} {
		cfg.Context, cfg.Table, cfg.Name = "user-pii", "users", "email"
		if _, err := New(new(sdk.App), cfg); err == nil {
			t.Errorf("%+v was accepted", cfg)
		}
	}
}

// The Python SDK is tested with the same file.
func TestTextsThatLookEncrypted(t *testing.T) {
	t.Parallel()
	data, err := os.ReadFile("../../testdata/column_texts.json")
	if err != nil {
		t.Fatal(err)
	}

	var texts map[string][]string
	if err := json.Unmarshal(data, &texts); err != nil {
		t.Fatal(err)
	}

	for kind, group := range texts {
		for _, text := range group {
			if isSealed(text) != (kind == "sealed") || looksEncrypted(text) != (kind != "plaintext") {
				t.Errorf("%q is not classified as %s", text, kind)
			}
		}
	}
}
