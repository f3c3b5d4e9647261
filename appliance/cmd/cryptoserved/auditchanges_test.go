package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// The lost-writes drill reads a real archive and export.
func TestAuditChangesInFile(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv(directVariable, "1")
	const record = `{"seq":1,"time":"2026-01-02T00:00:00Z","node":"n","action":"context.create","result":"success"}`
	if err := os.WriteFile("file", []byte("\ufeff"+record+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"file --after 2026-01-01":            "context.create",
		"file --after 2026-01-02":            "NOT VERIFIED",
		"file --after 2026-01-03":            "changes listed: 0",
		"file --after-index 1":               startsLate,
		"file --after-index 1 --output json": `"action":"context.create"`,
		"file --after-index 1 --policy file": "omit --policy",
		"file --after soon":                  "--after must",
		"file":                               "is required",
		". --after-index 1":                  "no audit archive",
	} {
		var out strings.Builder
		root := newRootCommand(&out, &out)
		root.SetArgs(strings.Fields("audit changes " + args))
		err := root.Execute()
		if got := fmt.Sprint(&out, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %q", args, got, want)
		}
	}
}
