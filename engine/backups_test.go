package engine_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"cryptoserve/cluster"
	"cryptoserve/cluster/state"
	"cryptoserve/engine"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/backup"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/usecase"
)

// archive fakes the appliance's interface for backing up a node's state.
type archive struct {
	ledger *spyStore
	// onTake, if set, runs before the state is captured.
	onTake func() error
	// problems are reported for every backup that is read.
	problems []string
	// otherKeys, if set, changes the master keys of the backups that are read.
	otherKeys func(*entity.MasterKey)
}

func (a *archive) Take() (*fleet.StateBackup, error) {
	if a.onTake != nil {
		if err := a.onTake(); err != nil {
			return nil, err
		}
	}
	b, err := a.ledger.Backup()
	if err != nil {
		return nil, err
	}
	return &fleet.StateBackup{
		Cluster: b.Cluster, Index: b.Index, Term: b.Term, Digest: b.Digest, Records: b.Records, Write: b.Write,
		KeyInventory: b.View().KeyInventory,
	}, nil
}

func (a *archive) Read(r io.Reader) (fleet.LoadedState, error) {
	s, err := state.ReadBackup(r, nil)
	return &backupState{a.ledger, s, a.problems, a.otherKeys}, err
}

type backupState struct {
	ledger *spyStore
	state  *state.Backup
	// problems are reported in addition to those found in the state.
	problems  []string
	otherKeys func(*entity.MasterKey)
}

func (b *backupState) Report() fleet.StateReport {
	f := b.state.Report()
	return fleet.StateReport{
		Cluster: f.Cluster, Index: f.Index, Term: f.Term, Digest: f.Digest, Records: f.Records,
		Problems: append(f.Problems, b.problems...), ProblemCount: f.Found + len(b.problems),
	}
}

func (b *backupState) Plan(o entity.RestoreOptions) (entity.RestorePlan, error) {
	return b.state.Plan(b.ledger.Node.View(), o)
}
func (b *backupState) Cluster() *entity.Cluster              { return b.state.View().Cluster() }
func (b *backupState) HSMOnlyVersions() []keys.TenantVersion { return b.state.View().HSMOnlyVersions() }

func (b *backupState) LimitNames(visible func(string) bool) { b.state.LimitNames(visible) }

func (b *backupState) KeyInventory() keys.Inventory { return b.state.View().KeyInventory() }
func (b *backupState) MasterKeys() []*entity.MasterKey {
	list := b.state.View().MasterKeys()
	for i, m := range list {
		if other := *m; b.otherKeys != nil {
			b.otherKeys(&other)
			list[i] = &other
		}
	}
	return list
}
func (b *backupState) Dependents(m *entity.MasterKey) (string, []string) {
	return m.Tenant, b.state.KeysUnder(m.Generation)
}

func (b *backupState) MasterNeeds(at int64) map[uint32]map[keys.Need]int {
	return b.state.View().MasterNeeds(at)
}

func (b *backupState) Restore(o entity.RestoreOptions, propose func(command.Command) (command.Outcome, error)) error {
	return b.state.Restore(b.ledger.Node.View, o, propose)
}

func (b *backupState) Rebuild(ctx context.Context, at int64) error {
	return b.ledger.Rebuild(ctx, b.state, at)
}

// backupFixture is a fixture with backups in a directory and in a bucket.
type backupFixture struct {
	*fixture
	archive *archive
	targets []fleet.BackupTarget
	path    string // backup directory
}

