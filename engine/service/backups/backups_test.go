package backups_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/contexts"
)

func TestBackupCreateListRehearse(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path)
	for _, name := range []string{"local", "bucket"} {
		run := k.Create(name)
		if !run.Succeeded() || run.Bytes == 0 || run.Target != name {
			t.Fatalf("got run %+v, want a successful, non-empty backup to %s", run, name)
		}
		found, err := k.Engine.Backups.RehearseBackup(t.Context(), k.OperatorCall(), run.Backup, backups.RestoreSpec{})
		if err != nil || found.Report.ProblemCount != 0 || found.Report.Digest != run.Digest || !found.Manifest.Authentic {
			t.Fatalf("RehearseBackup: got %+v, %v, want no problems, the run's digest and an authentic manifest",
				found, err)
		}
		var copied bytes.Buffer
		err = k.Engine.Backups.ReadBackup(t.Context(), k.UserNamed("b-"+name, entity.Backup), run.Backup, "", func(n int64) (io.Writer, error) {
			if r := k.Audit.Last.Load(); r.Result != audit.Started || r.Resource != run.Backup {
				t.Errorf("the record before the first byte is %+v", r)
			}
			copied.Grow(int(n))
			return &copied, nil
		})
		if n := int64(copied.Len()); run.Bytes != n {
			t.Errorf("the run tells of %d bytes, and the file has %d", run.Bytes, n)
		}
		file := copied.Bytes()
		if m, cerr := backupfile.ReadManifest(&copied); err != nil || cerr != nil || m.ID != run.Backup {
			t.Fatalf("copied backup: got errors %v, %v, want none and the manifest of %s", err, cerr, run.Backup)
		}
		if sum := sha256.Sum256(file[:len(file)-8-sha256.Size]); !bytes.HasSuffix(file, sum[:]) {
			t.Error("the copy does not match the checksum in its trailer")
		}
	}
	list, err := k.Engine.Backups.ListBackups(t.Context(), k.UserNamed("auditor", entity.Auditor))
	if err != nil || len(list.Backups) != 2 || len(list.Targets) != 2 || len(list.Runs) != 4 {
		t.Fatalf("ListBackups: got %+v, %v, want 2 backups, 2 targets and 4 runs", list, err)
	}
	for _, b := range list.Backups {
		if b.Problem != "" || b.Manifest == nil || !b.Manifest.Authentic || b.Rehearsed == nil || !b.Rehearsed.Succeeded() {
			t.Errorf("got backup %+v, want no problem, an authentic manifest and a successful rehearsal", b)
		}
	}
	_, err = k.Engine.Backups.CreateBackup(t.Context(), k.OperatorCall(), "elsewhere")
	k.WantRejected(err, fault.Malformed, "")
	_, err = k.Engine.Backups.CreateBackup(t.Context(), k.UserNamed("owner", entity.Owner), "local")
	k.WantRejected(err, fault.Forbidden, "")
	err = k.Engine.Backups.ReadBackup(t.Context(), k.OperatorCall(), list.Backups[0].ID, "", nil)
	k.WantRejected(err, fault.Forbidden, "")
}

// A failed backup leaves no file in the target and records the cause.
func TestBackupFailureIsRecorded(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path)
	if err := os.RemoveAll(path); err != nil {
		t.Fatal(err)
	}
	_, err := k.Engine.Backups.CreateBackup(t.Context(), k.OperatorCall(), "local")
	k.WantRejected(err, fault.Unavailable, "does not exist")
	runs := k.Store.View().BackupRuns()
	if len(runs) != 1 || runs[0].Succeeded() || !strings.Contains(runs[0].Failed, "does not exist") {
		t.Fatalf("got runs %+v, want one that failed with 'does not exist'", runs)
	}
	list, err := k.Engine.Backups.ListBackups(t.Context(), k.OperatorCall())
	if err != nil || list.Targets[0].Problem == "" || list.Targets[1].Problem != "" {
		t.Fatalf("ListBackups: got %+v, %v, want a problem on the first target only", list, err)
	}
}

