package classify

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// TestFieldsAreDocumented compares the manual's table with the fields of Layers and their enumerated values.
func TestFieldsAreDocumented(t *testing.T) {
	testenv.Convention(t)
	const page = "../../../appliance/docs/reference/classification.md"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "\n## Classification fields\n")
	section, _, _ = strings.Cut(section, "\n## ")
	documented := map[string]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| `([^|]+)` \\| (.+)").FindAllStringSubmatch(section, -1) {
		for name := range strings.SplitSeq(row[1], "`, `") {
			documented[name] = row[2]
		}
	}
	for name, values := range map[string]any{
		"data_identity.category":               categories,
		"data_identity.sensitivity":            sensitivities,
		"data_identity.usage_context":          usages,
		"regulatory.retention.deletion_method": deletions,
		"threat_model.adversaries":             adversaries,
		"access_patterns.frequency":            frequencies,
	} {
		for _, value := range reflect.ValueOf(values).Seq2() {
			if !strings.Contains(documented[name], fmt.Sprintf("`%s`", value)) {
				t.Errorf("%s must list the value %s of %s", page, value, name)
			}
		}
	}
	for _, name := range fieldPaths("", reflect.TypeFor[Layers]()) {
		if documented[name] == "" {
			t.Errorf("%s must list %s", page, name)
		}
		delete(documented, name)
	}
	for name := range documented {
		t.Errorf("%s lists %s, which is not a field", page, name)
	}
}

var wordBoundary = regexp.MustCompile(`([a-z])([A-Z])`)

// fieldPaths returns the dotted paths of a struct's leaf fields, in snake case as in the API.
func fieldPaths(prefix string, typ reflect.Type) []string {
	var paths []string
	for _, field := range reflect.VisibleFields(typ) {
		path := prefix + strings.ToLower(wordBoundary.ReplaceAllString(field.Name, "${1}_$2"))
		if field.Type.Kind() == reflect.Struct {
			paths = append(paths, fieldPaths(path+".", field.Type)...)
		} else {
			paths = append(paths, path)
		}
	}
	return paths
}
