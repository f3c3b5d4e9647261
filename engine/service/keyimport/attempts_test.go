package keyimport_test

import (
	"testing"
	"time"

	"cryptoserve/engine/access/loss"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/service/contexts"
)

func TestEvidenceOfAnImportedMasterKey(t *testing.T) {
	w := testbed.New(t, testbed.SearchOwnLog)
	w.FreezeClock()
	o := testbed.ReadUpstreamSample(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "general"})
	w.App = w.NewApplication(w.Tenant, "all", "general", "user-pii", "payment-data")

	number := importUpstreamSample(w, &o).Master
	m := auditquery.OfLegacy(w.Store.View().Tenant(w.Tenant).LegacyMaster(number))
	sample := o.Ciphertexts[0]
	decrypt := func() auditquery.Activity {
		_, _ = w.Decrypt(sample.Context, sample.Packed, string(sample.AAD))
		return w.Engine.Audit.Evidence(t.Context(), w.Tenant, []auditquery.Material{m}).Of(m)
	}

	if a := decrypt(); a.LastUser != "all" || !a.LastAttempt.IsZero() {
		t.Errorf("got %+v, want a use", a)
	}

	w.Advance(2 * loss.QuietPeriod)
	w.Propose(command.DestroyLegacy{Tenant: w.Tenant, Master: number, At: w.Now().UnixMilli(), Wait: (7 * 24 * time.Hour).Milliseconds()})
	if a := decrypt(); a.LastAttempter != "all" || a.QuietAt().UnixMilli() != w.Now().Add(loss.QuietPeriod).UnixMilli() {
		t.Errorf("got %+v, want an attempt", a)
	}
}
