package state

import (
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
)

// addClusterSettings stores settings and a pending request, whatever the protocol version.
func addClusterSettings(txn *memdb.Txn) {
	put(txn, tableClusterSettings, new(statetest.NewClusterSettings(1, "").Settings))
	put(txn, tableSettingsRequests, new(statetest.NewSettingsRequest(2, userOf(txn, "ten-a", statetest.UserID("ten-a", 1))).Request))
}

func TestClusterSettingsFollowTheirRevision(t *testing.T) {
	db := withOperators(t)
	edit(db, func(txn *memdb.Txn) { setVersion(txn, 5) })
	for i, c := range []struct {
		command command.Command
		want    fault.Kind
	}{
		{statetest.NewClusterSettings(2, statetest.UserID("ten-a", 1)), fault.Conflict},
		{statetest.NewClusterSettings(1, statetest.UserID("ten-a", 5)), fault.Malformed}, // not an operator
		{statetest.NewClusterSettings(1, ""), 0},
		{statetest.NewClusterSettings(1, ""), fault.Conflict},
		{statetest.NewClusterSettings(2, ""), fault.Malformed},
	} {
		if out := applyAll(t, db, c.command)[0]; out.Refused != c.want {
			t.Errorf("command %d: %+v", i, out)
		}
	}
	if got := NewView(db, 0).ClusterSettings().CurrentRevision(); got != 1 {
		t.Errorf("revision %d", got)
	}
}

func TestClusterSettingsNeedASecondApprover(t *testing.T) {
	db := withOperators(t)
	edit(db, func(txn *memdb.Txn) { setVersion(txn, 5) })
	one, two := statetest.UserID("ten-a", 1), statetest.UserID("ten-a", 2)
	request := statetest.NewSettingsRequest(1, tenantA(db).User(one))
	decide := func(by string, approve bool, at int64) command.Command {
		return command.DecideClusterSettings{ID: statetest.SettingsRequestOne, Approve: approve, By: by, At: at}
	}
	for i, c := range []struct {
		command command.Command
		want    string
	}{
		{statetest.NewClusterSettings(1, one), "second approver"},
		{request, ""},
		{decide(one, true, 200), "second approver"},
		{decide(statetest.UserID("ten-a", 5), true, 200), "not valid"},
		{decide(two, true, statetest.ExpiryTime), "not pending"},
		{decide(one, false, 200), ""},
		{decide(two, true, 200), "not pending"},
		{request, ""},
		{decide(two, true, 200), ""},
		{decide(two, true, 200), "not pending"},
	} {
		if out := applyAll(t, db, c.command)[0]; (out.Refused == 0) != (c.want == "") || !strings.Contains(out.Detail, c.want) {
			t.Errorf("command %d: %+v", i, out)
		}
	}
	if s := NewView(db, 0).ClusterSettings(); s == nil || s.ChangedBy != one || s.ApprovedBy != two {
		t.Errorf("stored %+v", s)
	}
}