// A restore that changes current records must be forced, and backs up the current state first.
func TestRestoreSameCluster(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path)
	sealed, operator := k.MustEncrypt("user-pii", "hello", ""), k.OperatorCall()
	restore := func(id string, in backups.RestoreSpec) (*backups.Restored, error) {
		return k.Engine.Backups.RestoreBackup(t.Context(), operator, id, in)
	}
	run := k.Create("bucket")
	k.NewTenant("late")
	late := k.NewApplication(k.Tenant, "late", "user-pii")
	enabled := func() bool { return k.Store.View().Application(late.ID).Status == entity.Enabled }
	k.RejectsRestore(run.Backup, backups.RestoreSpec{}, fault.Conflict, "would change")
	k.RejectsRestore(run.Backup, backups.RestoreSpec{NewCluster: true, Force: true}, fault.Conflict, "omit new_cluster")
	done, err := restore(run.Backup, backups.RestoreSpec{Force: true, Reason: "test"})
	if err != nil || done.Before == "" || done.Replaced == 0 {
		t.Fatalf("forced restore: got %+v, %v, want a pre-restore backup and replaced records", done, err)
	}
	if k.Store.View().TenantNamed("late") == nil || enabled() {
		t.Fatal("the newer tenant was removed, or the newer application is still enabled")
	}
	if _, err := k.Decrypt("user-pii", sealed.Ciphertext, ""); err != nil {
		t.Fatalf("with a token from before the restore: %v", err)
	}
	if again, err := restore(run.Backup, backups.RestoreSpec{}); err != nil || again.Replaced != 0 {
		t.Fatalf("repeating the restore: %+v, %v", again, err)
	}
	// The pre-restore state can itself be restored.
	if _, err = restore(done.Before, backups.RestoreSpec{Force: true}); err != nil || !enabled() {
		t.Fatalf("the state before did not come back: %v", err)
	}
}

// After the data directory is lost, a new cluster with the same master key can decrypt the old cluster's data.
func TestRestoreNewCluster(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	old := testbed.NewBackupFixture(t, targets, path)
	sealed := old.MustEncrypt("user-pii", "hello", "aad")
	app := old.App
	run := old.Create("bucket")
	key, err := derive.Key(t.Context(), testbed.SharedHSM, 1, derive.Storage, "new")
	if err != nil {
		t.Fatal(err)
	}
	next := newEmptyCluster(t, "cluster_2", key, targets)
	_, err = next.Restore(run.Backup, backups.RestoreSpec{})
	next.WantRejected(err, fault.Conflict, "cluster_1")
	if _, err = next.Restore(run.Backup, backups.RestoreSpec{NewCluster: true}); err != nil {
		t.Fatal(err)
	}
	next.App, next.Tenant = app, old.Tenant
	next.WantDecrypts(sealed.Ciphertext, "aad")
	if id := next.Store.View().Cluster().ID; id != "cluster_2" {
		t.Fatalf("the cluster is %s now", id)
	}
	_, err = next.Restore(run.Backup, backups.RestoreSpec{NewCluster: true})
	next.WantRejected(err, fault.Conflict, "in use")
}

// newEmptyCluster returns a new cluster with no tenants of its own.
func newEmptyCluster(t *testing.T, id string, key sensitive.Bytes, targets []backups.BackupTarget) *testbed.BackupFixture {
	t.Helper()
	k := testbed.NewEmptyNode(t, id, key, targets)
	k.Check(k.Engine.Nodes.CreateCluster(t.Context(), k.Appliance(""), entity.Cluster{ID: id, MasterKCV: testbed.SharedHSM.MasterKCV()}))
	k.Tenant = k.NewTenant("operators")
	return k
}

