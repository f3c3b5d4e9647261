package keyimport_test

import (
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/service/contexts"
)

// A restore brings back a destruction and a new import of the same upstream master key while its keys are cached.
func TestLegacyKeysMoveToRestoredImport(t *testing.T) {
	w := testbed.New(t)
	o := testbed.ReadUpstreamSample(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "general"})
	w.App = w.NewApplication(w.Tenant, "all", "general", "user-pii", "payment-data")
	old := importUpstreamSample(w, &o).Master
	tenant, now := w.Store.View().Tenant(w.Tenant), w.Now().UnixMilli()
	master := *tenant.LegacyMaster(old)
	master.Number, master.CreatedAt = old+1, now+1
	again := command.ImportLegacy{Tenant: w.Tenant, Import: statetest.ImportOne}
	again.Masters = append(again.Masters, master)
	for k := range tenant.LegacyKeys() {
		moved := *k
		moved.Master = master.Number
		again.Keys = append(again.Keys, moved)
	}
	backup := w.ForkedBackup(command.DestroyLegacy{Tenant: w.Tenant, Master: old, At: now},
		statetest.HSMImport(w.Tenant, again.Import, now, now+1000), again)
	decrypt := func() {
		t.Helper()
		c, h := o.Ciphertexts[0], o.Hybrid[0]
		w.Check(testbed.Second(w.Decrypt(c.Context, c.Packed, string(c.AAD))))
		w.Check(testbed.Second(w.Decrypt(o.Pairs[0].Context, h.Packed, string(h.AAD))))
	}
	decrypt()
	w.RestoreState(backup)
	decrypt()
	if got := importUpstreamSample(w, &o).Master; got != master.Number {
		t.Errorf("a repeated import uses master key %d, want %d", got, master.Number)
	}
	w.Clock.Store(int64(400 * testbed.Day))
	for range 2 {
		w.Check(w.Engine.Periodic.RunTasks(t.Context()))
	}
	if w.Store.View().Tenant(w.Tenant).LegacyMaster(old) != nil {
		t.Error("the earlier import is not destroyed")
	}
	decrypt()
}