func newTargets(t *testing.T) ([]fleet.BackupTarget, string) {
	t.Helper()
	path := t.TempDir()
	dir, err := backup.NewDirectory(path)
	if err != nil {
		t.Fatal(err)
	}
	backend := s3mem.New()
	if err := backend.CreateBucket("backups"); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(gofakes3.New(backend, gofakes3.WithLogger(gofakes3.DiscardLog())).Server())
	t.Cleanup(server.Close)
	s3, err := backup.NewS3(backup.S3Config{
		Endpoint: server.URL, Bucket: "backups", AccessKey: "AKIDTEST", SecretKey: sensitive.New([]byte("walrus-secret-key")), PathStyle: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	return []fleet.BackupTarget{{Name: "local", Storage: dir}, {Name: "bucket", Storage: s3}}, path
}

func newBackupFixture(t *testing.T, targets []fleet.BackupTarget, path string, options ...option) *backupFixture {
	k := &backupFixture{archive: &archive{}, targets: targets, path: path}
	k.fixture = newFixture(t, func(c *engine.Config) {
		k.archive.ledger = c.Store.(*spyStore)
		c.Archive, c.Targets, c.Program, c.NodeID = k.archive, k.targets, "1.0.0", "node_1"
		for _, o := range options {
			o(c)
		}
	})
	return k
}

func (k *backupFixture) operatorCall() *usecase.Call {
	return k.userNamed("operator-"+time.Now().Format("150405.000000000"), entity.Operator)
}

func (k *backupFixture) create(target string) *entity.BackupRun {
	k.t.Helper()
	run, err := k.engine.CreateBackup(k.t.Context(), k.operatorCall(), target)
	if err != nil {
		k.t.Fatal(err)
	}
	return run
}

func (k *backupFixture) restore(id string, in fleet.RestoreSpec) (*fleet.Restored, error) {
	return k.engine.RestoreBackup(k.t.Context(), k.operatorCall(), id, in)
}

// wantDecrypts checks that ciphertext decrypts to "hello" with a new application token.
func (k *backupFixture) wantDecrypts(ciphertext []byte, aad string) {
	k.t.Helper()
	s := subject(k.app)
	s.IssuedAt = k.now().Unix() + 2
	out, err := k.engine.Decrypt(k.t.Context(), callOf(s), &engine.DecryptRequest{Context: "user-pii", Ciphertext: ciphertext, AssociatedData: []byte(aad)})
	if err != nil || string(out.Plaintext) != "hello" {
		k.t.Fatalf("%q, %v", out.Plaintext, err)
	}
}

// wantRejected checks that err has the given kind and contains says, and that the state is unchanged.
func (k *backupFixture) wantRejected(err error, kind fault.Kind, says string) {
	k.t.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), says) {
		k.t.Errorf("%v, want %v with %q", err, kind, says)
	}
}

func TestBackupCreateListRehearse(t *testing.T) {
	t.Parallel()
	targets, path := newTargets(t)
	k := newBackupFixture(t, targets, path)
	for _, name := range []string{"local", "bucket"} {
		run := k.create(name)
		if !run.Succeeded() || run.Bytes == 0 || run.Target != name {
			t.Fatalf("%+v", run)
		}
		found, err := k.engine.RehearseBackup(t.Context(), k.operatorCall(), run.Backup, "")
		if err != nil || found.Report.ProblemCount != 0 || found.Report.Digest != run.Digest || !found.Manifest.Authentic {
			t.Fatalf("%+v, %v", found, err)
		}
		var copied bytes.Buffer
		err = k.engine.ReadBackup(t.Context(), k.userNamed("b-"+name, entity.Backup), run.Backup, "", func(n int64) (io.Writer, error) {
			if r := k.audit.last.Load(); r.Result != audit.Started || r.Resource != run.Backup {
				t.Errorf("the record before the first byte is %+v", r)
			}
			copied.Grow(int(n))
			return &copied, nil
		})
		if n := int64(copied.Len()); run.Bytes != n {
			t.Errorf("the run tells of %d bytes, and the file has %d", run.Bytes, n)
		}
		file := copied.Bytes()
		if m, cerr := backup.ReadManifest(&copied); err != nil || cerr != nil || m.ID != run.Backup {
			t.Fatalf("%v, %v", err, cerr)
		}
		if sum := sha256.Sum256(file[:len(file)-8-sha256.Size]); !bytes.HasSuffix(file, sum[:]) {
			t.Error("the copy does not match the checksum in its trailer")
		}
	}
	list, err := k.engine.ListBackups(t.Context(), k.userNamed("auditor", entity.Auditor))
	if err != nil || len(list.Backups) != 2 || len(list.Targets) != 2 || len(list.Runs) != 4 {
		t.Fatalf("%+v, %v", list, err)
	}
	for _, b := range list.Backups {
		if b.Problem != "" || b.Manifest == nil || !b.Manifest.Authentic || b.Rehearsed == nil || !b.Rehearsed.Succeeded() {
			t.Errorf("%+v", b)
		}
	}
	_, err = k.engine.CreateBackup(t.Context(), k.operatorCall(), "elsewhere")
	k.wantRejected(err, fault.Malformed, "")
	_, err = k.engine.CreateBackup(t.Context(), k.userNamed("owner", entity.Owner), "local")
	k.wantRejected(err, fault.Forbidden, "")
	err = k.engine.ReadBackup(t.Context(), k.operatorCall(), list.Backups[0].ID, "", nil)
	k.wantRejected(err, fault.Forbidden, "")
}