// Restore rejects a different master key, modified, truncated or foreign files, and commands that the cluster does not
// support yet, before it changes anything.
func TestRestoreRefusals(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path)
	run := k.Create("local")
	file := filepath.Join(path, backupfile.FileName(run.Backup))
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	replace := func(data []byte) {
		if err := os.WriteFile(file, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	force := backups.RestoreSpec{Force: true, Target: "local"}
	edited := bytes.Clone(whole)
	edited[len(edited)-100] ^= 1
	replace(edited)
	k.RejectsRestore(run.Backup, force, fault.Conflict, "damaged")
	replace(whole[:len(whole)-200])
	k.RejectsRestore(run.Backup, force, fault.Conflict, "damaged")
	replace([]byte("something else"))
	k.RejectsRestore(run.Backup, force, fault.Conflict, "not a backup")
	replace(bytes.Replace(whole, []byte("cryptoserve-backup/1 "), []byte("cryptoserve-backup/2 "), 1))
	k.RejectsRestore(run.Backup, force, fault.Conflict, "newer version")

	state, err := k.Archive.Take()
	if err != nil {
		t.Fatal(err)
	}
	rewrite := func(key sensitive.Bytes, change func(*backupfile.Manifest)) {
		m := backupfile.Manifest{
			ID: run.Backup, Cluster: state.Cluster, Node: "node_1", CreatedAt: time.Now().UTC().Truncate(time.Millisecond), Index: state.Index,
			Term: state.Term, StateDigest: state.Digest[:], Records: state.Records, MasterKCV: testbed.SharedHSM.MasterKCV(), Program: "9.0.0", Commands: 1,
		}
		change(&m)
		var out bytes.Buffer
		if _, err := backupfile.Write(&out, key, m, state.Write); err != nil {
			t.Fatal(err)
		}
		replace(out.Bytes())
	}
	rewrite(sensitive.New(bytes.Repeat([]byte{7}, 32)), func(m *backupfile.Manifest) { m.MasterKCV = backupfile.Hex{1, 2, 3, 4, 5, 6, 7, 8} })
	k.RejectsRestore(run.Backup, force, fault.Conflict, "0102030405060708")
	key, err := derive.Key(t.Context(), testbed.SharedHSM, 1, derive.Backup)
	if err != nil {
		t.Fatal(err)
	}
	rewrite(key, func(m *backupfile.Manifest) { m.Commands = command.LatestVersion() + 1 })
	k.RejectsRestore(run.Backup, force, fault.Conflict, "9.0.0")
	rewrite(key, func(m *backupfile.Manifest) { m.MasterKCV = backupfile.Hex{1, 2, 3, 4, 5, 6, 7, 8} })
	k.RejectsRestore(run.Backup, force, fault.Conflict, "0102030405060708")
	k.RejectsRestore(newEmptyCluster(t, "cluster_2", key, targets).Create("local").Backup, force, fault.Conflict, "belongs to cluster cluster_2")
	rewrite(key, func(m *backupfile.Manifest) { m.StateDigest = bytes.Repeat([]byte{1}, 32) })
	k.RejectsRestore(run.Backup, force, fault.Conflict, "manifest does not match")
	k.RejectsRestore("backup_20260101t000000z_0123456789abcdef", force, fault.NotFound, "")
	for _, r := range k.Store.View().BackupRuns() {
		if r.Restore {
			t.Errorf("a restore took place: %+v", r)
		}
	}
	_, err = k.Engine.Backups.RestoreBackup(t.Context(), k.UserNamed("b", entity.Backup), run.Backup, force)
	k.WantRejected(err, fault.Forbidden, "")
}

// Restoring over a new cluster that is already in use requires force.
func TestRestoreInUse(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	old := testbed.NewBackupFixture(t, targets, path)
	run := old.Create("local")
	key, err := derive.Key(t.Context(), testbed.SharedHSM, 1, derive.Storage, "in use")
	if err != nil {
		t.Fatal(err)
	}
	next := newEmptyCluster(t, "cluster_2", key, targets)
	next.NewContext(next.Tenant, contexts.ContextSpec{Name: "user-pii"})
	next.NewApplication(next.Tenant, "demo", "user-pii")
	_, err = next.Restore(run.Backup, backups.RestoreSpec{NewCluster: true})
	next.WantRejected(err, fault.Conflict, "in use")
}

// An inconsistent backup is restored to a new site only if it is named explicitly, and its problems are reported.
func TestSiteBackupWithProblems(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path)
	id := k.Create("local").Backup
	if s, err := k.Engine.Backups.ReadSiteBackup(t.Context(), "", nil); err != nil || s.Manifest.ID != id {
		t.Fatalf("newest backup: got %+v, %v, want %s", s, err, id)
	}
	k.Archive.Problems = []string{"context apple has no key"}
	_, err := k.Engine.Backups.ReadSiteBackup(t.Context(), "", nil)
	k.WantRejected(err, fault.Conflict, "context apple has no key); specify this backup")
	for name, legacyContextKey := range map[string]*backups.BackupTarget{"in the targets": nil, "in a file": &targets[0]} {
		if s, err := k.Engine.Backups.ReadSiteBackup(t.Context(), id, legacyContextKey); err != nil || s.Report.ProblemCount != 1 {
			t.Errorf("ReadSiteBackup %s: got %+v, %v, want 1 problem", name, s, err)
		}
	}
}

