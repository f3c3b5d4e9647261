package auditquery

import (
	"slices"
	"testing"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/keys"
)

func TestDecryptCategoryCoversEveryDecryption(t *testing.T) {
	for _, a := range rbac.KeyActions() {
		want := rbac.ClassOf(a) == keys.Process && a != rbac.Verify && a != rbac.VerifyMAC
		if got := slices.Contains(categories["decrypt"], string(a)); got != want {
			t.Errorf("%s is in the category: %t, want %t", a, got, want)
		}
	}
}
