package backups_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/transit"
)

const (
	adviceChoose  = "To keep the cluster's side"
	adviceRestore = "recover them with 'cryptoserve backup restore "
	adviceLeave   = "Do not restore it here"
)

// restoreWithChoices restores a backup that has two keys whose names were reused, and returns its choices.
func (k *site) restoreWithChoices() (backup string, choices []entity.KeyChoice) {
	create := func() {
		k.CreateTransitKey(transit.KeySpec{Name: "t-a"})
		k.CreateTransitKey(transit.KeySpec{Name: "t-b"})
	}
	backup = k.lose(create)
	k.fork()
	create()

	done, err := k.Restore(backup, backups.RestoreSpec{})
	k.Check(err)
	return backup, done.Report.Plan.Choices
}

func (k *site) choose(backup string, keys ...string) {
	k.T.Helper()
	k.Check(testbed.Second(k.Restore(backup, backups.RestoreSpec{UseBackupKeys: keys})))
}

func TestOpenKeyChoiceIsReportedAndKept(t *testing.T) {
	t.Parallel()
	for name, dismiss := range map[string]bool{"the backup's side": false, "the cluster's side": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newSite(t)
			k.ScheduleEvery(60)
			lost, choices := k.restoreWithChoices()

			k.becomeNewNode()
			k.wantFinding("backup-kept", adviceChoose)
			k.wantRetained(true, lost)
			k.Check(k.Engine.Backups.CheckNoUnseenWrites())
			k.Check(k.Engine.Backups.ConfirmNoUnseenWrites())

			k.choose(lost, choices[0].Key)
			k.wantFinding("backup-kept", adviceChoose)

			if dismiss {
				k.Check(k.dismiss(lost))
			} else {
				k.choose(lost, choices[1].Key)
			}
			k.choose(lost) // repeating the restore reopens nothing
			k.wantFinding("", "")
			k.wantRetained(false, lost)
		})
	}
}

func TestKeyChoiceThatFailsStaysOpen(t *testing.T) {
	t.Parallel()
	k := newSite(t)
	lost, _ := k.restoreWithChoices()

	// A key cannot be renamed while a grant names it.
	contexts := k.Store.View().Tenant(k.Tenant).Contexts()
	namesake := contexts[slices.IndexFunc(contexts, func(c *entity.Context) bool { return c.FormerName == "t-a" })]
	grantee := k.NewApplication(k.Tenant, "grantee", namesake.Name)
	k.choose(lost, entity.AllKeys)
	k.wantFinding("backup-kept", adviceChoose)

	k.Propose(command.DeleteApplication{Tenant: k.Tenant, Application: grantee.ID})
	k.wantFinding("backup-kept", adviceChoose)
	k.choose(lost, entity.AllKeys)
	k.wantFinding("", "")
}

// force applies the command of a promotion or 'force-new' on this node.
func (k *site) force(history uint64) {
	k.Propose(command.ResetMembers{Survivor: "node_1", History: history, At: k.Now().UnixMilli()})
}

// runAs restarts the engine with another node's ID.
func (k *site) runAs(node string) {
	k.config.Nodes.ID = node
	k.restart()
}

func TestAdviceDependsOnTheSiteOfABackup(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		author                  string
		forcedThere, forcedHere bool
		advice                  string
	}{
		"on the old primary":        {"node_2", true, false, adviceLeave},
		"on the promoted site":      {"node_2", false, true, adviceRestore},
		"both forced":               {"node_2", true, true, "Only if this is the cluster to keep"},
		"reverted":                  {"node_2", false, false, adviceRestore},
		"reverted across force-new": {"node_1", true, false, adviceRestore},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newSite(t)
			k.AddSelf("node_1", command.LatestVersion())
			k.ScheduleEvery(60)

			var backup string
			k.RollBackAfter(func() {
				if c.forcedThere {
					k.force(7)
				}
				k.runAs(c.author)
				k.CreateTransitKey(transit.KeySpec{Name: "t-there"})
				backup = k.Create("local").Backup
			})
			if c.forcedHere {
				k.force(8)
			}
			k.runAs("node_1")

			k.wantFinding("backup-unseen-writes", c.advice)
			k.wantRetained(true, backup)

			k.share.down.Store(true)
			k.becomeNewNode()
			k.wantFinding("backup-unseen-writes", c.advice)
		})
	}
}

func TestRebuiltSitesBackupIsNotAdvisedToTheOriginal(t *testing.T) {
	t.Parallel()
	k := newSite(t)
	rebuilt := &site{BackupFixture: k.RebuildSite(k.Create("local").Backup)}
	rebuilt.Create("local")
	later := k.Create("local").Backup

	rebuilt.wantFinding("backup-unseen-writes", adviceRestore+later)
	k.wantFinding("backup-unseen-writes", adviceLeave)
	k.wantFinding("backup-unseen-writes", "if that site no longer exists")
	if summary := k.Engine.Backups.BackupSummary(); strings.Contains(summary, "backup restore") {
		t.Errorf("the original's status advises a restore: %s", summary)
	}
}

func TestRepeatedRequestKeepsItsID(t *testing.T) {
	t.Parallel()
	k := newSite(t, withDualControl)
	alice := k.Account(k.Tenant, "alice", entity.Operator)
	bob := k.Account(k.Tenant, "bob", entity.Operator)
	lost := k.lose(func() {})
	k.wantFinding("backup-unseen-writes", lost)

	request := func() [2]string {
		_, err := k.Engine.Backups.RestoreBackup(t.Context(), k.SignedIn(alice), lost, backups.RestoreSpec{})
		k.WantRejected(err, fault.Forbidden, "second approver")
		err = k.Engine.Backups.DismissBackup(t.Context(), k.SignedIn(alice), lost, "test")
		k.WantRejected(err, fault.Forbidden, "second approver")

		list, err := k.Engine.Confirmation.ClusterRequests(t.Context(), k.SignedIn(bob))
		if err != nil || len(list) != 2 {
			t.Fatalf("got %+v, %v, want a restore and a dismissal", list, err)
		}
		return [2]string{list[0].ID, list[1].ID}
	}

	before := request()
	k.Clock.Add(int64(time.Minute))
	if after := request(); after != before {
		t.Errorf("the requests are %v, want %v as before", after, before)
	}
}
