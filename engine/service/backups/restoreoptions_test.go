package backups_test

import (
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/transit"
)

func TestApprovalBindsKeyChoices(t *testing.T) {
	t.Parallel()
	k := newSite(t, withDualControl)
	alice := k.Account(k.Tenant, "alice", entity.Operator)
	bob := k.Account(k.Tenant, "bob", entity.Operator)
	createKeys := func() {
		k.CreateTransitKey(transit.KeySpec{Name: "t-a"})
		k.CreateTransitKey(transit.KeySpec{Name: "t-b"})
	}
	lost := k.lose(createKeys)
	k.fork()
	createKeys()

	preview, err := k.Engine.Backups.RehearseBackup(t.Context(), k.SignedIn(alice), lost, backups.RestoreSpec{})
	k.Check(err)
	choices := preview.Report.Plan.Choices
	if len(choices) != 2 {
		t.Fatalf("the choices are %+v, want one for each key", choices)
	}
	a, b := choices[0].Key, choices[1].Key
	restore := func(user *entity.User, keys ...string) error {
		in := backups.RestoreSpec{UseBackupKeys: keys}
		return testbed.Second(k.Engine.Backups.RestoreBackup(t.Context(), k.SignedIn(user), lost, in))
	}

	k.WantRejected(restore(alice, a, b), fault.Forbidden, "second approver")
	for _, other := range [][]string{nil, {a}, {entity.AllKeys}} {
		k.WantRejected(restore(bob, other...), fault.Forbidden, "second approver")
	}
	k.Check(restore(bob, b, a, b)) // neither order nor repetition matters
}

func TestRejectedRestoreCannotBeApproved(t *testing.T) {
	t.Parallel()
	k := newSite(t, withDualControl)
	alice := k.Account(k.Tenant, "alice", entity.Operator)
	bob := k.Account(k.Tenant, "bob", entity.Operator)
	lost := k.lose(func() { k.CreateTransitKey(transit.KeySpec{Name: "t-a"}) })
	k.fork()
	restore := func(user *entity.User) error {
		in := backups.RestoreSpec{IgnoreProblems: true}
		return testbed.Second(k.Engine.Backups.RestoreBackup(t.Context(), k.SignedIn(user), lost, in))
	}

	k.WantRejected(restore(alice), fault.Forbidden, "second approver")
	k.WantRejected(restore(alice), fault.Forbidden, "second approver")
	list, err := k.Engine.Confirmation.ClusterRequests(t.Context(), k.SignedIn(bob))
	if err != nil || len(list) != 1 || !list[0].Restore.IgnoreProblems || k.Engine.Confirmation.CountPending() != 1 {
		t.Fatalf("got %+v, %v, want one request with its options", list, err)
	}
	k.Check(k.Engine.Confirmation.RejectClusterRequest(t.Context(), k.SignedIn(bob), list[0].ID))
	k.WantRejected(restore(bob), fault.Forbidden, "second approver")
	k.Check(restore(alice))
	if n := k.Engine.Confirmation.CountPending(); n != 0 {
		t.Errorf("%d requests are pending after the restore, want 0", n)
	}
}
