package peers

import (
	"slices"
	"testing"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/service/nodes"
)

func TestSharingHSM(t *testing.T) {
	dir := datadir.Dir(t.TempDir())
	list, err := OpenMemberList(dir)
	if err != nil {
		t.Fatal(err)
	}
	list.Learn([]Member{{ID: "a"}, {ID: "b", Name: "shared"}, {ID: "c"}, {ID: "d"}, {ID: "e", Removed: true}})
	if err := list.Save(); err != nil {
		t.Fatal(err)
	}
	for _, facts := range [][]nodes.NodeInfo{
		{{ID: "a", HSMID: "1"}, {ID: "b", HSMID: "1"}, {ID: "c", HSMID: "2"}, {ID: "e", HSMID: "1"}},
		{{ID: "a", HSMID: "1"}, {ID: "b"}, {ID: "d"}}, // the HSMs of b and d are unavailable
		{{ID: "a"}, {ID: "b", HSMID: "1"}},            // this node's HSM is unavailable
	} {
		if err := recordSharedHSM(dir, facts); err != nil {
			t.Fatal(err)
		}
		sharing, unknown, err := SharingHSM(dir, "a")
		if err != nil || !slices.Equal(sharing, []string{"shared"}) || !slices.Equal(unknown, []string{"d"}) {
			t.Errorf("after %+v: sharing %v, unknown %v, error %v", facts, sharing, unknown, err)
		}
	}
}