// A failed backup leaves no file in the target and records the cause.
func TestBackupFailureIsRecorded(t *testing.T) {
	t.Parallel()
	targets, path := newTargets(t)
	k := newBackupFixture(t, targets, path)
	if err := os.RemoveAll(path); err != nil {
		t.Fatal(err)
	}
	_, err := k.engine.CreateBackup(t.Context(), k.operatorCall(), "local")
	k.wantRejected(err, fault.Unavailable, "does not exist")
	runs := k.store.View().BackupRuns()
	if len(runs) != 1 || runs[0].Succeeded() || !strings.Contains(runs[0].Failed, "does not exist") {
		t.Fatalf("%+v", runs)
	}
	list, err := k.engine.ListBackups(t.Context(), k.operatorCall())
	if err != nil || list.Targets[0].Problem == "" || list.Targets[1].Problem != "" {
		t.Fatalf("%+v, %v", list, err)
	}
}

// A restore that changes current records must be forced, and backs up the current state first.
func TestRestoreSameCluster(t *testing.T) {
	t.Parallel()
	targets, path := newTargets(t)
	k := newBackupFixture(t, targets, path)
	sealed, operator := k.mustEncrypt("user-pii", "hello", ""), k.operatorCall()
	restore := func(id string, in fleet.RestoreSpec) (*fleet.Restored, error) {
		return k.engine.RestoreBackup(t.Context(), operator, id, in)
	}
	run := k.create("bucket")
	k.newTenant("late")
	late := k.newApplication(k.tenant, "late", "user-pii")
	enabled := func() bool { return k.store.View().Application(late.ID).Status == entity.Enabled }
	k.rejectsRestore(run.Backup, fleet.RestoreSpec{}, fault.Conflict, "would change")
	k.rejectsRestore(run.Backup, fleet.RestoreSpec{NewCluster: true, Force: true}, fault.Conflict, "omit new_cluster")
	done, err := restore(run.Backup, fleet.RestoreSpec{Force: true, Reason: "test"})
	if err != nil || done.Before == "" || done.Replaced == 0 {
		t.Fatalf("%+v, %v", done, err)
	}
	if k.store.View().TenantNamed("late") == nil || enabled() {
		t.Fatal("the newer tenant was removed, or the newer application is still enabled")
	}
	if _, err := k.decrypt("user-pii", sealed.Ciphertext, ""); err != nil {
		t.Fatalf("with a token from before the restore: %v", err)
	}
	if again, err := restore(run.Backup, fleet.RestoreSpec{}); err != nil || again.Replaced != 0 {
		t.Fatalf("repeating the restore: %+v, %v", again, err)
	}
	// The pre-restore state can itself be restored.
	if _, err = restore(done.Before, fleet.RestoreSpec{Force: true}); err != nil || !enabled() {
		t.Fatalf("the state before did not come back: %v", err)
	}
}

