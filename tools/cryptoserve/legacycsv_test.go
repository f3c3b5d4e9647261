package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

func readLegacyVersions(t *testing.T, text string) (versions []wire.LegacyVersion, _ error) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "keys.csv")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	err := legacyRows(t.Context(), name, func(row legacyRow) error {
		versions = append(versions, *row.version)
		return nil
	})
	return versions, err
}

func TestLegacyCSVForms(t *testing.T) {
	const plain = "id,note,tenant_id,context,version\nk1,,t,cards,1\nk2,new,t,cards,2\n"
	replaced := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(plain) }
	want := []wire.LegacyVersion{
		{KeyID: "k1", Tenant: "t", Context: "cards", Version: 1},
		{KeyID: "k2", Tenant: "t", Context: "cards", Version: 2},
	}

	for form, text := range map[string]string{
		"commas":                   plain,
		"semicolons":               replaced(",", ";"),
		"tabs":                     replaced(",", "\t"),
		"tabs after a blank line":  "\n" + replaced(",", "\t"),
		"CR":                       replaced("\n", "\r"),
		"CR LF":                    replaced("\n", "\r\n"),
		"lines of spaces":          replaced("\n", "\n  \n"),
		"rows of separators":       ",,,,\n" + replaced("\n", "\n,,,,\n"),
		"spaces after separators":  replaced(",cards", `, "cards"`, ",", ", "),
		"spaces around values":     replaced(",", " , ", "\n", " \n "),
		"tabs and spaces":          replaced(",", " \t "),
		"a line break in a value":  replaced("new", "\"a\r\nb\""),
		"uppercase column headers": replaced("context", "Context"),
	} {
		if got, err := readLegacyVersions(t, text); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %v, %v", form, got, err)
		}
	}
}

func TestLegacyCSVRowsMustMatchTheHeader(t *testing.T) {
	for row, want := range map[string]string{
		"k1,t,cards":     "line 3 has 3 values, but the header has 4",
		"k1,t,a,cards,1": "line 3 has 5 values, but the header has 4",
	} {
		_, err := readLegacyVersions(t, "id,tenant_id,context,version\r\n\r\n"+row)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", row, err, want)
		}
	}
}

func TestLegacyCSVStartsWithTheHeader(t *testing.T) {
	_, err := readLegacyVersions(t, "Exported keys,,,\nid,tenant_id,context,version\nk1,t,cards,1\n")
	if err == nil || !strings.Contains(err.Error(), "above the header") {
		t.Errorf("got %v, want an error about the title", err)
	}
}
