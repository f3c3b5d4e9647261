package transit_test

import (
	"testing"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func TestConcurrentImportsCannotExceedTheVersionQuota(t *testing.T) {
	t.Parallel()
	f := testbed.New(t)
	create, wrap := enginetest.HostImport(t, testbed.SharedHSM, f.Tenant, f.Now())
	f.Propose(create)
	w := testbed.ImportFixture{Fixture: f, Wrap: wrap}

	limit := w.Store.View().VersionCount(w.Tenant) + 1
	w.Propose(command.SetClusterSettings{Settings: entity.ClusterSettings{
		Revision: 1, Values: []byte("{}"), Secrets: []byte("secrets"), ChangedAt: w.Now().UnixMilli(),
		Quotas: []entity.QuotaLimit{{Resource: entity.QuotaKeyVersions, Scope: entity.PerTenant, Limit: limit}},
	}})

	// The second import takes the last version after the first has passed the engine's check.
	first, second := w.Owner(), w.Owner()
	w.Store.OnPropose = func(command.Command) error {
		w.Store.OnPropose = nil
		_, err := w.Engine.Transit.ImportKey(t.Context(), second, w.Request("second", entity.TransitAES256, 1, 1))
		w.Check(err)
		return nil
	}

	_, err := w.Engine.Transit.ImportKey(t.Context(), first, w.Request("first", entity.TransitAES256, 1, 1))
	if fault.CauseOf(err) != command.CauseQuota {
		t.Errorf("got %v, want a quota error", err)
	}
	if got := w.Store.View().VersionCount(w.Tenant); got != limit {
		t.Errorf("got %d key versions, want %d", got, limit)
	}
}
