package rbac

import (
	"math/bits"
	"slices"
	"testing"

	"cryptoserve/engine/record/entity"
)

func TestRowsAreConsistent(t *testing.T) {
	seen := map[Action]bool{}
	for _, a := range All() {
		r := rows[a]
		switch {
		case seen[a]:
			t.Errorf("%s is defined twice", a)
		case r.event == EventUnknown:
			t.Errorf("%s has no event", a)
		case bits.OnesCount16(uint16(r.allowed&applications)) > 1:
			t.Errorf("%s names more than one application grant", a)
		case r.traits&protects != 0 && r.traits&processes != 0:
			t.Errorf("%s has two key classes", a)
		case r.traits&(protects|processes) != 0 && r.allowed&^(applications&^anyApp) != 0:
			t.Errorf("%s uses a key, but is allowed without a grant", a)
		case r.confirmation != NoConfirm && r.traits&mutating == 0:
			t.Errorf("%s needs confirmation, but is not mutating", a)
		}
		seen[a] = true
	}
}

func TestActionsListsWhatARoleMayDo(t *testing.T) {
	for _, r := range append(slices.Clone(entity.Roles), "unknown") {
		want := slices.DeleteFunc(All(), func(a Action) bool { return !UserMay([]entity.Role{r}, a) })
		got := Actions(r)
		slices.Sort(want)
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", r, got, want)
		}
	}
}
