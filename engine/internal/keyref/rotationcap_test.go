package keyref_test

import (
	"testing"

	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/record/entity"
)

func TestRotationCapIsAnnounced(t *testing.T) {
	for _, c := range []struct {
		versions, reserved uint32
		warnings           int
	}{{7999, 0, 0}, {8000, 0, 1}, {9000, 50_000, 0}, {57_999, 50_000, 0}, {58_000, 50_000, 1}} {
		key := keyref.TransitKey{Context: &entity.Context{Versions: c.versions, Reserved: c.reserved}}
		if got := key.RotationCapWarnings(); len(got) != c.warnings {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
