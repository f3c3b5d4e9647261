package backups_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/transit"
	"cryptoserve/engine/usecase"
)

// These tests cover the backups and findings that earlier releases have stored.

// oldSite is a site at a protocol version at which the engine does not serve. Until its upgrade, a test may only
// propose commands and call the methods of this type.
type oldSite struct{ *site }

// newOldSite returns a site with the context "apple", which statetest.Rotation rotates.
func newOldSite(t *testing.T, version uint32) oldSite {
	k := oldSite{openSite(t, testbed.NewBareFixture)}
	k.Tenant = "ten-a"

	k.Propose(command.CreateCluster{Cluster: entity.Cluster{
		ID: "cluster_1", MasterKCV: testbed.SharedHSM.MasterKCV(), CreatedAt: k.Now().UnixMilli(), CommandVersion: version,
	}})
	k.AddSelf("node_1", command.LatestVersion())
	k.Propose(statetest.NewTenant(k.Tenant))
	k.addContext("apple")
	return k
}

func (k oldSite) addContext(name string) {
	k.Propose(statetest.NewContext(k.Tenant, name, statetest.KeyID(name, 1)))
}

// backUp writes a backup at the site's protocol version, records its run, and returns its ID.
func (k oldSite) backUp() string {
	k.T.Helper()
	k.Clock.Add(int64(time.Second)) // IDs sort by time
	now := k.Now().UTC().Truncate(time.Millisecond)
	var random [8]byte
	rand.Read(random[:])

	state, err := k.Archive.Take()
	k.Check(err)
	key, err := derive.For(testbed.SharedHSM, derive.Backup).Key(k.T.Context(), 1)
	k.Check(err)
	defer key.Destroy()

	cluster := k.Store.View().Cluster()
	var file bytes.Buffer
	m, err := backupfile.Write(&file, key, backupfile.Manifest{
		ID: backupfile.NewID(now, random), Cluster: cluster.ID, Node: "node_1", CreatedAt: now, Index: state.Index,
		Term: state.Term, StateDigest: state.Digest[:], Records: state.Records, MasterKCV: cluster.MasterKCV,
		Program: "1.0.0", Commands: cluster.ProtocolVersion(),
	}, state.Write)
	k.Check(err)
	k.Check(k.share.Put(k.T.Context(), backupfile.FileName(m.ID), &file))

	k.Propose(command.RecordBackup{Run: entity.BackupRun{
		ID: fmt.Sprintf("run_%d", now.UnixMilli()), Target: "local", Node: "node_1", At: now.UnixMilli(), Took: 1,
		Backup: m.ID, Bytes: m.FileBytes(), Index: m.Index, Digest: state.Digest,
	}})
	return m.ID
}

// lose is like site.lose.
func (k oldSite) lose(writes func()) (backup string) {
	k.RollBackAfter(func() {
		writes()
		backup = k.backUp()
	})
	k.restart()
	return backup
}

// reuseStamps makes enough writes to take the stamps of all lost ones, as happens before protocol version 7.
func (k oldSite) reuseStamps() {
	for i := range 10 {
		k.addContext(fmt.Sprint("new-", i))
	}
}

// upgrade finalizes the latest protocol version, while the engine keeps running.
func (k oldSite) upgrade() { k.Propose(command.FinalizeVersion{Version: command.LatestVersion()}) }

// writeReviewFile stores findings as a node did before protocol version 6, and restarts the engine.
func (k *site) writeReviewFile(review entity.BackupReview) {
	k.T.Helper()
	data, err := command.Marshal(review)
	k.Check(err)
	k.Check(os.WriteFile(k.config.Backups.ReviewFile, data, 0o600))
	k.restart()
}

func TestInvariant20WritesLostBeforeAnUpgradeAreRecovered(t *testing.T) {
	t.Parallel()
	for version := uint32(2); version <= 7; version++ {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			t.Parallel()
			k := newOldSite(t, version)
			ancestor, older := k.backUp(), ""
			newest := k.lose(func() {
				k.addContext("lost")
				older = k.backUp()
			})
			k.reuseStamps()

			k.upgrade()
			k.ScheduleEvery(60)
			k.wantFinding("backup-unseen-writes", newest)
			k.wantRetained(true, older, newest)
			k.wantRetained(false, ancestor)

			k.Check(testbed.Second(k.Restore(newest, backups.RestoreSpec{})))
			for _, name := range []string{"lost", "new-0"} {
				if k.Store.View().Tenant(k.Tenant).Version(statetest.KeyID(name, 1)) == nil {
					t.Errorf("after the restore, the key of context %s is missing", name)
				}
			}
			k.wantFinding("", "")
			k.wantRetained(false, older, newest)
		})
	}
}

func TestFailedRestoreKeepsABackupWhoseStampsWereReused(t *testing.T) {
	t.Parallel()
	k := newOldSite(t, 6)
	lost := k.lose(func() { k.addContext("lost") })
	k.reuseStamps()
	k.upgrade()

	k.Archive.OnTake = func() error { return errors.New("the disk is full") }
	_, err := k.Restore(lost, backups.RestoreSpec{})
	if err == nil || k.Store.View().Recovery() == 0 {
		t.Fatalf("got %v, want a restore that fails after it has forked the history", err)
	}
	k.wantFinding("backup-unseen-writes", lost)
}

func TestBackupWhoseStampsWereReusedIsKeptAfterAFork(t *testing.T) {
	t.Parallel()
	k := newOldSite(t, 6)
	lost := k.lose(func() { k.addContext("lost") })
	k.reuseStamps()
	k.upgrade()
	k.fork() // before any survey

	k.ScheduleEvery(60)
	k.wantFinding("backup-unseen-writes", lost)
	k.wantRetained(true, lost)
}

