package state

import (
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// TestApplyTracedInOneTransaction checks that each command of a batch gets only its own writes, even if it undoes
// those of an earlier one.
func TestApplyTracedInOneTransaction(t *testing.T) {
	db := New()
	statetest.MustApply(t, db, Apply, statetest.World()...)
	before, txn := NewView(db, 0), db.Txn(true)
	apply := func(c command.Command) (old, next *entity.User) {
		t.Helper()
		var trace command.Trace
		if out := ApplyTraced(txn, 7, c, &trace); out.Refused != 0 || trace.Index != 7 || len(trace.Writes) != 1 {
			t.Fatalf("%T: got %+v, %+v, want success and a trace of one write at index 7", c, out, trace)
		}
		old, _ = trace.Writes[0].Old.(*entity.User)
		next, _ = trace.Writes[0].New.(*entity.User)
		return old, next
	}
	id := statetest.UserID("ten-a", 9)
	none, created := apply(statetest.User("ten-a", 9, entity.Viewer))
	old, promoted := apply(command.SetUserRoles{Tenant: "ten-a", User: id, Roles: []entity.Role{entity.Developer}})
	if none != nil || old != created || !old.Has(entity.Viewer) || !promoted.Has(entity.Developer) {
		t.Errorf("created %v from %v, then changed %v to %v", created, none, old, promoted)
	}
	var removed []any
	for _, w := range ViewInTxn(txn, 7).WritesTo(before) {
		if w.Old != w.New {
			removed = append(removed, w.Old, w.New)
		}
	}
	if len(removed) != 2 || removed[0] != promoted || removed[1] != nil {
		t.Errorf("a restore would write %v", removed)
	}
	if old, gone := apply(command.DeleteUser{Tenant: "ten-a", User: id}); old != promoted || gone != nil {
		t.Errorf("deleted %v, leaving %v", old, gone)
	}
}

// Tracing examines every tracked change, so keeping those of earlier commands would make a batch's cost quadratic.
func TestApplyTracedDoesNotRevisitEarlierCommands(t *testing.T) {
	db := New()
	statetest.MustApply(t, db, Apply, statetest.World()...)
	txn := db.Txn(true)
	defer txn.Abort()

	ApplyTraced(txn, 7, statetest.User("ten-a", 8, entity.Viewer), new(command.Trace))
	first := len(txn.Changes())

	ApplyTraced(txn, 8, statetest.User("ten-a", 9, entity.Viewer), new(command.Trace))
	if second := len(txn.Changes()); first == 0 || second != first {
		t.Errorf("got %d and %d tracked changes, want the same positive number for both commands", first, second)
	}
}
