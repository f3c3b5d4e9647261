package peers

import (
	"testing"
	"time"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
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

// TestCountReachableDuringRemoval checks the only remaining member, whose Raft configuration may still list the other.
func TestCountReachableDuringRemoval(t *testing.T) {
	self, gone := "node_a", statetest.JoinNodeID(4)
	db := state.New()
	statetest.MustApply(t, db, state.Apply, statetest.Seed()...)
	statetest.MustApply(t, db, state.Apply, statetest.NewMember(self))
	statetest.MustApply(t, db, state.Apply, statetest.MembershipCommands()...)
	statetest.MustApply(t, db, state.Apply, command.RemoveMember{ID: gone, At: 9})
	s := New(Config{NodeID: self})

	for _, voters := range [][]string{{self}, {self, gone}} {
		alive, members := s.CountReachable(t.Context(), state.NewView(db, 2), voters)
		if alive != 1 || members != len(voters) {
			t.Errorf("voters %v: got %d of %d, want 1 of %d", voters, alive, members, len(voters))
		}
	}
}

func TestStandbyCountsTowardQuorumWhileItVotes(t *testing.T) {
	standby := &entity.Member{ID: "node_b", Status: entity.MemberActive, Standby: true}

	if !countsTowardQuorum(standby, []string{"node_a", "node_b"}) {
		t.Error("a standby that is still a voter is not counted")
	}
	if countsTowardQuorum(standby, []string{"node_a"}) {
		t.Error("a standby without a vote is counted")
	}
}