// Backups are created, test-restored, and pruned automatically. Failures are retried after a delay.
func TestScheduledBackups(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path)
	_, err := k.Engine.Backups.SetBackupSchedule(t.Context(), k.OperatorCall(), entity.BackupSchedule{
		EveryMinutes: 60, RehearseMinutes: 120, Target: "local", Keep: 2,
	})
	if err != nil {
		t.Fatal(err)
	}
	_, err = k.Engine.Backups.SetBackupSchedule(t.Context(), k.OperatorCall(), entity.BackupSchedule{EveryMinutes: 60, Target: "local", Keep: 2})
	k.WantRejected(err, fault.Conflict, "modified concurrently")
	var fails atomic.Bool
	k.Archive.OnTake = func() error {
		if fails.Load() {
			return errors.New("no")
		}
		return nil
	}
	round := func(after time.Duration) (backups, rehearsals, failed int) {
		k.Clock.Add(int64(after))
		if err := k.Engine.Periodic.RunTasks(t.Context()); err != nil {
			t.Fatal(err)
		}
		k.Engine.Admission.WaitBackground()
		for _, r := range k.Store.View().BackupRuns() {
			switch {
			case r.Pending:
				t.Errorf("still pending: %+v", r)
			case !r.Succeeded():
				failed++
			case r.Rehearse:
				rehearsals++
			default:
				backups++
			}
		}
		return backups, rehearsals, failed
	}
	want := func(after time.Duration, b, r, f int) {
		t.Helper()
		if gb, gr, gf := round(after); gb != b || gr != r || gf != f {
			t.Fatalf("%d backups, %d rehearsals, %d failed; want %d, %d, %d", gb, gr, gf, b, r, f)
		}
	}
	want(0, 1, 1, 0)
	want(time.Minute, 1, 1, 0)
	want(time.Hour, 2, 1, 0)
	fails.Store(true)
	want(time.Hour, 2, 2, 1)
	want(time.Minute, 2, 2, 1) // still backing off
	fails.Store(false)
	want(backupRetryDelay, 3, 2, 1)
	want(time.Hour, 4, 2, 1)
	names, err := filepath.Glob(filepath.Join(path, "*"+backupfile.Extension))
	if err != nil || len(names) != 2 {
		t.Fatalf("%d backups are kept: %v, %v", len(names), names, err)
	}
}

