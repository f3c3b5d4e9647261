package keyversions_test

import (
	"testing"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/usecase"
)

// Each way in which one administrator can stop decryption in a context is rejected, or an owner can undo it.
func TestInvariant17BlockingAKeyNeedsApprovalOrCanBeUndone(t *testing.T) {
	t.Parallel()
	w := testbed.NewEnrollFixture(t)
	e, ctx := w.Engine, t.Context()
	app := w.CreateApplication(enginetest.TenantID, "shop", contexts.ContextSpec{Name: "orders"})
	call := func() *usecase.Call {
		return &usecase.Call{Subject: &rbac.Subject{Kind: rbac.KindApplication, ID: app.ID, Tenant: app.Tenant, Credential: app.KeyID}}
	}
	admin, owner := func() *usecase.Call { return enginetest.UserCall("admin") }, func() *usecase.Call { return enginetest.UserCall("owner") }
	sealed, err := e.Encryption.Encrypt(ctx, call(), &encryption.EncryptRequest{Context: "orders", Plaintext: []byte("order")})
	w.Check(err)
	w.Apply(command.ChangeSettings{Tenant: app.Tenant, Settings: entity.Settings{
		Revision: 1, Approvals: []entity.ApprovalRule{{Act: entity.ActionDestroyKey, Approvers: 1}},
	}})
	grant := func(c *usecase.Call, grants ...entity.Grant) error {
		change := applications.ApplicationChange{Grants: grants, IsCurrent: testbed.JustRead}
		return testbed.ErrorOf(e.Applications.ChangeApplication(ctx, c, app.ID, change))
	}
	decrypts := func() bool {
		return testbed.ErrorOf(e.Encryption.Decrypt(ctx, call(), &encryption.DecryptRequest{Context: "orders", Ciphertext: sealed.Ciphertext})) == nil
	}
	status := func(s entity.Status) error {
		return testbed.ErrorOf(w.State.Propose(ctx, command.SetContextStatus{Tenant: app.Tenant, Name: "orders", Status: s}))
	}
	for _, c := range []struct {
		name        string
		block, undo func() error
	}{
		{"disabled context", func() error { return status(entity.Disabled) }, func() error { return status(entity.Enabled) }},
		{
			"suspension", func() error { return testbed.ErrorOf(e.KeyVersions.SuspendVersion(ctx, admin(), sealed.KeyID, "")) },
			func() error { return testbed.ErrorOf(e.KeyVersions.ResumeVersion(ctx, owner(), sealed.KeyID, "")) },
		},
		{"minimum version", func() error {
			w.Check(testbed.ErrorOf(e.Contexts.RotateContext(ctx, admin(), "orders")))
			return testbed.Second(e.KeyVersions.SetContextMinimum(ctx, admin(), "orders", 2))
		}, func() error { return testbed.Second(e.KeyVersions.SetContextMinimum(ctx, owner(), "orders", 1)) }},
		{"deleted context", func() error {
			w.Check(grant(admin()))
			if e.Contexts.DeleteContext(ctx, admin(), "orders") == nil {
				t.Error("a context with keys was deleted")
			}
			return nil
		}, func() error { return grant(owner(), app.Grants...) }},
		{
			"compromise", func() error {
				return testbed.ErrorOf(e.KeyVersions.CompromiseVersion(ctx, admin(), sealed.KeyID, "leaked"))
			},
			func() error {
				return grant(owner(), entity.Grant{Context: "orders", Decrypt: true, Compromised: true})
			},
		},
	} {
		if err := c.block(); err != nil || decrypts() {
			t.Errorf("%s did not stop decryption: %v", c.name, err)
		}
		if err := c.undo(); err != nil || !decrypts() {
			t.Errorf("%s was not undone: %v", c.name, err)
		}
	}
	if d, err := e.KeyVersions.DestroyVersion(ctx, admin(), sealed.KeyID, "retired", nil); err != nil || d.Approval == nil || !decrypts() {
		t.Errorf("a destruction did not wait for approval: %v", err)
	}
}

func TestInvariant17ShorterWaitingPeriodSparesRunningOnes(t *testing.T) {
	t.Parallel()
	n := enginetest.New(t)
	wait := func(revision uint32, days int64) command.Command {
		return command.ChangeSettings{Tenant: enginetest.TenantID, Settings: entity.Settings{Revision: revision, DestroyWait: days * testbed.Day.Milliseconds()}}
	}
	n.AddKMIPObject("array", "id", enginetest.KMIPKey())
	record := n.State.View().Tenant(enginetest.TenantID).KMIPObject("id")
	locked := *record.KMIP
	locked.Sensitive = true
	n.Apply(wait(1, 30), command.UpdateKMIPObject{Secret: record.SecretRef, Object: locked, At: enginetest.Start},
		command.DestroyKMIPObject{Secret: record.SecretRef, At: enginetest.Start, Wait: 30 * testbed.Day.Milliseconds()}, wait(2, 1))
	for days, want := range map[int64]int{29: 0, 30: 2} {
		if due := n.State.View().DueBy(enginetest.TenantID, enginetest.Start+days*testbed.Day.Milliseconds()); len(due) != want {
			t.Errorf("%d records are due after %d days, want %d", len(due), days, want)
		}
	}
}
