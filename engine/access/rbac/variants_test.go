package rbac

import (
	"strings"
	"testing"
)

// A new batch or stream action without a base action would escape policies and audit searches.
func TestBatchesAndStreamsHaveABase(t *testing.T) {
	for _, a := range All() {
		want := Action(strings.TrimSuffix(strings.TrimSuffix(string(a), "-batch"), "-stream"))
		if want == a {
			want = ""
		}
		if a.Base() != want {
			t.Errorf("the base of %s is %q, want %q", a, a.Base(), want)
		}
	}
}