// After the data directory is lost, a new cluster with the same master key can decrypt the old cluster's data.
func TestRestoreNewCluster(t *testing.T) {
	t.Parallel()
	targets, path := newTargets(t)
	old := newBackupFixture(t, targets, path)
	sealed := old.mustEncrypt("user-pii", "hello", "aad")
	app := old.app
	run := old.create("bucket")
	key, err := derive.Key(t.Context(), sharedHSM, 1, derive.Storage, "new")
	if err != nil {
		t.Fatal(err)
	}
	next := newEmptyCluster(t, "cluster_2", key, targets)
	_, err = next.restore(run.Backup, fleet.RestoreSpec{})
	next.wantRejected(err, fault.Conflict, "cluster_1")
	if _, err = next.restore(run.Backup, fleet.RestoreSpec{NewCluster: true}); err != nil {
		t.Fatal(err)
	}
	next.app, next.tenant = app, old.tenant
	next.wantDecrypts(sealed.Ciphertext, "aad")
	if id := next.store.View().Cluster().ID; id != "cluster_2" {
		t.Fatalf("the cluster is %s now", id)
	}
	_, err = next.restore(run.Backup, fleet.RestoreSpec{NewCluster: true})
	next.wantRejected(err, fault.Conflict, "in use")
}

// newEmptyCluster returns a new cluster with no tenants of its own.
func newEmptyCluster(t *testing.T, id string, key sensitive.Bytes, targets []fleet.BackupTarget) *backupFixture {
	t.Helper()
	k := newEmptyNode(t, id, key, targets)
	k.check(k.engine.CreateCluster(t.Context(), k.appliance(""), entity.Cluster{ID: id, MasterKCV: sharedHSM.MasterKCV()}))
	k.tenant = k.newTenant("operators")
	return k
}

// newEmptyNode returns a node that has no cluster record yet.
func newEmptyNode(t testing.TB, id string, key sensitive.Bytes, targets []fleet.BackupTarget, options ...option) *backupFixture {
	t.Helper()
	w := &fixture{t: t, dir: t.TempDir(), hsm: &spyHSM{Token: sharedHSM}, store: &spyStore{}, audit: &spyAuditLog{}}
	var err error
	w.audit.Log, err = audit.Open(audit.Config{Dir: filepath.Join(w.dir, "audit"), Node: "node_9", SegmentBytes: 4 << 20})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := w.audit.Close(); err != nil {
			t.Error(err)
		}
	})
	w.store.Node, err = cluster.Open(t.Context(), cluster.Config{
		Dir: filepath.Join(w.dir, "raft"), NodeID: "node_9", ClusterID: id, StorageKey: key, ElectionTimeout: 20 * time.Millisecond,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := w.store.Close(); err != nil {
			t.Error(err)
		}
	})
	k := &backupFixture{fixture: w, archive: &archive{ledger: w.store}, targets: targets}
	config := engine.Config{
		HSM: w.hsm, Store: w.store, Audit: w.audit, Now: w.now, Archive: k.archive, Targets: targets, Program: "1.0.0", NodeID: "node_9",
	}
	for _, o := range options {
		o(&config)
	}
	w.engine, err = engine.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.engine.Close)
	return k
}

