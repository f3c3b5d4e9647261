package appliance

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/appliance/finding"
)

// TestEveryReasonIsAKindOfFinding looks for the codes of reasons, troubles and notices in the code: what the table of findings lacks has no
// metric and no alert.
func TestEveryReasonIsAKindOfFinding(t *testing.T) {
	found := map[string]bool{}
	for _, pattern := range []string{"*.go", "internal/*/*.go", "../engine/fleet/*.go"} {
		files, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range files {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			source, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range regexp.MustCompile(`(?:\bCode: +|addCode\(\w+, )"([a-z-]+)"`).FindAllStringSubmatch(string(source), -1) {
				found[m[1]] = true
			}
		}
	}
	if len(found) < 8 {
		t.Fatalf("found %v: the search is broken", found)
	}
	for code := range found {
		if !slices.ContainsFunc(finding.Kinds, func(k finding.Kind) bool { return k.Code == code }) {
			t.Errorf("%s is not in finding.Kinds: add it there, with an alert if it is no notice", code)
		}
	}
}