const backupRetryDelay = 5 * time.Minute

// If the leader misses a scheduled backup, another node with the target takes over. If no node has the target, the run
// fails and every node reports the problem until a backup succeeds.
func TestAnotherNodeTakesOverScheduledBackup(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path)
	schedule := func(target string, revision uint32) {
		t.Helper()
		_, err := k.Store.Node.Propose(t.Context(), command.SetBackupSchedule{Schedule: entity.BackupSchedule{
			EveryMinutes: 60, Target: target, Keep: 2, Revision: revision,
		}})
		if err != nil {
			t.Fatal(err)
		}
	}
	member := func(id string) {
		t.Helper()
		cmd := command.AddMember{Member: entity.Member{
			ID: id, Name: "other", Address: "192.0.2.9:8444", Key: [32]byte{1}, Status: entity.MemberActive, CommandVersion: command.LatestVersion(),
		}}
		if _, err := k.Store.Node.Propose(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
	}
	round := func(after time.Duration, leads bool) int {
		k.Clock.Add(int64(after))
		k.Engine.Backups.RunBackupSchedule(k.Now(), leads)
		k.Engine.Admission.WaitBackground()
		return len(k.Store.View().BackupRuns())
	}
	member("node_8")
	schedule("nowhere", 1)
	for minute := range 3 {
		if n := round(time.Minute, true); n != 0 {
			t.Fatalf("%d runs after %d minutes: the others had no time", n, minute)
		}
	}
	if n := round(5*time.Minute, false); n != 0 {
		t.Error("a node that neither leads nor has the target says something")
	}
	if n := round(0, true); n != 1 {
		t.Fatalf("%d runs that say that nobody has the target", n)
	}
	run := k.Store.View().BackupRuns()[0]
	trouble := k.Engine.Backups.BackupProblem()
	if run.Succeeded() || !run.Scheduled || !strings.Contains(run.Failed, "nowhere") || trouble == nil || trouble.Code != "backup-failed" ||
		!strings.Contains(trouble.String(), "nowhere") || strings.Contains(trouble.Detail, "nowhere") {
		t.Fatalf("got %+v, %+v, want a failed scheduled run and backup-failed, naming the target except in Detail",
			run, trouble)
	}
	schedule("local", 2)
	round(time.Minute, false) // backoff after the failure
	if n := round(10*time.Minute, false); n != 1 {
		t.Error("another node does not wait for the one that leads")
	}
	if n := round(10*time.Minute, false); n != 2 || k.Engine.Backups.BackupProblem() != nil {
		t.Errorf("nobody has taken the run over: %d runs, %v", n, k.Engine.Backups.BackupProblem())
	}
	k.Clock.Add(int64(74 * time.Minute))
	if trouble := k.Engine.Backups.BackupProblem(); trouble != nil {
		t.Errorf("late too early: %v", trouble)
	}
	k.Clock.Add(int64(2 * time.Minute))
	if trouble := k.Engine.Backups.BackupProblem(); trouble == nil || trouble.Code != "backup-late" {
		t.Errorf("it is late, and nobody says so: %v", trouble)
	}
}

// A target that is unavailable for days does not evict successful runs from the history.
func TestFailedBackupsBackOff(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path)
	if _, err := k.Engine.Backups.SetBackupSchedule(t.Context(), k.OperatorCall(), entity.BackupSchedule{EveryMinutes: 120, Target: "local", Keep: 2}); err != nil {
		t.Fatal(err)
	}
	k.Archive.OnTake = func() error { return errors.New("no") }
	for range 24 * 12 {
		k.Clock.Add(int64(5 * time.Minute))
		k.Engine.Backups.RunBackupSchedule(k.Now(), true)
		k.Engine.Admission.WaitBackground()
	}
	if n := len(k.Store.View().BackupRuns()); n < 24 || n > 30 {
		t.Errorf("%d tries in a day", n)
	}
}