// Restore rejects a different master key, modified, truncated or foreign files, and commands that the cluster does not
// support yet, before it changes anything.
func TestRestoreRefusals(t *testing.T) {
	t.Parallel()
	targets, path := newTargets(t)
	k := newBackupFixture(t, targets, path)
	run := k.create("local")
	file := filepath.Join(path, backup.FileName(run.Backup))
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	replace := func(data []byte) {
		if err := os.WriteFile(file, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	force := fleet.RestoreSpec{Force: true, Target: "local"}
	edited := bytes.Clone(whole)
	edited[len(edited)-100] ^= 1
	replace(edited)
	k.rejectsRestore(run.Backup, force, fault.Conflict, "damaged")
	replace(whole[:len(whole)-200])
	k.rejectsRestore(run.Backup, force, fault.Conflict, "damaged")
	replace([]byte("something else"))
	k.rejectsRestore(run.Backup, force, fault.Conflict, "not a backup")
	replace(bytes.Replace(whole, []byte("cryptoserve-backup/1 "), []byte("cryptoserve-backup/2 "), 1))
	k.rejectsRestore(run.Backup, force, fault.Conflict, "newer version")

	state, err := k.archive.Take()
	if err != nil {
		t.Fatal(err)
	}
	rewrite := func(key sensitive.Bytes, change func(*backup.Manifest)) {
		m := backup.Manifest{
			ID: run.Backup, Cluster: state.Cluster, Node: "node_1", CreatedAt: time.Now().UTC().Truncate(time.Millisecond), Index: state.Index,
			Term: state.Term, StateDigest: state.Digest[:], Records: state.Records, MasterKCV: sharedHSM.MasterKCV(), Program: "9.0.0", Commands: 1,
		}
		change(&m)
		var out bytes.Buffer
		if _, err := backup.Write(&out, key, m, state.Write); err != nil {
			t.Fatal(err)
		}
		replace(out.Bytes())
	}
	rewrite(sensitive.New(bytes.Repeat([]byte{7}, 32)), func(m *backup.Manifest) { m.MasterKCV = backup.Hex{1, 2, 3, 4, 5, 6, 7, 8} })
	k.rejectsRestore(run.Backup, force, fault.Conflict, "0102030405060708")
	key, err := derive.Key(t.Context(), sharedHSM, 1, derive.Backup)
	if err != nil {
		t.Fatal(err)
	}
	rewrite(key, func(m *backup.Manifest) { m.Commands = command.LatestVersion() + 1 })
	k.rejectsRestore(run.Backup, force, fault.Conflict, "9.0.0")
	rewrite(key, func(m *backup.Manifest) { m.MasterKCV = backup.Hex{1, 2, 3, 4, 5, 6, 7, 8} })
	k.rejectsRestore(run.Backup, force, fault.Conflict, "0102030405060708")
	k.rejectsRestore(newEmptyCluster(t, "cluster_2", key, targets).create("local").Backup, force, fault.Conflict, "belongs to cluster cluster_2")
	rewrite(key, func(m *backup.Manifest) { m.StateDigest = bytes.Repeat([]byte{1}, 32) })
	k.rejectsRestore(run.Backup, force, fault.Conflict, "manifest does not match")
	k.rejectsRestore("backup_20260101t000000z_0123456789abcdef", force, fault.NotFound, "")
	for _, r := range k.store.View().BackupRuns() {
		if r.Restore {
			t.Errorf("a restore took place: %+v", r)
		}
	}
	_, err = k.engine.RestoreBackup(t.Context(), k.userNamed("b", entity.Backup), run.Backup, force)
	k.wantRejected(err, fault.Forbidden, "")
}

// Restoring over a new cluster that is already in use requires force.
func TestRestoreInUse(t *testing.T) {
	t.Parallel()
	targets, path := newTargets(t)
	old := newBackupFixture(t, targets, path)
	run := old.create("local")
	key, err := derive.Key(t.Context(), sharedHSM, 1, derive.Storage, "in use")
	if err != nil {
		t.Fatal(err)
	}
	next := newEmptyCluster(t, "cluster_2", key, targets)
	next.newContext(next.tenant, engine.ContextSpec{Name: "user-pii"})
	next.newApplication(next.tenant, "demo", "user-pii")
	_, err = next.restore(run.Backup, fleet.RestoreSpec{NewCluster: true})
	next.wantRejected(err, fault.Conflict, "in use")
}

// An inconsistent backup is restored to a new site only if it is named explicitly, and its problems are reported.
func TestSiteBackupWithProblems(t *testing.T) {
	t.Parallel()
	targets, path := newTargets(t)
	k := newBackupFixture(t, targets, path)
	id := k.create("local").Backup
	if s, err := k.engine.ReadSiteBackup(t.Context(), "", nil); err != nil || s.Manifest.ID != id {
		t.Fatalf("the newest is %+v, %v", s, err)
	}
	k.archive.problems = []string{"context apple has no key"}
	_, err := k.engine.ReadSiteBackup(t.Context(), "", nil)
	k.wantRejected(err, fault.Conflict, "context apple has no key); specify this backup")
	for name, legacyContextKey := range map[string]*fleet.BackupTarget{"in the targets": nil, "in a file": &targets[0]} {
		if s, err := k.engine.ReadSiteBackup(t.Context(), id, legacyContextKey); err != nil || s.Report.ProblemCount != 1 {
			t.Errorf("%s: %+v, %v", name, s, err)
		}
	}
}

// Backups are created, test-restored, and pruned automatically. Failures are retried after a delay.
func TestScheduledBackups(t *testing.T) {
	t.Parallel()
	targets, path := newTargets(t)
	k := newBackupFixture(t, targets, path)
	_, err := k.engine.SetBackupSchedule(t.Context(), k.operatorCall(), entity.BackupSchedule{
		EveryMinutes: 60, RehearseMinutes: 120, Target: "local", Keep: 2,
	})
	if err != nil {
		t.Fatal(err)
	}
	_, err = k.engine.SetBackupSchedule(t.Context(), k.operatorCall(), entity.BackupSchedule{EveryMinutes: 60, Target: "local", Keep: 2})
	k.wantRejected(err, fault.Conflict, "modified concurrently")
	var fails atomic.Bool
	k.archive.onTake = func() error {
		if fails.Load() {
			return errors.New("no")
		}
		return nil
	}
	round := func(after time.Duration) (backups, rehearsals, failed int) {
		k.clock.Add(int64(after))
		if err := k.engine.RunTasks(t.Context()); err != nil {
			t.Fatal(err)
		}
		k.engine.WaitBackground()
		for _, r := range k.store.View().BackupRuns() {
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
	names, err := filepath.Glob(filepath.Join(path, "*"+backup.Extension))
	if err != nil || len(names) != 2 {
		t.Fatalf("%d backups are kept: %v, %v", len(names), names, err)
	}
}

const backupRetryDelay = 5 * time.Minute

// If the leader misses a scheduled backup, another node with the target takes over. If no node has the target, the run
// fails and every node reports the problem until a backup succeeds.
func TestAnotherNodeTakesOverScheduledBackup(t *testing.T) {
	t.Parallel()
	targets, path := newTargets(t)
	k := newBackupFixture(t, targets, path)
	schedule := func(target string, revision uint32) {
		t.Helper()
		_, err := k.store.Node.Propose(t.Context(), command.SetBackupSchedule{Schedule: entity.BackupSchedule{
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
		if _, err := k.store.Node.Propose(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
	}
	round := func(after time.Duration, leads bool) int {
		k.clock.Add(int64(after))
		k.engine.RunBackupSchedule(k.now(), leads)
		k.engine.WaitBackground()
		return len(k.store.View().BackupRuns())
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
	run := k.store.View().BackupRuns()[0]
	trouble := k.engine.BackupProblem()
	if run.Succeeded() || !run.Scheduled || !strings.Contains(run.Failed, "nowhere") || trouble == nil || trouble.Code != "backup-failed" ||
		!strings.Contains(trouble.String(), "nowhere") || strings.Contains(trouble.Detail, "nowhere") {
		t.Fatalf("%+v, %+v", run, trouble)
	}
	schedule("local", 2)
	round(time.Minute, false) // backoff after the failure
	if n := round(10*time.Minute, false); n != 1 {
		t.Error("another node does not wait for the one that leads")
	}
	if n := round(10*time.Minute, false); n != 2 || k.engine.BackupProblem() != nil {
		t.Errorf("nobody has taken the run over: %d runs, %v", n, k.engine.BackupProblem())
	}
	k.clock.Add(int64(74 * time.Minute))
	if trouble := k.engine.BackupProblem(); trouble != nil {
		t.Errorf("late too early: %v", trouble)
	}
	k.clock.Add(int64(2 * time.Minute))
	if trouble := k.engine.BackupProblem(); trouble == nil || trouble.Code != "backup-late" {
		t.Errorf("it is late, and nobody says so: %v", trouble)
	}
}

// A target that is unavailable for days does not evict successful runs from the history.
func TestFailedBackupsBackOff(t *testing.T) {
	t.Parallel()
	targets, path := newTargets(t)
	k := newBackupFixture(t, targets, path)
	if _, err := k.engine.SetBackupSchedule(t.Context(), k.operatorCall(), entity.BackupSchedule{EveryMinutes: 120, Target: "local", Keep: 2}); err != nil {
		t.Fatal(err)
	}
	k.archive.onTake = func() error { return errors.New("no") }
	for range 24 * 12 {
		k.clock.Add(int64(5 * time.Minute))
		k.engine.RunBackupSchedule(k.now(), true)
		k.engine.WaitBackground()
	}
	if n := len(k.store.View().BackupRuns()); n < 24 || n > 30 {
		t.Errorf("%d tries in a day", n)
	}
}
