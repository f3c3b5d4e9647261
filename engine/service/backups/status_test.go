package backups_test

import (
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"cryptoserve/engine"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

func TestStatusReportsKeysInNoBackup(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path)
	k.WantFindings("keys-not-backed-up")
	for _, newKey := range []func(){
		func() { k.Rotate("user-pii") },
		func() { k.NewContext(k.Tenant, contexts.ContextSpec{Name: "later"}) },
	} {
		k.Create("bucket")
		k.NewTenant("no-keys-" + usecase.RandomID()[:8])
		k.WantFindings()
		newKey()
		k.WantFindings("keys-not-backed-up")
	}
	k.RunBackupTasks(time.Hour)
	k.WantStored(2, 0) // nothing is triggered without a schedule
}

func TestBackupWarningBeforeFinalizing(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path)
	want := func(text string) {
		t.Helper()
		if got := k.Engine.Backups.BackupWarning(); !strings.Contains(got, text) || (got == "") != (text == "") {
			t.Errorf("got the warning %q, want %q", got, text)
		}
	}
	want("none has been created")
	k.Create("local")
	want("")
	k.Rotate("user-pii")
	want("lacks keys")
	k.Clock.Add(int64(time.Minute))
	latest := k.Create("local").Backup
	want("")
	k.RunBackupTasks(25 * time.Hour)
	want("the latest one is from")
	if err := os.Remove(filepath.Join(path, backupfile.FileName(latest))); err != nil {
		t.Fatal(err)
	}
	k.RunBackupTasks(time.Hour)
	want("cannot be retrieved")
}

