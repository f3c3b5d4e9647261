package problem

import (
	"testing"

	"cryptoserve/engine/fault"
)

func TestProblemTableIsComplete(t *testing.T) {
	for _, kind := range fault.Kinds() {
		if r, ok := mappings[kind]; !ok || r.status < 400 || r.title == "" {
			t.Errorf("%s has no row", kind.Code())
		}
	}
	if len(mappings) != len(fault.Kinds()) {
		t.Errorf("%d rows for %d kinds", len(mappings), len(fault.Kinds()))
	}
}
