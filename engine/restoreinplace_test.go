package engine_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// addSelf stores the member record of the fixture's own node.
func (w *fixture) addSelf(id string, version uint32) {
	w.t.Helper()
	w.propose(command.AddMember{Member: entity.Member{
		ID: id, Name: "host-1", Address: "192.0.2.1:8444", Key: [32]byte{1}, Status: entity.MemberActive,
		CommandVersion: version, JoinedAt: 1,
	}})
}

// rejectsRestore checks that a restore fails without a write to the replicated state or to the backup directory.
func (k *backupFixture) rejectsRestore(id string, in fleet.RestoreSpec, kind fault.Kind, says string) {
	k.t.Helper()
	operator := k.operatorCall()
	state := func() string {
		files, err := os.ReadDir(k.path)
		k.check(err)
		b, err := k.store.Backup()
		k.check(err)
		return fmt.Sprintf("%x %v", b.Digest, files)
	}
	k.engine.WaitBackground()
	before := state()
	k.wantRejected(second(k.engine.RestoreBackup(k.t.Context(), operator, id, in)), kind, says)
	if after := state(); after != before {
		k.t.Errorf("the restore that failed with %q changed the state digest and backups from %s to %s", says, before, after)
	}
}

func TestRestoreOnFollower(t *testing.T) {
	t.Parallel()
	k := newRecoveryFixture(t, func(c *engine.Config) { c.Store = &followerStore{Store: c.Store} })
	backup := k.create("local").Backup
	newer := k.newApplication(k.tenant, "newer", "user-pii")
	k.check(second(k.restore(backup, fleet.RestoreSpec{Force: true})))
	if app := k.store.View().Application(newer.ID); app == nil || app.Status == entity.Enabled {
		t.Errorf("the newer application is %+v, want it disabled", app)
	}
}

// version4Store creates the cluster at protocol version 4.
type version4Store struct{ usecase.Store }

func (l version4Store) Propose(ctx context.Context, c command.Command) (command.Outcome, error) {
	if create, ok := c.(command.CreateCluster); ok {
		create.Cluster.CommandVersion = 4
		c = create
	}
	return l.Store.Propose(ctx, c)
}

func newVersion4Fixture(t *testing.T) *backupFixture {
	t.Helper()
	k := newRecoveryFixture(t, func(c *engine.Config) { c.Store = version4Store{c.Store} })
	k.addSelf("node_1", 5)
	return k
}

func TestRestoreFinalizesVersion5(t *testing.T) {
	t.Parallel()
	ctx, k := t.Context(), newVersion4Fixture(t)
	operator, backup := k.operatorCall(), k.create("local").Backup
	announces := func(want bool) {
		t.Helper()
		found, err := k.engine.RehearseBackup(ctx, operator, backup, "")
		k.check(err)
		plan, err := k.engine.PlanAction(ctx, operator, string(rbac.RestoreBackup), backup)
		k.check(err)
		if planned := strings.Contains(fmt.Sprint(plan.Effects), "finalizes cluster protocol version 5"); planned != want ||
			(found.Report.Finalizes == 5) != want || k.store.View().Cluster().Since5() == want {
			t.Fatalf("at version %d, the rehearsal finalizes %d and the plan is %v",
				k.store.View().Cluster().ProtocolVersion(), found.Report.Finalizes, plan.Effects)
		}
	}
	announces(true)
	done, err := k.engine.RestoreBackup(ctx, operator, backup, fleet.RestoreSpec{})
	if err != nil || done.Report.Finalizes != 5 {
		t.Fatalf("%+v, %v", done, err)
	}
	announces(false)
	if before, err := k.engine.RehearseBackup(ctx, operator, done.Before, ""); err != nil || before.Manifest.Commands != 5 {
		t.Errorf("the pre-restore backup predates the finalization: %+v, %v", before, err)
	}
}

func TestRestoreRejectsOutdatedNodes(t *testing.T) {
	t.Parallel()
	for name, standby := range map[string]bool{"member": false, "standby": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newVersion4Fixture(t)
			backup := k.create("local").Backup
			c := &clusterFixture{fixture: k.fixture, giver: &fakeKeyTransfer{}}
			c.addMemberWith(2, spki(t, nodeKey("node_2").Public()), func(j *entity.Join) { j.CommandVersion, j.Standby = 4, standby })
			if m := k.store.View().Member("node_2"); m.Standby != standby {
				t.Fatalf("the member is %+v", m)
			}
			k.rejectsRestore(backup, fleet.RestoreSpec{Force: true}, fault.Conflict, "host-2; upgrade or remove them")
			k.propose(command.UpdateMember{ID: "node_2", Address: "192.0.2.2:8444", CommandVersion: 5})
			k.check(second(k.restore(backup, fleet.RestoreSpec{Force: true})))
		})
	}
}

func TestUnfinishedRestoreIsReported(t *testing.T) {
	t.Parallel()
	k := newRecoveryFixture(t)
	backup := k.create("local").Backup
	k.store.onPropose = func(c command.Command) error {
		if _, last := c.(command.FinishRestore); last {
			return fault.New(fault.LedgerUnavailable, "test", "the leader is lost")
		}
		return nil
	}
	k.wantRejected(second(k.restore(backup, fleet.RestoreSpec{Force: true})), fault.LedgerUnavailable, "repeat it")
	if n := k.noticeOf("restore-unfinished"); n == nil || !strings.Contains(n.Detail, backup) ||
		!strings.Contains(n.NextStep, "cryptoserve backup restore "+backup) {
		t.Fatalf("the finding is %+v", n)
	}
	k.store.onPropose = nil
	k.check(second(k.restore(backup, fleet.RestoreSpec{Force: true})))
	for _, n := range k.engine.Notices() { // without waiting for the cache to expire
		if n.Code == "restore-unfinished" {
			t.Errorf("after the restore, the finding is %+v", n)
		}
	}
}