func TestStatusReportsLostBackup(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(file string) error{
		"deleted":   os.Remove,
		"truncated": func(file string) error { return os.Truncate(file, 1000) },
		"overwritten": func(file string) error {
			data, err := os.ReadFile(file)
			if err != nil {
				return err
			}
			data[len(data)-100] ^= 1
			return errors.Join(os.WriteFile(file, data, 0o600), os.Chtimes(file, time.Time{}, time.Unix(1, 0)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			targets, path := testbed.NewTargets(t)
			k := testbed.NewBackupFixture(t, targets, path)
			older := k.Create("local")
			k.Rotate("user-pii")
			k.Clock.Add(int64(time.Minute))
			if err := lose(filepath.Join(path, backupfile.FileName(k.Create("local").Backup))); err != nil {
				t.Fatal(err)
			}
			k.RunBackupTasks(0)
			k.WantFindings("backup-missing", "keys-not-backed-up")
			if latest := k.Engine.Backups.BackupStatus().Latest; latest.UnixMilli() != older.At {
				t.Errorf("the latest backup is reported as %v", latest)
			}
			k.ScheduleEvery(60) // which replaces the backup without waiting for the hour
			k.RunBackupTasks(0)
			k.WantFindings()
		})
	}
}

func TestHiddenBackupIsNotTheLatest(t *testing.T) {
	t.Parallel()
	store := s3mem.New()
	err := errors.Join(store.CreateBucket("backups"),
		store.SetVersioningConfiguration("backups", gofakes3.VersioningConfiguration{Status: gofakes3.VersioningEnabled}))
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(gofakes3.New(store, gofakes3.WithLogger(gofakes3.DiscardLog())).Server())
	t.Cleanup(server.Close)
	bucket, err := backupfile.NewS3(backupfile.S3Config{
		Endpoint: server.URL, Bucket: "backups", AccessKey: "AKIDTEST", SecretKey: sensitive.New([]byte("test")), PathStyle: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	k := testbed.NewBackupFixture(t, []backups.BackupTarget{{Name: "bucket", Storage: bucket}}, "")
	k.Create("bucket")
	k.Clock.Add(int64(time.Minute))
	hidden := k.Create("bucket").Backup
	if _, err := store.DeleteObject("backups", backupfile.FileName(hidden)); err != nil {
		t.Fatal(err)
	}
	k.RunBackupTasks(0)
	k.WantFindings("backup-missing")
	_, err = k.Engine.Backups.ReadSiteBackup(t.Context(), "", nil)
	k.WantRejected(err, fault.Conflict, hidden)
}

func TestNewKeysTriggerBackups(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path)
	k.ScheduleEvery(120)
	k.RunBackupTasks(0)
	k.RunBackupTasks(20 * time.Minute)
	k.WantStored(1, 0)
	k.Rotate("user-pii")
	k.RunBackupTasks(time.Minute)
	k.WantStored(1, 1)
	k.WantFindings()
	k.Rotate("user-pii")
	k.RunBackupTasks(14 * time.Minute)
	k.WantStored(1, 1)
	k.WantFindings("keys-not-backed-up")
	for range 4 {
		k.Rotate("user-pii")
		k.RunBackupTasks(15 * time.Minute)
		k.WantStored(1, 2) // the scheduled backup is not evicted
		k.WantFindings()
	}
	k.RunBackupTasks(26 * time.Minute) // and the next one is not postponed
	k.WantStored(2, 2)
}

func TestFutureDatedBackup(t *testing.T) {
	t.Parallel()
	const month = 30 * 24 * time.Hour
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path)
	k.ScheduleEvery(60)
	k.RunBackupTasks(month)
	k.Clock.Add(int64(-month))
	k.WantFindings("backup-future-dated")
	k.RunBackupTasks(0)
	k.WantStored(2, 0)
	k.WantFindings("backup-future-dated")
	runs := k.Store.View().BackupRuns()
	latest := runs[len(runs)-1]
	if latest.At > k.Now().UnixMilli() {
		t.Fatalf("the future run is still the last one: %+v", latest)
	}
	if s, err := k.Engine.Backups.ReadSiteBackup(t.Context(), "", nil); err != nil || s.Manifest.ID != latest.Backup {
		t.Errorf("a site restore selects %+v: %v", s, err)
	}
	if list, err := k.Engine.Backups.ListBackups(t.Context(), k.OperatorCall()); err != nil || list.Backups[0].ID != latest.Backup {
		t.Errorf("ListBackups: got %+v, %v, want %s first", list, err, latest.Backup)
	}
	k.RunBackupTasks(25 * time.Hour)
	k.WantFindings()
}

func TestInterruptedBackupDoesNotBlockItsNode(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path)
	k.ScheduleEvery(60)
	run := entity.BackupRun{ID: "run_1", Target: "local", Node: "node_1", At: k.Now().UnixMilli(), Pending: true, Scheduled: true}
	if _, err := k.Store.Propose(t.Context(), command.RecordBackup{Run: run}); err != nil {
		t.Fatal(err)
	}
	k.RunBackupTasks(backupRetryDelay)
	k.WantStored(1, 0)
}

func TestTruncatedBackupEvictsNoGoodOne(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path)
	k.Create("local")
	run := k.Create("local")
	if err := os.Truncate(filepath.Join(path, backupfile.FileName(run.Backup)), run.Bytes-1); err != nil {
		t.Fatal(err)
	}
	k.ScheduleEvery(60)
	k.RunBackupTasks(time.Hour)
	k.WantStored(3, 0)
}

func TestScheduledBackupWaitsForABusyHSM(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path, func(c *engine.Config) { c.HSMKeys.Resident = c.HSM.(*testbed.SpyHSM) })
	k.ScheduleEvery(120)
	k.HSM.Occupied.Store(true)
	k.RunBackupTasks(time.Minute)
	if runs := k.Store.View().BackupRuns(); len(runs) != 0 {
		t.Errorf("got run %+v, want none while the HSM is busy", runs[0])
	}
	k.HSM.Occupied.Store(false)
	k.RunBackupTasks(time.Minute)
	k.WantStored(1, 0)
}
