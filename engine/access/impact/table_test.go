package impact

import (
	"slices"
	"testing"

	"cryptoserve/engine/access/rbac"
)

func TestExactlyTheConfirmedActionsHavePlans(t *testing.T) {
	for _, action := range rbac.All() {
		listed := slices.ContainsFunc(All, func(a Operation) bool { return a.Action == action })
		if confirmed := action.Confirmation() != rbac.NoConfirm; listed != confirmed {
			t.Errorf("%s: needs confirmation: %t, listed in this package: %t", action, confirmed, listed)
		}
	}
}
