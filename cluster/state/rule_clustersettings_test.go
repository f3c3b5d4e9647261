package state

import (
	"bytes"
	"crypto/sha256"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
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

func TestClusterSettingsMoveToAMasterKeyThatEveryMemberHolds(t *testing.T) {
	db := withOperators(t)
	under := func(generation uint32) []byte { return append(keys.Mark(generation), statetest.Fill(70, 9)...) }
	holders := []entity.MasterHolder{{Node: "standby", HeldAt: 1}}
	edit(db, func(txn *memdb.Txn) {
		setVersion(txn, 8)
		dropAll(txn, tableMembers, indexID)
		put(txn, tableMembers, &entity.Member{ID: "standby", Status: entity.MemberActive, Standby: true})
		put(txn, tableMasterKeys, &entity.MasterKey{Generation: 2, ActiveAt: 1, Holders: holders})
		put(txn, tableMasterKeys, &entity.MasterKey{Generation: 3, ActiveAt: 1, WaivedStandbys: []string{"standby"}})
		put(txn, tableMasterKeys, &entity.MasterKey{Generation: 4, ActiveAt: 1, Holders: holders, Tenant: "ten-a"})
		put(txn, tableMasterKeys, &entity.MasterKey{Generation: 5, ActiveAt: 1, Holders: holders, RetiredAt: 2})
		put(txn, tableMasterKeys, &entity.MasterKey{Generation: 6, Holders: holders})
	})

	first := statetest.NewClusterSettings(1, "")
	request := statetest.NewSettingsRequest(2, tenantA(db).User(statetest.UserID("ten-a", 1)))
	request.Request.Settings.Secrets = statetest.Fill(70, 2)
	mustApply(t, db, first, request)

	was := sha256.Sum256(first.Settings.Secrets)
	retired := request
	retired.Request.Settings.Secrets = under(5)
	for name, c := range map[string]command.Command{
		"the same generation":       command.ResealSettings{Was: was, Secrets: under(1)},
		"nothing":                   command.ResealSettings{Was: was, Secrets: keys.Mark(2)},
		"a waived standby lacks it": command.ResealSettings{Was: was, Secrets: under(3)},
		"a tenant's":                command.ResealSettings{Was: was, Secrets: under(4)},
		"retired":                   command.ResealSettings{Was: was, Secrets: under(5)},
		"not activated":             command.ResealSettings{Was: was, Secrets: under(6)},
		"a request under a retired": retired,
	} {
		if out := applyAll(t, db, c)[0]; out.Refused != fault.Conflict {
			t.Errorf("%s: got %+v, want a conflict", name, out)
		}
	}

	mustApply(t, db, command.ResealSettings{Was: was, Secrets: under(2)},
		command.ResealSettings{Was: was, Secrets: under(3)}, // outdated, so it does nothing
		command.ResealSettings{Was: sha256.Sum256(request.Request.Settings.Secrets), Secrets: under(2)})

	view, need := NewView(db, 0), keys.Need{What: keys.NeedSettings}
	if needs := view.MasterNeeds(0); needs[1][need] != 0 || needs[2][need] != 2 || view.ClusterSettings().Revision != 1 {
		t.Errorf("got the needs %v at revision %d, want both records under generation 2 at revision 1",
			needs, view.ClusterSettings().Revision)
	}

	approval := command.DecideClusterSettings{ID: request.Request.ID, Approve: true, By: statetest.UserID("ten-a", 2), At: 200}
	mustApply(t, db, approval)
	if s := NewView(db, 0).ClusterSettings(); s.Revision != 2 || !bytes.Equal(s.Secrets, under(2)) {
		t.Errorf("the approval stored %+v, want revision 2 under generation 2", s)
	}
	if !RemovesKeys(command.ResealSettings{}) {
		t.Error("the earlier form stays on disk")
	}
}
