package applications_test

import (
	"errors"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/service/incidents"
	"cryptoserve/tools/dev/testenv"
)

// TestInvariant04ClientKeysEnd gives an application two client keys, one added by its creator and one by an
// administrator, and checks which of them each operation revokes. The operation runs while a second node is
// encrypting a stream for the first key.
func TestInvariant04ClientKeysEnd(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	a := testbed.NewAppFixture(t)
	ctx := t.Context()
	second, err := engine.New(engine.Config{HSM: a.HSM, Store: a.Store, AuditLog: a.Audit, Now: a.Now})
	a.Check(err)
	defer second.Close()
	rotate := func(in authn.Rotation) func(string, *rbac.Subject) error {
		return func(id string, _ *rbac.Subject) error {
			return testbed.ErrorOf(a.Engine.Authn.RotateTokens(ctx, testbed.CallOf(a.Owner), id, in))
		}
	}
	for _, c := range []struct {
		name                   string
		run                    func(application string, creator *rbac.Subject) error
		creatorKept, adminKept bool
	}{
		{"remove", func(id string, _ *rbac.Subject) error {
			return a.Engine.Applications.RemoveClientKey(ctx, testbed.CallOf(a.Owner), id, entity.ClientKeyID(testbed.NewClientKeySpec(1).PublicKey))
		}, false, true},
		{"rotate", rotate(authn.Rotation{ClientKey: testbed.NewClientKeySpec(3)}), false, false},
		{"overlap", rotate(authn.Rotation{ClientKey: testbed.NewClientKeySpec(3), KeepClientKeys: true}), true, true},
		{"revoke", func(id string, _ *rbac.Subject) error {
			return a.Engine.Authn.RevokeTokens(ctx, testbed.CallOf(a.Owner), id, false)
		}, false, false},
		{"disable", func(id string, _ *rbac.Subject) error {
			return testbed.ErrorOf(a.Engine.Applications.SetApplicationStatus(ctx, testbed.CallOf(a.Owner), id, entity.Disabled))
		}, false, false},
		{"delete", func(id string, _ *rbac.Subject) error {
			return a.Engine.Applications.DeleteApplication(ctx, testbed.CallOf(a.Owner), id)
		}, false, false},
		{"incident", func(id string, _ *rbac.Subject) error {
			plan, err := a.Engine.Incidents.ContainApplication(ctx, testbed.CallOf(a.Owner), id, incidents.ApplicationIncident{}, "")
			if err != nil {
				return err
			}
			return testbed.ErrorOf(a.Engine.Incidents.ContainApplication(ctx, testbed.CallOf(a.Owner), id, incidents.ApplicationIncident{}, plan.Digest()))
		}, false, false},
		{"offboard-creator", func(_ string, creator *rbac.Subject) error {
			return a.ContainUser(creator, incidents.UserIncident{Offboard: true, Revoke: true})
		}, false, false},
		{"offboard-without-revoking", func(_ string, creator *rbac.Subject) error {
			return a.ContainUser(creator, incidents.UserIncident{Offboard: true})
		}, true, true},
		// This case is last because it revokes the administrator's session.
		{"offboard-administrator", func(string, *rbac.Subject) error {
			return a.ContainUser(a.Admin, incidents.UserIncident{Offboard: true, Revoke: true})
		}, true, false},
	} {
		creator := a.NewUserSubject(a.Tenant, c.name, entity.Developer)
		app := a.Create(creator, applications.ApplicationSpec{Name: c.name, Grants: testbed.FullGrants("open")})
		streaming := a.AddClientKey(creator, app, 1)
		kept := map[*rbac.Subject]bool{streaming: c.creatorKept, a.AddClientKey(a.Admin, app, 2): c.adminKept}
		for s := range kept {
			if err := a.EncryptAs(s); err != nil { // caches the authorization
				t.Fatalf("%s: %v", c.name, err)
			}
		}
		err := a.EncryptStreamAs(second, streaming, func() {
			if err := c.run(app.ID, creator); err != nil {
				t.Errorf("%s: got %v, want no error", c.name, err)
			}
		})
		if c.creatorKept && err != nil || !c.creatorKept && !errors.Is(err, fault.Unauthenticated) {
			t.Errorf("%s: stream: %v, want complete = %t", c.name, err, c.creatorKept)
		}
		for s, want := range kept {
			if err := a.EncryptAs(s); want && err != nil || !want && !errors.Is(err, fault.Unauthenticated) {
				t.Errorf("%s: key %s: %v, want valid = %t", c.name, s.Credential, err, want)
			}
		}
	}
}

// A key that is added after a revocation must work immediately, although its client backdates tokens.
func TestClientKeyIgnoresRevocationTime(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
	if err := a.Engine.Authn.RevokeTokens(t.Context(), testbed.CallOf(a.Developer), a.Mine.ID, false); err != nil {
		t.Fatal(err)
	}
	s := a.AddClientKey(a.Developer, a.Mine, 1)
	var err error
	records := a.Records(func() { err = a.EncryptAs(s) })
	if err != nil || records[len(records)-1].Credential != s.Credential {
		t.Errorf("got %v and audit records %+v, want success, with the caller's credential in the last record",
			err, records)
	}
}

func TestClientKeyLimit(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
	register := func(n byte) (*entity.Application, string) {
		t.Helper()
		spec := testbed.NewClientKeySpec(n)
		out, err := a.Engine.Applications.RegisterApplication(t.Context(), testbed.CallOf(a.Developer), applications.RegisterSpec{Name: "job", ClientKey: spec})
		if err != nil {
			t.Fatal(err)
		}
		return out.Application, spec.IDIn(a.Engine.Authn.Application(out.Application.ID))
	}
	app, first := register(0)
	if _, second := register(1); first == "" || second == "" || first == second {
		t.Fatalf("registered keys %q and %q", first, second)
	}
	for n := range byte(entity.MaxClientKeys) { // adding the first two again changes nothing
		a.AddClientKey(a.Developer, app, n)
	}
	_, err := a.Engine.Applications.AddClientKey(t.Context(), testbed.CallOf(a.Admin), app.ID, *testbed.NewClientKeySpec(0))
	if !errors.Is(err, fault.Conflict) {
		t.Errorf("adding another user's key again: %v", err)
	}
	_, err = a.Engine.Applications.AddClientKey(t.Context(), testbed.CallOf(a.Developer), app.ID, *testbed.NewClientKeySpec(200))
	if !errors.Is(err, fault.Conflict) {
		t.Errorf("adding a key beyond the limit: %v", err)
	}
	if _, id := register(201); id != "" {
		t.Errorf("registration added key %s beyond the limit", id)
	}
}
