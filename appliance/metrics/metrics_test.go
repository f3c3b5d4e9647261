package metrics

import (
	"os"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// TestPage checks that the table in docs/reference/metrics.md matches the metric definitions.
func TestPage(t *testing.T) {
	testenv.Generator(t)
	const page = "../docs/reference/metrics.md"
	raw, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	const head = "| metric | kind |"
	before, rest, found := strings.Cut(string(raw), head)
	if !found {
		t.Fatalf("%s has no table that begins with %q", page, head)
	}
	documented, after, _ := strings.Cut(head+rest, "\n\n")
	if documented += "\n"; documented == markdownTable() {
		return
	}
	if testenv.Generating() {
		if err := os.WriteFile(page, []byte(before+markdownTable()+"\n"+after), 0o600); err != nil {
			t.Fatal(err)
		}
		return
	}
	t.Errorf("the table differs from the one in table.go; run 'make generate' if that is right. Want:\n%s", markdownTable())
}

// markdownTable formats the metric definitions as a Markdown table.
func markdownTable() string {
	var b strings.Builder
	b.WriteString("| metric | kind | labels | description |\n|---|---|---|---|\n")
	for _, m := range table {
		labels := ""
		if len(m.Labels) > 0 {
			labels = "`" + strings.Join(m.Labels, "`, `") + "`"
		}
		b.WriteString("| `" + Prefix + m.Name + "` | " + m.Kind + " | " + labels + " | " + m.Help + " |\n")
	}
	return b.String()
}
