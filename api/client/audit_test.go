package client

import (
	"encoding/csv"
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

// TestUsageOfHostileNames checks that names in the CSV output cannot inject spreadsheet formulas.
func TestUsageOfHostileNames(t *testing.T) {
	for name, want := range map[string]string{
		"shop":                       "shop",
		"a-b = c":                    "a-b = c",
		`=HYPERLINK("http://x","y")`: `'=HYPERLINK("http://x","y")`,
		" \t+1":                      "  '+1",
		"\r\n-1":                     "  '-1",
		"x;=1+1":                     "x;'=1+1",
		`x","@SUM(1)`:                `x","'@SUM(1)`,
		"＝１＋１":                       "'＝１＋１",
		"'=1":                        "''=1",
		"\u202eevil\u2028=2":         " evil =2",
		"магазин 店":                  "магазин 店",
	} {
		var b strings.Builder
		if err := WriteAuditUsage(&b, []wire.AuditUsage{{Month: "2026-12", TenantName: name, Name: name, Action: "crypto.encrypt", Calls: 3, FailedItems: 2}}); err != nil {
			t.Fatal(err)
		}
		rows, err := csv.NewReader(strings.NewReader(b.String())).ReadAll()
		if err != nil || len(rows) != 2 || rows[1][1] != want || rows[1][3] != want || rows[1][6] != "3" || rows[1][9] != "2" {
			t.Errorf("%q: got %q, %v, want 2 rows, the last with %q in columns 1 and 3, 3 in column 6 and 2 in column 9",
				name, rows, err, want)
		}
	}
}
