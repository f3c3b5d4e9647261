package danger

import (
	"slices"
	"testing"

	"cryptoserve/engine/access/rights"
)

func TestExactlyTheConfirmedActionsHavePlans(t *testing.T) {
	for _, action := range rights.All() {
		listed := slices.ContainsFunc(All, func(a Operation) bool { return a.Action == action })
		if confirmed := action.Confirmation() != rights.NoConfirm; listed != confirmed {
			t.Errorf("%s: needs confirmation: %t, listed in this package: %t", action, confirmed, listed)
		}
	}
}