// unloadable reads the history of a backup, but not its records.
type unloadable struct{ backups.Archive }

func (unloadable) Read(io.Reader) (backups.LoadedState, error) {
	return nil, errors.New("no space left for scratch files")
}

func TestBackupThatCannotBeComparedIsReported(t *testing.T) {
	t.Parallel()
	k := newOldSite(t, 6)
	k.config.Backups.Archive = unloadable{k.Archive}
	lost := k.lose(func() { k.addContext("lost") })
	k.reuseStamps()

	k.upgrade()
	k.wantFinding("backup-kept", lost)
	k.WantRejected(k.Engine.Backups.ConfirmNoUnseenWrites(), fault.Conflict, lost)
}

func TestFinalizingProtectsAgainstAKnownLoss(t *testing.T) {
	t.Parallel()
	k := newOldSite(t, 6)
	lost := k.lose(func() { k.Propose(statetest.Rotation(2, 2)) })
	k.Propose(command.SetBackupReview{Review: entity.BackupReview{
		Revision: 1, Held: []entity.HeldBackup{{ID: lost, Reason: entity.HoldUnseen, Node: "node_1"}},
	}})

	k.upgrade()
	k.wantFinding("backup-unseen-writes", lost)
	k.Rotate("apple")

	tenant := k.Store.View().Tenant(k.Tenant)
	if number := tenant.Version(tenant.Context("apple").ActiveKey).Number; number <= 2 {
		t.Errorf("got version %d, want one above the lost version 2", number)
	}
}

func TestUpgradeMovesTheReviewFileIntoTheState(t *testing.T) {
	t.Parallel()
	for name, restarts := range map[string]bool{"without a restart": false, "with a restart": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newOldSite(t, 5)
			lost := k.lose(func() { k.addContext("lost") })
			k.Check(os.Remove(filepath.Join(k.path, backupfile.FileName(lost)))) // so that a survey finds nothing new
			k.writeReviewFile(entity.BackupReview{
				Revision: 3, Held: []entity.HeldBackup{{ID: lost, Reason: entity.HoldUnseen, Node: "node_1"}},
			})

			k.upgrade()
			if restarts {
				k.restart()
			}
			k.wantFinding("backup-unseen-writes", lost)

			withFile := k.config
			k.becomeNewNode()
			k.wantFinding("backup-unseen-writes", lost)

			// The file no longer applies.
			k.Check(k.dismiss(lost))
			k.config = withFile
			k.restart()
			k.wantFinding("", "")
		})
	}
}

// reviewlessStore stores no review, like a cluster before protocol version 6.
type reviewlessStore struct{ usecase.Store }

func (s reviewlessStore) Propose(ctx context.Context, c command.Command) (command.Outcome, error) {
	if _, ok := c.(command.SetBackupReview); ok {
		return command.Outcome{}, nil
	}
	return s.Store.Propose(ctx, c)
}

func TestKeyChoiceOnAnotherNodeClearsALocalFinding(t *testing.T) {
	t.Parallel()
	for name, decided := range map[string]bool{"open": false, "decided": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newSite(t, func(c *engine.Config) { c.Store = reviewlessStore{c.Store} })
			k.CreateTransitKey(transit.KeySpec{Name: "t-a"})
			lost := k.lose(func() { k.Check(testbed.Second(k.Engine.Transit.RotateKey(t.Context(), k.Call(), "t-a"))) })
			k.fork()
			k.TransitSealed(transit.Request{Key: "t-a"})
			k.choose(lost)
			if decided {
				k.choose(lost, entity.AllKeys)
			}

			k.config.Store = k.Store
			hold := entity.HeldBackup{ID: lost, Reason: entity.HoldPartial}.WithNote(entity.NoteChoice)
			k.writeReviewFile(entity.BackupReview{Revision: 2, Held: []entity.HeldBackup{hold}})

			if decided {
				k.wantFinding("", "")
			} else {
				k.wantFinding("backup-kept", adviceChoose)
			}
		})
	}
}

// backUpAtVersions4And5 returns an upgraded site and the two backups that it created on the way.
func backUpAtVersions4And5(t *testing.T) (*site, []string) {
	k := newOldSite(t, 4)
	ids := []string{k.backUp()}
	k.Propose(command.FinalizeVersion{Version: 5})
	ids = append(ids, k.backUp())

	k.upgrade()
	k.Clock.Add(int64(time.Second))
	return k.site, ids
}

func TestHistoryContinuesAcrossASiteRestore(t *testing.T) {
	t.Parallel()
	k, ids := backUpAtVersions4And5(t)
	newest := k.Create("local").Backup
	for _, id := range ids {
		(&site{BackupFixture: k.RebuildSite(id)}).wantFinding("backup-unseen-writes", newest)
	}
	(&site{BackupFixture: k.RebuildSite("")}).wantFinding("", "")
}

func TestRetentionPrunesBackupsWhoseRunsWereEvicted(t *testing.T) {
	t.Parallel()
	k, ids := backUpAtVersions4And5(t)
	last := k.Store.View().BackupRuns()[1].ID
	for i := range entity.MaxBackupRuns {
		k.Propose(command.RecordBackup{Run: entity.BackupRun{ID: last + strconv.Itoa(i), At: 1, Rehearse: true}})
	}
	if slices.ContainsFunc(k.Store.View().BackupRuns(), func(r *entity.BackupRun) bool { return r.Backup != "" }) {
		t.Fatal("the run of a backup was not evicted")
	}

	k.ScheduleEvery(60)
	k.wantFinding("", "")
	k.wantRetained(false, ids...)
}
