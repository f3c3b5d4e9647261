package tree

import (
	"testing"
	"time"
)

func TestTreeIsSavedOnlyAfterGrowing(t *testing.T) {
	w := newFixture(t)
	for _, records := range []int{3, 0, 1} {
		if records > 0 {
			w.append(records)
		}
		w.tree.saved = time.Time{} // a save is due
		w.grown()

		if saved := !w.tree.saved.IsZero(); saved != (records > 0) {
			t.Errorf("saved is %t after %d new records", saved, records)
		}
	}
}
