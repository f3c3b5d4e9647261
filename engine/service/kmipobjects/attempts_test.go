package kmipobjects_test

import (
	"testing"
	"time"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/service/auditquery"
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
