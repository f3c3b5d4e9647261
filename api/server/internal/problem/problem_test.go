package problem

import (
	"testing"

	"cryptoserve/engine/fault"
	"cryptoserve/tools/dev/testenv"
)

func TestProblemTableIsComplete(t *testing.T) {
	testenv.Convention(t)
	for _, kind := range fault.Kinds() {
		if r, ok := mappings[kind]; !ok || r.status < 400 || r.title == "" {
			t.Errorf("%s has no row in problem.go", kind.Code())
		}
	}
	if len(mappings) != len(fault.Kinds()) {
		t.Errorf("problem.go has %d rows for %d kinds", len(mappings), len(fault.Kinds()))
	}
}
