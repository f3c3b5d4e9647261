package engine_test

import (
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine"
	"cryptoserve/engine/record/command"
)

// A restore brings back a destruction and a new import of the same upstream master key while its keys are cached.
func TestLegacyKeysMoveToRestoredImport(t *testing.T) {
	w := newFixture(t)
	o := readUpstreamSample(t)
	w.newContext(w.tenant, engine.ContextSpec{Name: "general"})
	w.app = w.newApplication(w.tenant, "all", "general", "user-pii", "payment-data")
	old := w.importUpstreamSample(&o).Master
	tenant, now := w.store.View().Tenant(w.tenant), w.now().UnixMilli()
	master := *tenant.LegacyMaster(old)
	master.Number, master.CreatedAt = old+1, now+1
	again := command.ImportLegacy{Tenant: w.tenant, Import: statetest.ImportOne}
	again.Masters = append(again.Masters, master)
	for k := range tenant.LegacyKeys() {
		moved := *k
		moved.Master = master.Number
		again.Keys = append(again.Keys, moved)
	}
	backup := w.forkedBackup(command.DestroyLegacy{Tenant: w.tenant, Master: old, At: now},
		statetest.HSMImport(w.tenant, again.Import, now, now+1000), again)
	decrypt := func() {
		t.Helper()
		c, h := o.Ciphertexts[0], o.Hybrid[0]
		w.check(second(w.decrypt(c.Context, c.Packed, string(c.AAD))))
		w.check(second(w.decrypt(o.Pairs[0].Context, h.Packed, string(h.AAD))))
	}
	decrypt()
	w.restoreState(backup)
	decrypt()
	if got := w.importUpstreamSample(&o).Master; got != master.Number {
		t.Errorf("a repeated import uses master key %d, want %d", got, master.Number)
	}
	w.clock.Store(int64(400 * day))
	for range 2 {
		w.check(w.engine.RunTasks(t.Context()))
	}
	if w.store.View().Tenant(w.tenant).LegacyMaster(old) != nil {
		t.Error("the earlier import is not destroyed")
	}
	decrypt()
}
