package tenants_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/tenants"
	"cryptoserve/engine/usecase"
)

const testDay = 24 * time.Hour

func TestTenantPermissions(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	ctx := t.Context()
	acme := w.NewTenant("acme")
	hash := byte(0)
	invite := func() tenants.OwnerInvitation {
		hash++
		return tenants.OwnerInvitation{Email: "o@acme.example", Hash: [32]byte{hash}}
	}
	useCases := []struct {
		action  rbac.Action
		auditor bool
		run     func(*usecase.Call) error
	}{
		{rbac.ListTenants, true, func(c *usecase.Call) error { _, err := testbed.ListAll(w.Engine.Tenants.Tenants)(ctx, c); return err }},
		{rbac.CreateTenant, false, func(c *usecase.Call) error {
			_, _, err := w.Engine.Tenants.CreateTenant(ctx, c, "new", invite())
			return err
		}},
		{rbac.CreateTenant, false, func(c *usecase.Call) error {
			_, _, err := w.Engine.Tenants.InviteOwner(ctx, c, "acme", invite())
			return err
		}},
		{rbac.DisableTenant, false, func(c *usecase.Call) error {
			_, err := w.Engine.Tenants.SetTenantStatus(ctx, c, "acme", entity.Disabled)
			return err
		}},
		{rbac.EnableTenant, false, func(c *usecase.Call) error {
			_, err := w.Engine.Tenants.SetTenantStatus(ctx, c, acme, entity.Enabled)
			return err
		}},
		{rbac.DeleteTenant, false, func(c *usecase.Call) error {
			_, _, err := w.Engine.Tenants.DeleteTenant(ctx, c, acme, tenants.TenantDeletion{})
			return err
		}},
		{rbac.RestoreTenant, false, func(c *usecase.Call) error { _, err := w.Engine.Tenants.RestoreTenant(ctx, c, "acme"); return err }},
	}
	owner, admin := w.NewUserSubject(w.Tenant, "ow", entity.Owner), w.NewUserSubject(w.Tenant, "ad", entity.Admin)
	auditor, operator := w.NewUserSubject(w.Tenant, "au", entity.Auditor), w.NewUserSubject(w.Tenant, "op", entity.Operator)
	for _, u := range useCases {
		for _, by := range []struct {
			name string
			call *usecase.Call
			want fault.Kind
		}{
			{"nobody", testbed.CallOf(nil), fault.Unauthenticated}, {"an application", w.Call(), fault.Forbidden}, {"an owner", testbed.CallOf(owner), fault.Forbidden},
			{"an admin", testbed.CallOf(admin), fault.Forbidden}, {"an auditor", testbed.CallOf(auditor), fault.Forbidden}, {"an operator", testbed.CallOf(operator), fault.Unknown},
		} {
			want := by.want
			if by.name == "an auditor" && u.auditor {
				want = fault.Unknown
			}
			var err error
			records := testbed.MainRecords(w.Records(func() { err = u.run(by.call) }))
			if fault.Of(err) != want {
				t.Errorf("%s by %s: %v, want %v", u.action, by.name, err, want)
			}
			results := []audit.Result{audit.Denied}
			switch {
			case want == fault.Unknown && u.action == rbac.ListTenants:
				results = []audit.Result{audit.Success}
			case want == fault.Unknown:
				results = []audit.Result{audit.Started, audit.Success}
			}
			var got []audit.Result
			for _, r := range records {
				got = append(got, r.Result)
				if r.Action != string(u.action) {
					t.Errorf("%s by %s: recorded as %s", u.action, by.name, r.Action)
				}
			}
			if !slices.Equal(got, results) {
				t.Errorf("%s by %s: recorded %v, want %v", u.action, by.name, got, results)
			}
		}
	}
}

