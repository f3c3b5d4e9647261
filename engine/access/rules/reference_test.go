package rules

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// TestVariablesAreDocumented compares the names and types in the manual's table with the declared variables.
func TestVariablesAreDocumented(t *testing.T) {
	testenv.Convention(t)
	const page = "../../../appliance/docs/reference/classification.md"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "\n## Policy variables\n")
	section, _, _ = strings.Cut(section, "\n## ")
	documented := map[string]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| `([^|]+)` \\| (\\S+) ").FindAllStringSubmatch(section, -1) {
		for name := range strings.SplitSeq(row[1], "`, `") {
			documented[name] = row[2]
		}
	}
	for _, v := range variables {
		if documented[v.name] != v.typ.String() {
			t.Errorf("%s must list %s with the type %s", page, v.name, v.typ)
		}
		delete(documented, v.name)
	}
	for name := range documented {
		t.Errorf("%s lists %s, which is not a variable", page, name)
	}
}
