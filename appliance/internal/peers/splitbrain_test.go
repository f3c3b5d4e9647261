package peers

import (
	"slices"
	"testing"
	"time"

	"cryptoserve/engine/record/entity"
)

func TestSplitBrainFindingExpires(t *testing.T) {
	seen := &splitBrainObservation{at: time.Now()}
	if seen.finding(seen.at.Add(splitBrainHold)) == nil {
		t.Error("a recent observation is not reported")
	}
	if seen.finding(seen.at.Add(splitBrainHold+time.Second)) != nil {
		t.Error("an old observation is still reported")
	}
}

// TestCountReachable covers Raft configurations that lag behind the member records.
func TestCountReachable(t *testing.T) {
	var (
		primary = &entity.Member{ID: "node_a", Status: entity.MemberActive}
		second  = &entity.Member{ID: "node_b", Status: entity.MemberActive}
		standby = &entity.Member{ID: "node_c", Status: entity.MemberActive, Standby: true}
		removed = &entity.Member{ID: "node_d", Status: entity.MemberRemoved}
	)

	for name, c := range map[string]struct {
		members   []*entity.Member
		voters    []string
		responds  []string
		wantAlive int
		wantAll   int
	}{
		"alone":             {[]*entity.Member{primary, standby, removed}, []string{"node_a"}, []string{"node_a", "node_c"}, 1, 1},
		"removed voter":     {[]*entity.Member{primary, removed}, []string{"node_a", "node_d"}, []string{"node_a", "node_d"}, 1, 2},
		"voting standby":    {[]*entity.Member{primary, standby}, []string{"node_a", "node_c"}, []string{"node_a", "node_c"}, 2, 2},
		"lost standby":      {[]*entity.Member{primary, standby}, []string{"node_a", "node_c"}, []string{"node_a"}, 1, 2},
		"several primaries": {[]*entity.Member{primary, second, standby}, []string{"node_a", "node_b", "node_c"}, []string{"node_a", "node_b"}, 2, 2},
	} {
		responds := func(m *entity.Member) bool { return slices.Contains(c.responds, m.ID) }
		if alive, all := countReachable(c.members, c.voters, responds); alive != c.wantAlive || all != c.wantAll {
			t.Errorf("%s: got %d of %d, want %d of %d", name, alive, all, c.wantAlive, c.wantAll)
		}
	}
}
