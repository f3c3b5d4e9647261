package kmipobjects_test

import (
	"testing"
	"time"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/service/kmipobjects"
)

func TestOnlyAuthorizedAttemptsCount(t *testing.T) {
	f := newFixture(t)
	f.addStore(enginetest.TenantID, "other", true)
	id := f.key()
	m := auditquery.OfSecretVersion(f.State.View().Tenant(enginetest.TenantID).SecretVersion("db", id, 1))
	activity := func() auditquery.Activity {
		return f.Engine.Audit.Evidence(t.Context(), enginetest.TenantID, []auditquery.Material{m}).Of(m)
	}

	f.describe(id)
	_, _ = f.as("stranger", grant("other", true, true)).get(id)
	_, _ = f.as("creator", grant("db", false, true)).get(id)
	if a := activity(); !a.QuietAt().IsZero() {
		t.Errorf("got %+v, want no activity", a)
	}

	f.material(id)
	f.Check(f.destroy(id))
	f.Clock.Advance(time.Hour)
	_, _ = f.get(id)
	if a := activity(); a.LastUser != "writer" || a.LastAttempter != "writer" || a.LastAttempt.Sub(a.LastUse) != time.Hour {
		t.Errorf("got %+v, want a use and a later attempt", a)
	}
}

func TestSearchThatMissesADestroyedObjectCounts(t *testing.T) {
	f := newFixture(t)
	f.addStore(enginetest.TenantID, "other", true)
	id := f.key(named("disk"))
	m := auditquery.OfSecretVersion(f.State.View().Tenant(enginetest.TenantID).SecretVersion("db", id, 1))

	wantAttempt := func(name string, want bool, request func()) {
		t.Helper()
		f.Clock.Advance(time.Hour)
		request()

		a := f.Engine.Audit.Evidence(t.Context(), enginetest.TenantID, []auditquery.Material{m}).Of(m)
		if counted := a.LastAttempt.UnixMilli() == f.now(); counted != want || !a.LastUse.IsZero() {
			t.Errorf("%s: got %+v, want an attempt: %v", name, a, want)
		}
	}
	locate := func(as *fixture, q kmipobjects.Query) func() { return func() { _, _ = as.locate(q) } }
	byName := kmipobjects.Query{Name: "disk", Match: func(o kmipobjects.Object) bool { return !o.Destroyed() }}

	wantAttempt("found", false, locate(f, byName))
	f.Check(f.destroy(id))
	wantAttempt("by name", true, locate(f, byName))
	wantAttempt("by ID", true, locate(f, kmipobjects.Query{ID: id}))
	wantAttempt("attributes", true, func() { f.describe(id) })
	wantAttempt("list", false, locate(f, kmipobjects.Query{}))
	wantAttempt("other criteria", false, locate(f, kmipobjects.Query{Name: "disk", Match: func(kmipobjects.Object) bool { return false }}))
	wantAttempt("without permission", false, locate(f.as("stranger", grant("other", true, true)), byName))

	f.key(named("disk"))
	wantAttempt("replaced", false, locate(f, byName))
}
