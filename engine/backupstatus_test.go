package engine_test

import (
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"cryptoserve/engine"
	"cryptoserve/engine/backup"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// runBackupDuties advances the clock and runs the backup schedule once.
func (k *backupFixture) runBackupDuties(after time.Duration) {
	k.clock.Add(int64(after))
	<-k.engine.RunBackupSchedule(k.now(), true)
}

func (k *backupFixture) wantFindings(want ...string) {
	k.t.Helper()
	var got []string
	if t := k.engine.BackupProblem(); t != nil {
		got = append(got, t.Code)
	}
	for _, w := range k.engine.BackupStatus().Warnings {
		got = append(got, w.Code)
	}
	if !slices.Equal(got, want) {
		k.t.Fatalf("findings are %v, want %v", got, want)
	}
}

func (k *backupFixture) scheduleEvery(minutes uint32) {
	k.t.Helper()
	s := entity.BackupSchedule{EveryMinutes: minutes, Target: "local", Keep: 2}
	if _, err := k.engine.SetBackupSchedule(k.t.Context(), k.operatorCall(), s); err != nil {
		k.t.Fatal(err)
	}
}

func (k *backupFixture) wantStored(regular, triggered int) {
	k.t.Helper()
	list, err := k.engine.ListBackups(k.t.Context(), k.operatorCall())
	if err != nil {
		k.t.Fatal(err)
	}
	count := map[bool]int{}
	for _, b := range list.Backups {
		count[b.Manifest.Triggered]++
	}
	if count[false] != regular || count[true] != triggered {
		k.t.Fatalf("%d regular and %d triggered backups, want %d and %d", count[false], count[true], regular, triggered)
	}
}

func TestStatusReportsKeysInNoBackup(t *testing.T) {
	t.Parallel()
	targets, path := newTargets(t)
	k := newBackupFixture(t, targets, path)
	k.wantFindings("keys-not-backed-up")
	for _, newKey := range []func(){
		func() { k.rotate("user-pii") },
		func() { k.newContext(k.tenant, engine.ContextSpec{Name: "later"}) },
	} {
		k.create("bucket")
		k.newTenant("no-keys-" + usecase.RandomID()[:8])
		k.wantFindings()
		newKey()
		k.wantFindings("keys-not-backed-up")
	}
	k.runBackupDuties(time.Hour)
	k.wantStored(2, 0) // nothing is triggered without a schedule
}

func TestBackupWarningBeforeFinalizing(t *testing.T) {
	t.Parallel()
	targets, path := newTargets(t)
	k := newBackupFixture(t, targets, path)
	want := func(text string) {
		t.Helper()
		if got := k.engine.BackupWarning(); !strings.Contains(got, text) || (got == "") != (text == "") {
			t.Errorf("got the warning %q, want %q", got, text)
		}
	}
	want("none has been created")
	k.create("local")
	want("")
	k.rotate("user-pii")
	want("lacks keys")
	k.clock.Add(int64(time.Minute))
	latest := k.create("local").Backup
	want("")
	k.runBackupDuties(25 * time.Hour)
	want("the latest one is from")
	if err := os.Remove(filepath.Join(path, backup.FileName(latest))); err != nil {
		t.Fatal(err)
	}
	k.runBackupDuties(time.Hour)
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
			targets, path := newTargets(t)
			k := newBackupFixture(t, targets, path)
			older := k.create("local")
			k.rotate("user-pii")
			k.clock.Add(int64(time.Minute))
			if err := lose(filepath.Join(path, backup.FileName(k.create("local").Backup))); err != nil {
				t.Fatal(err)
			}
			k.runBackupDuties(0)
			k.wantFindings("backup-missing", "keys-not-backed-up")
			if latest := k.engine.BackupStatus().Latest; latest.UnixMilli() != older.At {
				t.Errorf("the latest backup is reported as %v", latest)
			}
			k.scheduleEvery(60) // which replaces the backup without waiting for the hour
			k.runBackupDuties(0)
			k.wantFindings()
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
	bucket, err := backup.NewS3(backup.S3Config{
		Endpoint: server.URL, Bucket: "backups", AccessKey: "AKIDTEST", SecretKey: sensitive.New([]byte("test")), PathStyle: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	k := newBackupFixture(t, []fleet.BackupTarget{{Name: "bucket", Storage: bucket}}, "")
	k.create("bucket")
	k.clock.Add(int64(time.Minute))
	hidden := k.create("bucket").Backup
	if _, err := store.DeleteObject("backups", backup.FileName(hidden)); err != nil {
		t.Fatal(err)
	}
	k.runBackupDuties(0)
	k.wantFindings("backup-missing")
	_, err = k.engine.ReadSiteBackup(t.Context(), "", nil)
	k.wantRejected(err, fault.Conflict, hidden)
}

func TestNewKeysTriggerBackups(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	targets, path := newTargets(t)
	k := newBackupFixture(t, targets, path)
	k.scheduleEvery(120)
	k.runBackupDuties(0)
	k.runBackupDuties(20 * time.Minute)
	k.wantStored(1, 0)
	k.rotate("user-pii")
	k.runBackupDuties(time.Minute)
	k.wantStored(1, 1)
	k.wantFindings()
	k.rotate("user-pii")
	k.runBackupDuties(14 * time.Minute)
	k.wantStored(1, 1)
	k.wantFindings("keys-not-backed-up")
	for range 4 {
		k.rotate("user-pii")
		k.runBackupDuties(15 * time.Minute)
		k.wantStored(1, 2) // the scheduled backup is not evicted
		k.wantFindings()
	}
	k.runBackupDuties(26 * time.Minute) // and the next one is not postponed
	k.wantStored(2, 2)
}

func TestNoTriggeredBackupsBeforeVersion4(t *testing.T) {
	t.Parallel()
	targets, path := newTargets(t)
	k := newBackupFixture(t, targets, path)
	k.scheduleEvery(120)
	old, err := engine.New(engine.Config{
		HSM: k.hsm, Store: version3Store{k.store}, Audit: k.audit, Now: k.now, Archive: k.archive, Targets: targets,
		Program: "1.4.0~rc1", NodeID: "node_1",
	})
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	<-old.RunBackupSchedule(k.now(), true)
	k.rotate("user-pii")
	k.clock.Add(int64(time.Hour))
	<-old.RunBackupSchedule(k.now(), true)
	k.wantStored(1, 0)
	if s := old.BackupStatus(); len(s.Warnings) != 1 || s.Warnings[0].Code != "keys-not-backed-up" {
		t.Errorf("%+v", s)
	}
	if s, err := old.ReadSiteBackup(t.Context(), "", nil); err != nil || s.Manifest.Program != "1.4.0-rc1" {
		t.Errorf("the previous release cannot read the manifest: %+v, %v", s, err)
	}
}

// version3Store shows the cluster as not yet finalized at version 4.
type version3Store struct{ *spyStore }

func (l version3Store) View() usecase.View { return version3View{l.spyStore.View()} }

type version3View struct{ usecase.View }

func (v version3View) Cluster() *entity.Cluster {
	c := *v.View.Cluster()
	c.CommandVersion = 3
	return &c
}

func TestFutureDatedBackup(t *testing.T) {
	t.Parallel()
	const month = 30 * 24 * time.Hour
	targets, path := newTargets(t)
	k := newBackupFixture(t, targets, path)
	k.scheduleEvery(60)
	k.runBackupDuties(month)
	k.clock.Add(int64(-month))
	k.wantFindings("backup-future-dated")
	k.runBackupDuties(0)
	k.wantStored(2, 0)
	k.wantFindings("backup-future-dated")
	runs := k.store.View().BackupRuns()
	latest := runs[len(runs)-1]
	if latest.At > k.now().UnixMilli() {
		t.Fatalf("the future run is still the last one: %+v", latest)
	}
	if s, err := k.engine.ReadSiteBackup(t.Context(), "", nil); err != nil || s.Manifest.ID != latest.Backup {
		t.Errorf("a site restore selects %+v: %v", s, err)
	}
	if list, err := k.engine.ListBackups(t.Context(), k.operatorCall()); err != nil || list.Backups[0].ID != latest.Backup {
		t.Errorf("the list is %+v: %v", list, err)
	}
	k.runBackupDuties(25 * time.Hour)
	k.wantFindings()
}

func TestInterruptedBackupDoesNotBlockItsNode(t *testing.T) {
	t.Parallel()
	targets, path := newTargets(t)
	k := newBackupFixture(t, targets, path)
	k.scheduleEvery(60)
	run := entity.BackupRun{ID: "run_1", Target: "local", Node: "node_1", At: k.now().UnixMilli(), Pending: true, Scheduled: true}
	if _, err := k.store.Propose(t.Context(), command.RecordBackup{Run: run}); err != nil {
		t.Fatal(err)
	}
	k.runBackupDuties(backupRetryDelay)
	k.wantStored(1, 0)
}

func TestTruncatedBackupEvictsNoGoodOne(t *testing.T) {
	t.Parallel()
	targets, path := newTargets(t)
	k := newBackupFixture(t, targets, path)
	k.create("local")
	run := k.create("local")
	if err := os.Truncate(filepath.Join(path, backup.FileName(run.Backup)), run.Bytes-1); err != nil {
		t.Fatal(err)
	}
	k.scheduleEvery(60)
	k.runBackupDuties(time.Hour)
	k.wantStored(3, 0)
}
