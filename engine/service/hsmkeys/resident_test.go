package hsmkeys_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func TestResidentKeyCreationCleansUp(t *testing.T) {
	c := testbed.NewResidentCluster(t)
	info, err := c.Create("kept")
	if c.Require(err, fault.Unknown, 1); len(info.Warnings) != 1 || !info.Versions[0].Resident() {
		t.Errorf("got key %+v, want an HSM-resident version and 1 warning", info)
	}

	c.OnPeerCall = func() error { return errors.New("connection refused") }
	_, err = c.Create("unreachable")
	c.Require(err, fault.Unavailable, 1)

	c.OnPeerCall = nil
	c.State.OnPropose(func(context.Context) error { // the limit drops after the engine has checked it
		c.Apply(command.ChangeSettings{Tenant: enginetest.TenantID, Settings: entity.Settings{Revision: 1, ResidentKeyLimit: 1}})
		return nil
	})
	_, err = c.Create("rejected")
	c.Require(err, fault.Conflict, 1)
	c.State.OnPropose(nil)
	_, err = c.Engine.NamedKeys.RotateKey(t.Context(), c.Owner(), "kept")
	c.Require(err, fault.Conflict, 1)

	_, err = c.Engine.Tenants.ChangeSettings(t.Context(), c.Owner(), entity.Settings{Revision: 1, ResidentKeyLimit: 2}, "")
	c.Check(err)
	c.State.FailWrites(fault.LedgerUnavailable)
	_, err = c.Create("unknown")
	c.Require(err, fault.LedgerUnavailable, 2)
	c.State.FailWrites(nil)
	c.Require(c.Engine.Periodic.RunTasks(t.Context()), fault.Unknown, 2)
	orphans := c.Orphans()
	if len(orphans) != 1 || orphans[0].Creator != keys.ThisCluster {
		t.Fatalf("got orphans %+v, want one created by this cluster", orphans)
	}
	live := keys.ResidentLabel(info.Versions[0].Wrapped)
	c.Require(c.Engine.HSMKeys.DeleteOrphanedKey(t.Context(), c.Owner(), live, true), fault.Conflict, 2)
	c.Require(c.Engine.HSMKeys.DeleteOrphanedKey(t.Context(), c.Owner(), orphans[0].Label, false), fault.Unknown, 1)

	c.State.OnPropose(func(context.Context) error { // the new key's object exists, but its record does not
		c.State.OnPropose(nil)
		c.Require(c.Engine.HSMKeys.DeleteOrphanedKey(t.Context(), c.Owner(), c.Orphans()[0].Label, true), fault.Conflict, 2)
		return nil
	})
	_, err = c.Engine.NamedKeys.RotateKey(t.Context(), c.Owner(), "kept")
	c.Require(err, fault.Unknown, 2)
}

func TestResidentKeysAreVerifiedAndDeleted(t *testing.T) {
	c := testbed.NewResidentCluster(t)
	destroyed, err := c.Create("destroyed")
	c.Check(err)
	lost, err := c.Create("lost")
	c.Check(err)
	if c.Second.HSMKeys.VerifyHSMKeys(t.Context()); c.Second.HSMKeys.UnusableKeysFinding() != nil {
		t.Fatalf("unusable keys: got finding %+v, want none", c.Second.HSMKeys.UnusableKeysFinding())
	}

	id := destroyed.Record.ActiveKey
	_, err = c.Engine.KeyVersions.DeactivateVersion(t.Context(), c.Owner(), id, "")
	c.Check(err)
	_, err = c.Engine.KeyVersions.DestroyVersion(t.Context(), testbed.Forced(c.Owner()), id, "unused", nil)
	c.Check(err)
	c.Require(c.Engine.Periodic.RunTasks(t.Context()), fault.Unknown, 2)
	c.Clock.Advance(8 * 24 * time.Hour)
	if c.Require(c.Engine.Periodic.RunTasks(t.Context()), fault.Unknown, 1); len(c.State.View().KeyDeletions()) != 1 {
		t.Error("the deletion record did not wait for the second node")
	}
	if c.Require(c.Second.Periodic.RunTasks(t.Context()), fault.Unknown, 1); len(c.State.View().KeyDeletions()) != 0 {
		t.Error("the deletion record remains after every node has confirmed it")
	}

	label := keys.ResidentLabel(lost.Versions[0].Wrapped)
	c.Check(c.HSM.DropKey(t.Context(), label))
	c.Second.HSMKeys.VerifyHSMKeys(t.Context())
	if f := c.Second.HSMKeys.UnusableKeysFinding(); f == nil || !strings.Contains(f.Detail, label) {
		t.Errorf("unusable keys: got finding %+v, want one naming %s", f, label)
	}
	if list := c.Second.HSMKeys.LocalHSMKeys(t.Context()).Unusable; len(list) != 1 || list[0].Key != "lost" {
		t.Errorf("unusable keys: %+v", list)
	}
}

func TestForeignOrphanNeedsConfirmation(t *testing.T) {
	t.Parallel()
	n := enginetest.New(t)
	n.AddUser(entity.User{ID: testbed.ResidentOwner, Name: "owner", Roles: []entity.Role{entity.Owner, entity.Operator}})
	err := n.Engine.HSMKeys.DeleteOrphanedKey(t.Context(), enginetest.UserCall(testbed.ResidentOwner), enginetest.OrphanLabel, false)
	if !errors.Is(err, fault.Conflict) {
		t.Errorf("without the confirmation: %v", err)
	}
	n.Check(n.Engine.HSMKeys.DeleteOrphanedKey(t.Context(), enginetest.UserCall(testbed.ResidentOwner), enginetest.OrphanLabel, true))
}

func TestOnlyOperatorsRaiseResidentKeyLimit(t *testing.T) {
	t.Parallel()
	const plainOwner = "usr_0000000000000002"
	n := enginetest.New(t)
	n.AddUser(entity.User{ID: testbed.ResidentOwner, Name: "both", Roles: []entity.Role{entity.Owner, entity.Operator}})
	n.AddUser(entity.User{ID: plainOwner, Name: "owner", Roles: []entity.Role{entity.Owner}})
	var revision uint32
	for _, step := range []struct {
		user  string
		limit uint32
		want  fault.Kind
	}{
		{plainOwner, 1, fault.Unknown},
		{plainOwner, entity.DefaultResidentKeyLimit, fault.Unknown},
		{plainOwner, entity.DefaultResidentKeyLimit + 1, fault.Forbidden},
		{testbed.ResidentOwner, 1000, fault.Unknown},
		{plainOwner, 1000, fault.Unknown},
		{plainOwner, 500, fault.Unknown},
		{plainOwner, 501, fault.Forbidden},
	} {
		settings := entity.Settings{Revision: revision, ResidentKeyLimit: step.limit}
		_, err := n.Engine.Tenants.ChangeSettings(t.Context(), enginetest.UserCall(step.user), settings, "")
		if fault.Of(err) != step.want || step.want == fault.Unknown && err != nil {
			t.Fatalf("ChangeSettings, %+v: got %v, want %v", step, err, testbed.Outcome(step.want))
		}
		if err == nil {
			revision++
		}
	}
}