// TestFirstOwner checks that a tenant's first owner joins through an operator's invitation.
func TestFirstOwner(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	operator := testbed.CallOf(w.NewUserSubject(w.Tenant, "op", entity.Operator))
	tenant, invitation, err := w.Engine.Tenants.CreateTenant(t.Context(), operator, "acme", tenants.OwnerInvitation{Hash: [32]byte{1}})
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(invitation.Roles, []entity.Role{entity.Owner}) || invitation.Tenant != tenant.ID || invitation.CreatedBy != operator.Subject.ID ||
		time.UnixMilli(invitation.ExpiresAt).Sub(time.UnixMilli(invitation.CreatedAt)) != 7*testDay {
		t.Errorf("got invitation %+v, want the operator's 7-day owner invitation to %s", invitation, tenant.ID)
	}
	// Issue a second invitation, as if the first was lost.
	if _, _, err := w.Engine.Tenants.InviteOwner(t.Context(), operator, "acme", tenants.OwnerInvitation{Hash: [32]byte{2}}); err != nil {
		t.Fatal(err)
	}
	user := entity.User{ID: "user_first", Name: "first", CreatedAt: time.Now().UnixMilli()}
	if _, err := w.Store.Propose(t.Context(), command.AcceptInvitation{Hash: [32]byte{2}, User: user, At: time.Now().UnixMilli()}); err != nil {
		t.Fatal(err)
	}
	if u := w.Store.View().Tenant(tenant.ID).User("user_first"); u == nil || !u.Has(entity.Owner) {
		t.Errorf("the first owner is %+v", u)
	}
	if _, _, err := w.Engine.Tenants.InviteOwner(t.Context(), operator, "acme", tenants.OwnerInvitation{Hash: [32]byte{3}}); !errors.Is(err, fault.Conflict) {
		t.Errorf("a third invitation by the operator: %v", err)
	}
	for name, email := range map[string]string{"": "", "acme": "", "Acme": "", "a b": "", "tenant_1": "", "fine": "nobody", "fine2": "O <o@acme.example>"} {
		want := fault.Malformed
		if name == "acme" {
			want = fault.Conflict
		}
		_, _, err := w.Engine.Tenants.CreateTenant(t.Context(), operator, name, tenants.OwnerInvitation{Email: email, Hash: [32]byte{9}})
		if fault.Of(err) != want {
			t.Errorf("a tenant %q for %q: %v", name, email, err)
		}
	}
}

func TestOwnTenantIsSafe(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	operator := testbed.CallOf(w.NewUserSubject(w.Tenant, "op", entity.Operator))
	if _, err := w.Engine.Tenants.SetTenantStatus(t.Context(), operator, w.Tenant, entity.Disabled); !errors.Is(err, fault.Conflict) {
		t.Errorf("disabling the tenant: got %v, want %v", err, fault.Conflict)
	}
	if _, _, err := w.Engine.Tenants.DeleteTenant(t.Context(), operator, "first", tenants.TenantDeletion{}); !errors.Is(err, fault.Conflict) {
		t.Errorf("DeleteTenant: got %v, want %v", err, fault.Conflict)
	}
	if _, err := w.Engine.Tenants.SetTenantStatus(t.Context(), operator, "nobody", entity.Disabled); !errors.Is(err, fault.NotFound) {
		t.Errorf("a tenant that does not exist: %v", err)
	}
	if _, _, err := w.Engine.Tenants.DeleteTenant(t.Context(), operator, "no\x00body", tenants.TenantDeletion{}); !errors.Is(err, fault.NotFound) {
		t.Errorf("delete a tenant that does not exist: %v", err)
	}
}

// TestDisabledTenant checks that a disabled tenant loses all access until it is re-enabled.
func TestDisabledTenant(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	operator := testbed.CallOf(w.NewUserSubject(w.NewTenant("operators"), "op", entity.Operator))
	owner := w.NewUserSubject(w.Tenant, "ow", entity.Owner)
	w.MustEncrypt("user-pii", "p", "")
	if _, err := w.Engine.Tenants.SetTenantStatus(t.Context(), operator, "first", entity.Disabled); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Encrypt("user-pii", "p", ""); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("an application: %v", err)
	}
	if w.Engine.Authn.SessionSubject(owner.Session) != nil {
		t.Error("a session of it stands for somebody")
	}
	if _, err := w.Engine.Tenants.SetTenantStatus(t.Context(), operator, "first", entity.Enabled); err != nil {
		t.Fatal(err)
	}
	w.MustEncrypt("user-pii", "p", "")
}

