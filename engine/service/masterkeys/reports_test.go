package masterkeys_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/inventory"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/masterkeys"
	"cryptoserve/engine/service/membership"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// reportFixture is a cluster that rotates real master keys and stores backups in dir.
type reportFixture struct {
	*testbed.ClusterFixture
	dir string
}

func newReportFixture(t *testing.T, options ...testbed.Option) reportFixture {
	t.Helper()
	targets, dir := testbed.NewTargets(t)
	configure := func(cfg *engine.Config) {
		cfg.Nodes.MasterKeys = &testbed.HSMMasterKeys{}
		cfg.Backups.Archive = &testbed.Archive{Store: cfg.Store.(*testbed.SpyStore)}
		cfg.Backups.Targets, cfg.Backups.Version = targets[:1], "1.0.0"
		cfg.Backups.RemoteTargets = func(context.Context) []backups.BackupTarget { return nil }
	}
	c := testbed.NewClusterFixture(t, append([]testbed.Option{configure}, options...)...)
	c.RotatesMasterKeys()
	return reportFixture{c, dir}
}

// rotateFully returns the response to the rotation, after it and its background work have finished.
func (f reportFixture) rotateFully(spec masterkeys.RotationSpec) *masterkeys.MasterKeys {
	f.T.Helper()
	started, err := f.Engine.MasterKeys.RotateMasterKey(f.T.Context(), testbed.Forced(f.Operator), spec)
	f.Check(err)

	for range 2 { // generate, then activate
		f.SkipAhead(time.Minute)
		f.Engine.MasterKeys.ReconcileMasterKeys(f.T.Context())
	}
	f.MustRunTasks()
	return started
}

func (f reportFixture) backUp() string {
	f.T.Helper()
	f.SkipAhead(time.Second)
	run, err := f.Engine.Backups.CreateBackup(f.T.Context(), f.Operator, "")
	f.Check(err)
	return run.Backup
}

func (f reportFixture) inventoryState(id string) keys.State {
	for _, k := range inventory.Appliance(f.Store.View(), "node_1", true, f.Now().UnixMilli(), "") {
		if k.ID == id {
			return k.State
		}
	}
	return keys.StateUnknown
}

func (f reportFixture) hasNotice(code string) bool {
	f.SkipAhead(time.Minute) // the notices are cached
	return f.NoticeOf(code) != nil
}

func TestSupersededMasterKeyIsActiveWhileItsKeysAre(t *testing.T) {
	f := newReportFixture(t)
	acme := f.NewTenant("acme")
	f.rotateFully(masterkeys.RotationSpec{Tenant: "acme"})
	f.NewContext(acme, contexts.ContextSpec{Name: "cards"})

	expect := func(state keys.State, created int) {
		t.Helper()
		if got := f.inventoryState("cs-master-2"); got != state {
			t.Errorf("the inventory reports generation 2 as %v, want %v", got, state)
		}

		list, err := f.Engine.MasterKeys.MasterKeys(t.Context(), f.Operator)
		f.Check(err)
		if got := list.List[1].CreatedActive; got != created {
			t.Errorf("got %d active versions created under generation 2, want %d", got, created)
		}
	}

	f.rotateFully(masterkeys.RotationSpec{Tenant: "acme"})
	expect(keys.Active, 1)

	f.Check(testbed.ErrorOf(f.Engine.Contexts.RotateContext(t.Context(), f.UserCall(acme, entity.Owner), "cards")))
	expect(keys.Deactivated, 0)

	f.rotateFully(masterkeys.RotationSpec{RotateKeys: true})
	if got := f.inventoryState("cs-master-1"); got != keys.Active {
		t.Errorf("the inventory reports generation 1 as %v, but it still encrypts the log", got)
	}
	if got := usecase.ActiveMasterKey(f.Store.View()).Generation; got != 4 {
		t.Errorf("got the active generation %d, want 4", got)
	}
}

func TestRotationOfTheKeysIsReported(t *testing.T) {
	f := newReportFixture(t)
	f.rotateFully(masterkeys.RotationSpec{})
	if f.hasNotice(membership.CodeKeysRotated) {
		t.Error("a rotation without the keys is reported")
	}

	f.rotateFully(masterkeys.RotationSpec{RotateKeys: true})
	if !f.hasNotice(membership.CodeKeysRotated) {
		t.Error("the rotation of the keys is not reported")
	}

	f.SkipAhead(7 * 24 * time.Hour)
	if f.hasNotice(membership.CodeKeysRotated) {
		t.Error("the rotation is still reported after seven days")
	}
}

func TestChangeOfCustodiansIsReported(t *testing.T) {
	testenv.Slow(t)
	f := newReportFixture(t)
	held, _ := enginetest.Ceremony(t)
	ceremony := *held

	ceremony.ChangedAt = f.Now().UnixMilli() // a ceremony file decides nothing
	f.Check(testbed.ErrorOf(f.Engine.MasterKeys.SetInitialCustodians(t.Context(), f.Appliance(""), &ceremony)))
	if f.hasNotice(membership.CodeCustodiansChanged) {
		t.Error("initial setup is reported as a change")
	}

	ceremony.ID, ceremony.ChangedAt = "00000002", 1
	f.Check(testbed.ErrorOf(f.Engine.MasterKeys.SetCustodians(t.Context(), f.Appliance(""), &ceremony)))
	if !f.hasNotice(membership.CodeCustodiansChanged) {
		t.Error("the change is not reported")
	}
}

func TestShreddingNamesTheRemainingBackups(t *testing.T) {
	testenv.Slow(t)
	f := newReportFixture(t)
	beforeTenant := f.backUp()

	acme := f.NewTenant("acme")
	f.NewContext(acme, contexts.ContextSpec{Name: "cards"})
	underCluster := f.backUp()

	f.rotateFully(masterkeys.RotationSpec{Tenant: "acme", RotateKeys: true})
	f.Propose(command.ScheduleDestruction{
		Tenant: acme, Key: f.Store.View().Tenant(acme).VersionNumbered("cards", "", 1).ID, At: 1, Reason: "rewrapped",
	})
	f.MustRunTasks()
	underTenant, damaged := f.backUp(), f.backUp()
	f.Check(os.Truncate(filepath.Join(f.dir, backupfile.FileName(damaged)), 100))

	ceremony, _ := enginetest.Ceremony(t)
	f.Check(testbed.ErrorOf(f.Engine.MasterKeys.SetCustodians(t.Context(), f.Appliance(""), ceremony)))
	withCustodians := f.backUp()

	f.Propose(command.ScheduleTenantDeletion{Tenant: acme, At: 1})
	f.Propose(command.DeleteTenant{Tenant: acme, At: 2})
	afterDeletion := f.backUp()

	retired, err := f.Engine.MasterKeys.RetireMasterKey(t.Context(), f.Operator, 2, masterkeys.RetirementSpec{})
	f.Check(err)

	for id, want := range map[string]string{
		underCluster: "still in the HSMs", withCustodians: "custodians' shares", damaged: "could not check",
		underTenant: "any remaining copy", beforeTenant: "", afterDeletion: "",
	} {
		i := slices.IndexFunc(retired.Warnings, func(w string) bool { return strings.Contains(w, id) })
		if named := i >= 0; named != (want != "") || named && !strings.Contains(retired.Warnings[i], want) {
			t.Errorf("%s: want a warning with %q, got %q", id, want, retired.Warnings)
		}
	}
}
