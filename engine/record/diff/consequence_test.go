package diff

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/audit"
	"cryptoserve/tools/dev/testenv"
)

func TestConsequence(t *testing.T) {
	for _, tt := range []struct {
		object, field, old, next, phrase string
		stops                            bool
	}{
		{"context", "deleted", "", "yes", "is deleted", true},
		{"context", "status", "active", "disabled", "is disabled", true},
		{"context", "status", "disabled", "active", "", false},
		{"policy", "status", "disabled", "active", "", true},
		{"kmip-object", "names", "disk", "", "loses a name, as after a ReKey", true},
		{"application", "grants.a.b", "encrypt,decrypt", "decrypt", "loses permissions", true},
		{"application", "grants.a", "", "decrypt", "", false},
		{"user", "roles", "developer", "admin", "", false},
		{"user", "roles", "viewer", "developer", "loses permissions", true}, // the usage of others' applications
		{"user", "roles", "viewer", "developer,viewer", "", false},
		{"user", "roles", "admin,viewer", "owner", "", false},
		{"user", "roles", "admin", "developer", "loses permissions", true},
		{"user", "roles", "owner", "admin", "loses permissions", true},
		{"user", "roles", "admin,operator", "owner", "loses permissions", true},
		{"user", "roles", "backup", "operator", "loses permissions", true},
		{"user", "roles", "viewer", "", "loses permissions", true},
		{"user", "password", Hidden, Hidden, "loses a credential", true},
		{"key", "minimum_version", "9", "10", "rejects older versions", true},
		{"key", "minimum_version", "10", "9", "", false},
		{"key", "description", "a", "b", "", false},
		{"key", "unknown", "a", "b", "", true},
	} {
		change := audit.Change{Object: tt.object, Field: tt.field, Old: tt.old, New: tt.next}
		if phrase, stops := Consequence([]Change{{Change: change}}); phrase != tt.phrase || stops != tt.stops {
			t.Errorf("%+v: got %q, %v, want %q, %v", change, phrase, stops, tt.phrase, tt.stops)
		}
	}
}

func TestWiderGrantLosesNoPermissions(t *testing.T) {
	for _, tt := range []struct {
		removed, had, added, has string
		stops                    bool
	}{
		{"pay-eu", "decrypt", "pay-*", "encrypt,decrypt", false},
		{"pay-*", "decrypt", "*", "decrypt", false},
		{"kv/a/b", "read", "kv/a/*", "read", false},
		{"pay-eu", "decrypt", "pay-*", "encrypt", true},
		{"pay-*", "decrypt", "pay-eu*", "decrypt", true},
		{"pay-eu", "decrypt", "pay", "decrypt", true},
		{"kv/a", "read", "*", "decrypt", true},
	} {
		_, stops := Consequence([]Change{
			{Change: audit.Change{Field: "grants." + tt.removed, Old: tt.had}},
			{Change: audit.Change{Field: "grants." + tt.added, New: tt.has}},
		})
		if stops != tt.stops {
			t.Errorf("%+v: got stops = %t", tt, stops)
		}
	}
}

// An unlisted field counts as one that can make requests fail, so only a stale name can misreport a change.
func TestEveryFieldHasAConsequence(t *testing.T) {
	testenv.Convention(t)
	classified := slices.Clone(harmless)
	for _, rule := range consequences {
		classified = append(classified, rule.fields...)
	}
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	var described []string
	call := regexp.MustCompile(`(?:\(o, |\bo\.\w+\(|\badd\()"([a-z_]+)`)
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") || strings.HasPrefix(name, "cluster") { // the appliance's are never listed
			continue
		}
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range call.FindAllStringSubmatch(string(source), -1) {
			described = append(described, match[1])
		}
	}

	for _, field := range classified {
		if !slices.Contains(described, field) {
			t.Errorf("no record has the field %s; rename or remove it in consequence.go", field)
		}
	}
}
