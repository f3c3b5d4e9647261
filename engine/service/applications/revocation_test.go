package applications_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/access/incident"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/incidents"
	"cryptoserve/engine/usecase"
)

func TestRevokedKMIPClientResumesOnlyWithANewKey(t *testing.T) {
	t.Parallel()
	w := testbed.NewEnrollFixture(t)
	stolen := w.Enroll(applications.KMIPEnrollment{Name: "db", KMIPCredential: w.Fresh()})
	id := stolen.Application.ID

	w.Check(w.Engine.Authn.RevokeTokens(t.Context(), enginetest.UserCall("admin"), id, false))

	_, err := w.Engine.Applications.RenewKMIPClient(t.Context(), enginetest.UserCall("admin"), id, applications.KMIPCredential{})
	w.WantFault(err, fault.Conflict, "generate a new key")

	renewed := w.Renew(id, w.Fresh())
	if w.Owner(stolen.Certificate) != nil {
		t.Error("the revoked certificate authenticates")
	}
	if app := w.Owner(renewed.Certificate); app == nil || app.ID != id || len(renewed.Grants) != 1 {
		t.Errorf("the new certificate authenticates %+v, want %s with its grant", app, id)
	}
}

func TestRevocationAtVersion8IsCompleteOrFails(t *testing.T) {
	t.Parallel()
	for name, revoke := range map[string]func(w *testbed.Fixture, c *usecase.Call, id string, keepKeys bool) error{
		"revoke": func(w *testbed.Fixture, c *usecase.Call, id string, keepKeys bool) error {
			return w.Engine.Authn.RevokeTokens(t.Context(), c, id, keepKeys)
		},
		"incident": func(w *testbed.Fixture, c *usecase.Call, id string, keepKeys bool) error {
			options := incidents.ApplicationIncident{KeepKeys: keepKeys}
			return testbed.ErrorOf(w.Engine.Incidents.ContainApplication(t.Context(), c, id, options, usecase.AnyPlan))
		},
	} {
		w := testbed.New(t, testbed.AtProtocol(8))
		owner := w.NewUserSubject(w.Tenant, "olga", entity.Owner)
		create := func(spec applications.ApplicationSpec) string {
			app, err := w.Engine.Applications.CreateApplication(t.Context(), testbed.CallOf(owner), spec)
			w.Check(err)
			return app.ID
		}
		revoked := func(id string) bool { return w.Engine.Authn.Application(id).WasRevoked() }
		pinned := create(applications.ApplicationSpec{Name: "pinned", Key: testbed.PinnedCertificate})
		plain := create(applications.ApplicationSpec{Name: "plain"})

		if err := revoke(w, testbed.CallOf(owner), pinned, false); !errors.Is(err, fault.Conflict) || revoked(pinned) {
			t.Errorf("%s with a certificate: got %v, want a conflict and no change", name, err)
		}
		if err := revoke(w, testbed.CallOf(owner), pinned, true); err != nil || !revoked(pinned) {
			t.Errorf("%s that keeps the certificate: got %v, want a revocation", name, err)
		}
		if err := revoke(w, testbed.CallOf(owner), plain, false); err != nil || !revoked(plain) {
			t.Errorf("%s without a certificate: got %v, want a revocation", name, err)
		}
	}
}

func TestIncidentAtVersion8DisablesAndListsTheKey(t *testing.T) {
	t.Parallel()
	w := testbed.New(t, testbed.AtProtocol(8))
	owner := w.NewUserSubject(w.Tenant, "olga", entity.Owner)
	spec := applications.ApplicationSpec{Name: "pinned", Key: testbed.PinnedCertificate}
	app, err := w.Engine.Applications.CreateApplication(t.Context(), testbed.CallOf(owner), spec)
	w.Check(err)

	namesCertificate := func(i incident.Item) bool { return strings.Contains(i.Description, "certificate") }
	for _, seen := range []string{"", usecase.AnyPlan} {
		options := incidents.ApplicationIncident{Disable: true}
		plan, err := w.Engine.Incidents.ContainApplication(t.Context(), testbed.CallOf(owner), app.ID, options, seen)
		w.Check(err)

		if slices.ContainsFunc(plan.Revoked, namesCertificate) || !slices.ContainsFunc(plan.Unchanged, namesCertificate) {
			t.Errorf("got %+v, want the certificate listed as remaining", plan)
		}
	}

	if got := w.Engine.Authn.Application(app.ID); got.Status != entity.Disabled || !got.WasRevoked() {
		t.Errorf("got %+v, want it disabled and revoked", got)
	}
}
