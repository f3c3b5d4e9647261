package appliance_test

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/tools/dev/testenv"
)

const (
	examplesPage   = "docs/reference/examples.md"
	algorithmsPage = "docs/reference/algorithms.md"
)

func readDocument(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestReferenceAlgorithms checks that the algorithm table in the manual matches algs.Rows.
func TestReferenceAlgorithms(t *testing.T) {
	testenv.Generator(t)
	const begin, end = "<!-- algorithms: begin -->\n", "<!-- algorithms: end -->"
	text := readDocument(t, algorithmsPage)
	before, rest, found := strings.Cut(text, begin)
	table, after, closed := strings.Cut(rest, end)
	if !found || !closed {
		t.Fatalf("%s has no place for the table", algorithmsPage)
	}
	want := algorithmsTable()
	if testenv.Generating() {
		if err := os.WriteFile(algorithmsPage, []byte(before+begin+want+end+after), 0o600); err != nil {
			t.Fatal(err)
		}
		return
	}
	if table != want {
		t.Errorf("the table differs from algs.Rows(); run 'make generate' if the rows are right. Want:\n%s", want)
	}
}

func algorithmsTable() string {
	var b strings.Builder
	b.WriteString("| Algorithm | Class | Key bits | Security bits | Quantum-safe | FIPS-approved | " +
		"Implementation | FIPS alternative | Maximum plaintext | Standard |\n")
	b.WriteString("|---|---|---|---|---|---|---|---|---|---|\n")
	or := func(n uint64) string {
		if n == 0 {
			return ""
		}
		return strconv.FormatUint(n, 10)
	}
	for _, r := range algs.Rows() {
		name, quantum := string(r.Name), "no"
		if r.ReadOnly {
			name += " (read only)"
		}
		if r.QuantumSafe {
			quantum = "yes"
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %d | %s | %s | %s | %s | %s | %s |\n", name, r.Class, or(uint64(r.KeyBits)), r.SecurityBits,
			quantum, r.Approval, r.Runs, r.Instead, or(r.MaxPlaintext), r.Source)
	}
	return b.String()
}

// TestDependenciesAreDocumented checks that docs/internals/dependencies.md lists every third-party library imported by
// non-test code.
func TestDependenciesAreDocumented(t *testing.T) {
	testenv.Convention(t)
	listed := map[string]bool{}
	for row := range strings.Lines(readDocument(t, "docs/internals/dependencies.md")) {
		if cells := strings.Split(row, "|"); len(cells) > 2 {
			for _, word := range strings.FieldsFunc(cells[1], func(r rune) bool { return strings.ContainsRune(" ,()`", r) }) {
				listed[word] = true
			}
		}
	}
	seen := map[string]bool{}
	for _, p := range packages(t) {
		for _, imported := range p.Imports {
			if host, _, _ := strings.Cut(imported, "/"); host == module || !strings.Contains(host, ".") {
				continue
			}
			// Entries omit the "github.com/" prefix and name either a module or one of its packages.
			parts := strings.Split(strings.TrimPrefix(imported, "github.com/"), "/")
			n := len(parts)
			for n > 0 && !listed[strings.Join(parts[:n], "/")] {
				n--
			}
			if n < 2 {
				t.Errorf("%s imports %s; add it to appliance/docs/internals/dependencies.md", ours(p.ImportPath), imported)
			}
			seen[strings.Join(parts[:n], "/")] = true
		}
	}
	if len(seen) < 10 {
		t.Fatalf("%d libraries found: the search is broken", len(seen))
	}
}
