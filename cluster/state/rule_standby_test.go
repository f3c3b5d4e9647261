package state

import (
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
)

func TestStandbyRole(t *testing.T) {
	db := world(t)
	primary, standby := joinedMember(), statetest.JoinNodeID(3)
	mustApply(t, db, joinRemainingNodes()...)
	mustApply(t, db, command.SetStandby{Members: []string{standby}, Standby: true})
	if m := NewView(db, 0).Member(standby); !m.Standby || !m.Demoted || m.Primary() {
		t.Fatalf("member: got %+v, want a demoted standby that is not the primary", m)
	}
	join := statetest.NewJoin(1, 20, statetest.ExpiryTime)
	join.Join.Standby = true
	for name, c := range map[string]struct {
		command command.Command
		want    fault.Kind
	}{
		"demote the last primary": {command.SetStandby{Members: []string{primary}, Standby: true}, fault.Conflict},
		"remove the last primary": {command.RemoveMember{ID: primary, At: 60}, fault.Conflict},
		"unknown member":          {command.SetStandby{Members: []string{standby, "node-9"}}, fault.NotFound},
		"join before version 4":   {join, fault.Conflict},
	} {
		if out := applyAll(t, db, c.command)[0]; out.Refused != c.want {
			t.Errorf("%s: %+v, want %v", name, out, c.want)
		}
	}

	mustApply(t, db, beginSecond, makeSecond, activateSecond) // without the standby
	mustApply(t, db, askSecond, giveSecond, holdSecond)

	mustApply(t, db, command.ResetMembers{Survivor: standby, At: 70})
	if m := NewView(db, 0).Member(standby); !m.Primary() || m.Demoted {
		t.Fatalf("after forcing a new cluster: %+v", m)
	}
}
