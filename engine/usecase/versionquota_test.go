package usecase

import (
	"reflect"
	"testing"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
)

// TestEveryNewVersionCounts fails for a command with key versions that AddedVersions does not count.
func TestEveryNewVersionCounts(t *testing.T) {
	found := 0
	for _, kind := range command.Kinds() {
		cmd, want := reflect.New(kind).Elem(), 0
		for i := range kind.NumField() {
			switch field := cmd.Field(i); field.Type() {
			case reflect.TypeFor[keys.Version]():
				want++
			case reflect.TypeFor[*keys.Version]():
				field.Set(reflect.ValueOf(new(keys.Version)))
				want++
			case reflect.TypeFor[[]keys.Version]():
				field.Set(reflect.ValueOf(make([]keys.Version, 3)))
				want += 3
			}
		}
		if got := command.AddedVersions(cmd.Interface().(command.Command)); got != want {
			t.Errorf("%s adds %d versions, but %d count", kind, want, got)
		}
		found += want
	}
	if found == 0 {
		t.Error("no command has key versions")
	}
}
