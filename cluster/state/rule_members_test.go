package state

import (
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// joinedMember returns the ID of the cluster member in world.
func joinedMember() string { return statetest.JoinNodeID(4) }

// joinRemainingNodes returns the commands that complete the approved join of node 3 in world.
func joinRemainingNodes() []command.Command {
	return []command.Command{command.CompleteJoin{ID: statetest.JoinID(3), At: 50}}
}

func TestAddMember(t *testing.T) {
	db := New()
	mustApply(t, db, statetest.NewCluster(), statetest.NewMember("node-1"))
	m := NewView(db, 0).Member("node-1")
	if m == nil || m.Status != entity.MemberActive || m.Address != "node-1.example.com:8444" {
		t.Fatalf("member: got %+v, want active at node-1.example.com:8444", m)
	}
	for name, c := range map[string]struct {
		change func(*entity.Member)
		want   fault.Kind
	}{
		"no id":        {func(m *entity.Member) { m.ID = "" }, fault.Malformed},
		"bad id":       {func(m *entity.Member) { m.ID = "a b" }, fault.Malformed},
		"no name":      {func(m *entity.Member) { m.Name = "" }, fault.Malformed},
		"no address":   {func(m *entity.Member) { m.Address = "host" }, fault.Malformed},
		"no port":      {func(m *entity.Member) { m.Address = "host:" }, fault.Malformed},
		"bad API":      {func(m *entity.Member) { m.API = "x" }, fault.Malformed},
		"no key":       {func(m *entity.Member) { m.Key = [32]byte{} }, fault.Malformed},
		"removed":      {func(m *entity.Member) { m.Status = entity.MemberRemoved }, fault.Malformed},
		"was removed":  {func(m *entity.Member) { m.RemovedAt = 5 }, fault.Malformed},
		"no version":   {func(m *entity.Member) { m.CommandVersion = 0 }, fault.Conflict},
		"long program": {func(m *entity.Member) { m.Program = string(statetest.Fill(300, 'x')) }, fault.Malformed},
	} {
		t.Run(name, func(t *testing.T) {
			db := New()
			mustApply(t, db, statetest.NewCluster())
			if out := applyAll(t, db, statetest.Changed(statetest.NewMember("node-1"), func(a *command.AddMember) { c.change(&a.Member) }))[0]; out.Refused != c.want {
				t.Fatalf("outcome: got %+v, want Refused %v", out, c.want)
			}
		})
	}
}

func TestMembersRefuse(t *testing.T) {
	update := command.UpdateMember{ID: joinedMember(), Address: "192.0.2.9:8444", CommandVersion: 1}
	remove := command.RemoveMember{ID: joinedMember(), At: 60}
	gone := append(joinRemainingNodes(), command.RemoveMember{ID: statetest.JoinNodeID(3), At: 60})
	assertRejections(t, map[string]rejectionCase{
		"add: there are members":        {statetest.NewMember("node-1"), fault.Conflict, "others join it", nil},
		"update: unknown":               {statetest.Changed(update, func(c *command.UpdateMember) { c.ID = "node-9" }), fault.NotFound, "does not exist", nil},
		"update: removed":               {statetest.Changed(update, func(c *command.UpdateMember) { c.ID = statetest.JoinNodeID(3) }), fault.Conflict, "was removed", gone},
		"update: no address":            {statetest.Changed(update, func(c *command.UpdateMember) { c.Address = "host" }), fault.Malformed, "no valid address", nil},
		"update: of another":            {statetest.Changed(update, func(c *command.UpdateMember) { c.Address = "192.0.2.3:8444" }), fault.Conflict, "another member", joinRemainingNodes()},
		"update: older than written":    {statetest.Changed(update, func(c *command.UpdateMember) { c.CommandVersion = 0 }), fault.Conflict, "older", nil},
		"update: name before version 4": {statetest.Changed(update, func(c *command.UpdateMember) { c.Name = "new" }), fault.Malformed, "name", nil},
		"remove: unknown":               {command.RemoveMember{ID: "node-9", At: 60}, fault.NotFound, "does not exist", nil},
		"remove: the last":              {remove, fault.Conflict, "last active", nil},
		"remove: the last, of two":      {remove, fault.Conflict, "last active", gone},
		"remove: twice":                 {command.RemoveMember{ID: statetest.JoinNodeID(3), At: 61}, fault.Conflict, "removed before", gone},
		"remove: no time":               {command.RemoveMember{ID: statetest.JoinNodeID(3)}, fault.Malformed, "no time", joinRemainingNodes()},
		"finalise: 0":                   {command.FinalizeVersion{}, fault.Malformed, "no version 0", nil},
		"finalise: not known":           {command.FinalizeVersion{Version: 2}, fault.Conflict, "does not know", nil},
		"finalise: back": {command.FinalizeVersion{Version: 1}, fault.Conflict, "newer version", []command.Command{
			statetest.Changed(update, func(c *command.UpdateMember) { c.CommandVersion = 2 }), command.FinalizeVersion{Version: 2},
		}},
		"reset: unknown": {command.ResetMembers{Survivor: "node-9", At: 60}, fault.NotFound, "does not exist", nil},
		"reset: removed": {command.ResetMembers{Survivor: statetest.JoinNodeID(3), At: 60}, fault.Conflict, "was removed", gone},
		"reset: no time": {command.ResetMembers{Survivor: joinedMember()}, fault.Malformed, "no time", nil},
	})
}

func TestFinalizeWithoutMembers(t *testing.T) {
	db := New()
	mustApply(t, db, statetest.NewCluster())
	if out := applyAll(t, db, command.FinalizeVersion{Version: 2})[0]; out.Refused != fault.Conflict {
		t.Fatalf("outcome: got %+v, want Conflict", out)
	}
}

func TestMembersLive(t *testing.T) {
	db := world(t)
	mustApply(t, db, joinRemainingNodes()...)
	mustApply(t, db,
		command.UpdateMember{ID: joinedMember(), Address: "192.0.2.9:8444", API: "192.0.2.9:8443", CommandVersion: 2, Program: "2.0"},
		command.RemoveMember{ID: statetest.JoinNodeID(3), At: 60}, command.FinalizeVersion{Version: 2})
	v := NewView(db, 0)
	m, gone := v.Member(joinedMember()), v.Member(statetest.JoinNodeID(3))
	if m.Address != "192.0.2.9:8444" || m.CommandVersion != 2 || m.Name == "" || gone.Status != entity.MemberRemoved || gone.RemovedAt != 60 ||
		v.Cluster().CommandVersion != 2 {
		t.Fatalf("got members %+v and %+v, cluster %+v, want the first named, at 192.0.2.9:8444 and version 2, "+
			"the second removed at 60, and cluster version 2", m, gone, v.Cluster())
	}
	// Both commands are idempotent, because the caller may have to retry them.
	mustApply(t, db, command.FinalizeVersion{Version: 2}, command.ResetMembers{Survivor: joinedMember(), At: 70})
	if v := NewView(db, 0); v.Member(statetest.JoinNodeID(3)).RemovedAt != 60 || len(v.ActiveMembers()) != 1 {
		t.Fatal("a removed member was removed again")
	}
}

func TestResetMembers(t *testing.T) {
	db := world(t)
	mustApply(t, db, joinRemainingNodes()...)
	mustApply(t, db, command.ResetMembers{Survivor: statetest.JoinNodeID(3), At: 60})
	v := NewView(db, 0)
	if m := v.Member(joinedMember()); m.Status != entity.MemberRemoved || m.RemovedAt != 60 || v.Member(statetest.JoinNodeID(3)).Status != entity.MemberActive {
		t.Fatalf("member: got %+v, want it removed at 60 and node 3 active", m)
	}
}

func TestResetMembersIsCountedSinceVersion4(t *testing.T) {
	for version, want := range map[uint32]uint32{3: 0, 4: 1} {
		db := finalizedAt(t, version)
		txn := db.Txn(true)
		put(txn, tableMembers, &entity.Member{ID: "survivor", Status: entity.MemberActive})
		txn.Commit()
		mustApply(t, db, command.ResetMembers{Survivor: "survivor", At: 60})
		if got := NewView(db, 0).Cluster().TimesForced; got != want {
			t.Errorf("version %d: forced %d times", version, got)
		}
	}
}