// TestDeletionOfATenant checks that tenant deletion has a waiting period, can be canceled, and finally removes all
// data, including cached keys.
func TestDeletionOfATenant(t *testing.T) {
	t.Parallel()
	w := testbed.New(t, func(c *engine.Config) { c.DestroyMinimum = 7 * testDay })
	operators := w.NewTenant("operators")
	operator := func() *usecase.Call {
		return testbed.CallOf(w.NewUserSubject(operators, "op"+time.Now().String(), entity.Operator))
	}
	frame := w.MustEncrypt("user-pii", "p", "").Ciphertext
	days := func(n uint32) *uint32 { return &n }
	remove := func(wait *uint32) (*entity.Tenant, error) {
		tenant, waiting, err := w.Engine.Tenants.DeleteTenant(t.Context(), operator(), "first", tenants.TenantDeletion{WaitDays: wait})
		if waiting != nil {
			t.Error("it waits for approval")
		}
		return tenant, err
	}
	for _, n := range []uint32{0, 6, 367, 1 << 31} {
		if _, err := remove(days(n)); !errors.Is(err, fault.Malformed) {
			t.Errorf("in %d days: %v", n, err)
		}
	}
	tenant, err := remove(nil)
	if err != nil {
		t.Fatal(err)
	}
	if wait := time.UnixMilli(tenant.DeleteAt).Sub(w.Now()).Round(time.Hour); wait != 30*testDay || tenant.Status != entity.Disabled {
		t.Errorf("it is deleted in %v and %v until then", wait, tenant.Status)
	}
	if _, err := w.Engine.Tenants.SetTenantStatus(t.Context(), operator(), "first", entity.Enabled); !errors.Is(err, fault.Conflict) {
		t.Errorf("enabled while it waits: %v", err)
	}
	if _, err := w.Engine.Tenants.RestoreTenant(t.Context(), operator(), "first"); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Engine.Tenants.RestoreTenant(t.Context(), operator(), "first"); !errors.Is(err, fault.Conflict) {
		t.Errorf("restored twice: %v", err)
	}
	if _, err := w.Engine.Tenants.SetTenantStatus(t.Context(), operator(), "first", entity.Enabled); err != nil {
		t.Fatal(err)
	}
	if out, err := w.Decrypt("user-pii", frame, ""); err != nil || string(out.Plaintext) != "p" {
		t.Fatalf("after it was restored: %v", err)
	}

	if _, err := remove(days(7)); err != nil {
		t.Fatal(err)
	}
	purge := func() {
		t.Helper()
		if err := w.Engine.Tenants.PurgeTenants(t.Context()); err != nil {
			t.Error(err)
		}
	}
	w.Clock.Store(int64(6 * testDay))
	if records := w.Records(purge); len(records) != 0 || w.Store.View().TenantNamed("first") == nil {
		t.Errorf("a day too early: %d records", len(records))
	}
	w.Clock.Store(int64(7*testDay + time.Minute))
	cached := len(testbed.Keyring(w.Engine).CachedIDs())
	records := testbed.MainRecords(w.Records(purge))
	if len(records) != 2 || records[1].Action != string(rbac.PurgeTenant) || records[1].Result != audit.Success || records[1].Resource != w.Tenant {
		t.Errorf("got audit records %+v, want 2, ending in a successful purge of %s", records, w.Tenant)
	}
	w.Engine.Periodic.MaintainCaches() // once a second
	if cached == 0 || len(testbed.Keyring(w.Engine).CachedIDs()) != 0 {
		t.Errorf("%d keys were in memory, and %d are", cached, len(testbed.Keyring(w.Engine).CachedIDs()))
	}
	view := w.Store.View()
	if view.TenantNamed("first") != nil || len(view.Tenant(w.Tenant).Versions()) != 0 || view.Application(w.App.ID) != nil {
		t.Error("something of the tenant is left")
	}
	if _, err := w.Decrypt("user-pii", frame, ""); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("Decrypt: got %v, want %v", err, fault.Unauthenticated)
	}
	if records := w.Records(purge); len(records) != 0 {
		t.Errorf("the second time: %d records", len(records))
	}
}

// Deletion needs approval from the tenant's own users if its settings require it.
func TestDeletionWithApproval(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	operator := testbed.CallOf(w.NewUserSubject(w.NewTenant("operators"), "op", entity.Operator))
	settings := entity.Settings{Revision: 1, Approvals: []entity.ApprovalRule{{Act: entity.ActionDeleteTenant, Approvers: 1}}}
	if _, err := w.Store.Propose(t.Context(), command.ChangeSettings{Tenant: w.Tenant, Settings: settings}); err != nil {
		t.Fatal(err)
	}
	owner := w.NewUserSubject(w.Tenant, "ow", entity.Owner)
	_, waiting, err := w.Engine.Tenants.DeleteTenant(t.Context(), operator, "first", tenants.TenantDeletion{Reason: "over"})
	if err != nil || waiting == nil || waiting.Tenant != w.Tenant || waiting.Reason != "over" || waiting.Required != 1 {
		t.Fatalf("DeleteTenant: got %+v, %v, want a request for 1 approval in %s with the reason 'over'",
			waiting, err, w.Tenant)
	}
	if r := w.Audit.Last.Load(); r.Cause != "approval-asked" || r.Resource != w.Tenant {
		t.Errorf("got audit record %+v, want cause approval-asked for %s", r, w.Tenant)
	}
	if record := w.Store.View().TenantNamed("first"); record.Status != entity.Enabled || record.DeleteAt != 0 {
		t.Error("it has begun")
	}
	out, err := w.Store.Propose(t.Context(), command.DecideApproval{
		Tenant: w.Tenant, ID: waiting.ID, Decision: entity.Decision{User: owner.ID, At: time.Now().UnixMilli(), Approve: true},
	})
	if err != nil || out.Approval != entity.ApprovalExecuted {
		t.Fatalf("decision: got %v, %v, want the approval executed", out, err)
	}
	if record := w.Store.View().TenantNamed("first"); record.Status != entity.Disabled || record.DeleteAt == 0 {
		t.Error("it has not begun")
	}
}
