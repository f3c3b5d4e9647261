package command

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// holdsVersion reports whether a value of a type can contain a version of a key or secret.
func holdsVersion(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice:
		return holdsVersion(t.Elem())
	case reflect.Struct:
		for f := range t.Fields() {
			if holdsVersion(f.Type) {
				return true
			}
		}
		return t == reflect.TypeFor[keys.Version]() || t == reflect.TypeFor[entity.SecretVersion]()
	default:
		return false
	}
}

func TestNewVersionsAndDestructionsConflictWithLostWrites(t *testing.T) {
	// FirstNumber covers the first three. The identifiers of KMIP objects are random.
	creations := strings.Fields("CreateContext CreateKey CreateTransitKey CreateKMIPObjects RekeyKMIPObject")
	destructions := strings.Fields(notApprovable[completesDestruction])

	for _, c := range examples[1:] {
		kind := reflect.TypeOf(c)
		addsVersion := holdsVersion(kind) && !slices.Contains(creations, kind.Name())
		if !addsVersion && !slices.Contains(destructions, kind.Name()) {
			continue
		}

		encoded, err := Encode(c)
		if err != nil {
			t.Fatal(err)
		}
		guarded := Guarded{Command: encoded}
		_, unguardable := guarded.Inner()
		if !ConflictsWithLostWrites(c) || (unguardable == nil && !ConflictsWithLostWrites(guarded)) {
			t.Errorf("add %s to ConflictsWithLostWrites, or to FirstNumber if it creates a name", kind.Name())
		}
	}
}
