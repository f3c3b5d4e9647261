package impact

import (
	"reflect"
	"testing"

	"cryptoserve/engine/record/command"
	"cryptoserve/tools/dev/testenv"
)

func TestEveryApprovableCommandHasAPlan(t *testing.T) {
	testenv.Convention(t)
	for _, kind := range command.Kinds() {
		if c, ok := reflect.Zero(kind).Interface().(command.Approvable); ok && findRequested(c.Impact().Operation) == nil {
			t.Errorf("the impact of %s names the operation %q, which has no plan", kind.Name(), c.Impact().Operation)
		}
	}
}
