package state

import (
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func departureOf(n int) command.SetUserDeparted {
	return command.SetUserDeparted{Tenant: "ten-a", User: statetest.UserID("ten-a", n), Departed: true, At: 200}
}

func TestDepartedApproverDoesNotCount(t *testing.T) {
	db := worldAtProtocol(t, 5)
	approve := func(n int) command.Outcome {
		return applyAll(t, db, command.DecideApproval{Tenant: "ten-a", ID: statetest.ApprovalOne, Decision: entity.Decision{
			User: statetest.UserID("ten-a", n), Approve: true, Reason: "agreed", At: 150,
		}})[0]
	}
	if out := approve(2); out.Approval != entity.ApprovalPending {
		t.Fatalf("vote: got %+v, want ApprovalPending", out)
	}
	mustApply(t, db, departureOf(2))
	if out := approve(3); out.Approval != entity.ApprovalPending {
		t.Errorf("the earlier approval still counts: %+v", out)
	}
	session := statetest.NewSession("ten-a", statetest.UserID("ten-a", 2), 77, 300, 400)
	if approve(2).Refused == 0 || applyAll(t, db, session)[0].Refused != fault.Unauthenticated {
		t.Error("the departed user can approve or log in")
	}
}

func TestDepartedOperatorDelaysDualControlForADay(t *testing.T) {
	const day = 24 * 60 * 60 * 1000
	db := withOperators(t)
	edit(db, func(txn *memdb.Txn) {
		replace(txn, tableCluster, first[entity.Cluster](txn, tableCluster, indexID, ""), func(n *entity.Cluster) { n.CommandVersion = 5 })
	})
	mustApply(t, db, departureOf(2), statetest.Changed(departureOf(3), func(c *command.SetUserDeparted) { c.At += day }))
	txn := db.Txn(false)
	stayed, left := userOf(txn, "ten-a", statetest.UserID("ten-a", 1)), userOf(txn, "ten-a", statetest.UserID("ten-a", 2))
	if p := dualControl(txn, 199+day); p.Satisfied(nil, stayed) || p.Satisfied(left, stayed) || p.Satisfied(stayed, left) {
		t.Error("an operation is approved within a day of the departure")
	}
	if !dualControl(txn, 200+day).Satisfied(nil, stayed) {
		t.Error("the remaining operator still needs a second approver")
	}
}

func TestDepartureSurvivesARestore(t *testing.T) {
	db := stampedWorld(t)
	before := takeBackup(t, db)
	site := rebuiltFrom(t, before, "cls_new")
	mustApply(t, db, departureOf(5))
	for name, restored := range map[string]*memdb.MemDB{
		"newer backup": restoredDB(t, takeBackup(t, db), site), "older backup": restoredDB(t, before, db),
	} {
		if !NewView(restored, 0).User(statetest.UserID("ten-a", 5)).Departed {
			t.Errorf("%s: the user counts again", name)
		}
	}
}

func TestRestoreDisablesADepartedLastOwnerInOneRun(t *testing.T) {
	db := stampedWorld(t)
	for _, u := range tenantA(db).Users() {
		if u.Has(entity.Owner) && u.ID != statetest.UserID("ten-a", 1) {
			mustApply(t, db, command.DeleteUser{Tenant: "ten-a", User: u.ID})
		}
	}
	site := rebuiltFrom(t, takeBackup(t, db), "cls_new")
	var backup *Backup
	for _, lost := range []command.Command{departureOf(1), statusOf(1, entity.Disabled)} {
		mustApply(t, db, lost)
		backup = takeBackup(t, db)
		if lines, _ := changedBy(backup, NewView(site, 0)); !strings.Contains(strings.Join(lines, "\n"), "locked-out.md") {
			t.Errorf("after %T, the plan does not warn of the lockout: %q", lost, lines)
		}
	}
	restored := NewView(restoredDB(t, backup, site), 0)
	if u := restored.User(statetest.UserID("ten-a", 1)); !u.Departed || u.Status != entity.Disabled {
		t.Errorf("departed: %t, status: %v", u.Departed, u.Status)
	}
	if lines, n := changedBy(backup, restored); n != 0 {
		t.Errorf("a repeated restore changes %q", lines)
	}
}
