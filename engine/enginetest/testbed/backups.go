package testbed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"cryptoserve/cluster"
	"cryptoserve/cluster/state"
	"cryptoserve/engine"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/crypto/keyenc"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/record/stamp"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/service/transit"
	"cryptoserve/engine/usecase"
)

// Archive fakes the appliance's interface for backing up a node's state.
type Archive struct {
	Store *SpyStore
	// OnTake, if set, runs before the state is captured.
	OnTake func() error
	// Problems are reported for every backup that is read.
	Problems []string
	// OtherKeys, if set, changes the master keys of the backups that are read.
	OtherKeys func(*entity.MasterKey)
}

func (a *Archive) Take() (*backups.StateBackup, error) {
	if a.OnTake != nil {
		if err := a.OnTake(); err != nil {
			return nil, err
		}
	}
	b, err := a.Store.Backup()
	if err != nil {
		return nil, err
	}
	return &backups.StateBackup{
		Cluster: b.Cluster, Index: b.Index, Term: b.Term, Digest: b.Digest, Records: b.Records, Write: b.Write,
		KeyInventory: b.View().KeyInventory,
	}, nil
}

func (a *Archive) Read(r io.Reader) (backups.LoadedState, error) {
	s, err := state.ReadBackup(r, nil)
	return &backupState{a.Store, s, a.Problems, a.OtherKeys}, err
}

func (*Archive) ReadPast(r io.Reader) (*stamp.Past, error) { return state.ReadPast(r) }

// ReadKeys lists the keys in a backup.
func (*Archive) ReadKeys(r io.Reader) (keys.Inventory, []*entity.MasterKey, error) {
	return state.ReadKeys(r)
}

type backupState struct {
	ledger *SpyStore
	state  *state.Backup
	// problems are reported in addition to those found in the state.
	problems  []string
	otherKeys func(*entity.MasterKey)
}

func (b *backupState) Report() backups.StateReport {
	f := b.state.Report()
	return backups.StateReport{
		Cluster: f.Cluster, Index: f.Index, Term: f.Term, Digest: f.Digest, Records: f.Records,
		Problems: append(f.Problems, b.problems...), ProblemCount: f.Found + len(b.problems),
	}
}

func (b *backupState) Past() *stamp.Past { return b.state.View().Past() }

func (b *backupState) Difference() entity.BackupDifference {
	return b.state.Difference(b.ledger.Node.View())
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
func (b *backupState) HoldsKeysOf(tenant string, generation uint32) bool {
	return b.state.HoldsKeysOf(tenant, generation)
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

// BackupFixture is a fixture with backups in a directory and in a bucket.
type BackupFixture struct {
	*Fixture
	Archive *Archive
	targets []backups.BackupTarget
	path    string // backup directory
}

func NewTargets(t *testing.T) ([]backups.BackupTarget, string) {
	t.Helper()
	path := t.TempDir()
	dir, err := backupfile.NewDirectory(path)
	if err != nil {
		t.Fatal(err)
	}
	backend := s3mem.New()
	if err := backend.CreateBucket("backups"); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(gofakes3.New(backend, gofakes3.WithLogger(gofakes3.DiscardLog())).Server())
	t.Cleanup(server.Close)
	s3, err := backupfile.NewS3(backupfile.S3Config{
		Endpoint: server.URL, Bucket: "backups", AccessKey: "AKIDTEST", SecretKey: sensitive.New([]byte("walrus-secret-key")), PathStyle: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	return []backups.BackupTarget{{Name: "local", Storage: dir}, {Name: "bucket", Storage: s3}}, path
}

func NewBackupFixture(t *testing.T, targets []backups.BackupTarget, path string, options ...Option) *BackupFixture {
	k := &BackupFixture{Archive: &Archive{}, targets: targets, path: path}
	k.Fixture = New(t, func(c *engine.Config) {
		k.Archive.Store = c.Store.(*SpyStore)
		c.Backups.Archive, c.Backups.Targets, c.Backups.Version, c.Nodes.ID = k.Archive, k.targets, "1.0.0", "node_1"
		for _, o := range options {
			o(c)
		}
	})
	return k
}

func (k *BackupFixture) OperatorCall() *usecase.Call {
	return k.UserNamed("operator-"+time.Now().Format("150405.000000000"), entity.Operator)
}

func (k *BackupFixture) Create(target string) *entity.BackupRun {
	k.T.Helper()
	run, err := k.Engine.Backups.CreateBackup(k.T.Context(), k.OperatorCall(), target)
	if err != nil {
		k.T.Fatal(err)
	}
	return run
}

func (k *BackupFixture) Restore(id string, in backups.RestoreSpec) (*backups.Restored, error) {
	return k.Engine.Backups.RestoreBackup(k.T.Context(), k.OperatorCall(), id, in)
}

// WantDecrypts checks that ciphertext decrypts to "hello" with a new application token.
func (k *BackupFixture) WantDecrypts(ciphertext []byte, aad string) {
	k.T.Helper()
	s := Subject(k.App)
	s.IssuedAt = k.Now().Unix() + 2
	out, err := k.Engine.Encryption.Decrypt(k.T.Context(), CallOf(s), &encryption.DecryptRequest{Context: "user-pii", Ciphertext: ciphertext, AssociatedData: []byte(aad)})
	if err != nil || string(out.Plaintext) != "hello" {
		k.T.Fatalf("Decrypt: got %q, %v, want hello", out.Plaintext, err)
	}
}

// WantRejected checks that err has the given kind and contains says, and that the state is unchanged.
func (k *BackupFixture) WantRejected(err error, kind fault.Kind, says string) {
	k.T.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), says) {
		k.T.Errorf("%v, want %v with %q", err, kind, says)
	}
}

// NewEmptyNode returns a node that has no cluster record yet.
func NewEmptyNode(t testing.TB, id string, key sensitive.Bytes, targets []backups.BackupTarget, options ...Option) *BackupFixture {
	t.Helper()
	return newEmptyNode(t, id, "node_9", key, targets, options)
}

// NewBareFixture is like NewBackupFixture, but its state is empty.
func NewBareFixture(t *testing.T, targets []backups.BackupTarget, path string, options ...Option) *BackupFixture {
	t.Helper()
	key, err := derive.Key(t.Context(), SharedHSM, 1, derive.Storage, t.Name())
	if err != nil {
		t.Fatal(err)
	}

	k := newEmptyNode(t, "cluster_1", "node_1", key, targets, options)
	k.path = path
	return k
}

func newEmptyNode(
	t testing.TB, id, node string, key sensitive.Bytes, targets []backups.BackupTarget, options []Option,
) *BackupFixture {
	t.Helper()
	w := &Fixture{T: t, dir: t.TempDir(), HSM: &SpyHSM{Token: SharedHSM}, Store: &SpyStore{}, Audit: &SpyAuditLog{}}
	var err error
	w.Audit.Log, err = audit.Open(audit.Config{Dir: filepath.Join(w.dir, "audit"), Node: node, SegmentBytes: 4 << 20})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := w.Audit.Close(); err != nil {
			t.Error(err)
		}
	})
	w.Store.Node, err = cluster.Open(t.Context(), cluster.Config{
		Dir: filepath.Join(w.dir, "raft"), NodeID: node, ClusterID: id, StorageKey: key, ElectionTimeout: 20 * time.Millisecond,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := w.Store.Close(); err != nil {
			t.Error(err)
		}
	})
	k := &BackupFixture{Fixture: w, Archive: &Archive{Store: w.Store}, targets: targets}
	config := engine.Config{
		HSM: w.HSM, Store: w.Store, AuditLog: w.Audit, Now: w.Now, MinTimeout: enginetest.Timeout,
		Backups: backups.Config{Archive: k.Archive, Targets: targets, Version: "1.0.0"},
		Nodes:   nodes.Config{ID: node},
	}
	for _, o := range options {
		o(&config)
	}
	w.Engine, err = engine.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Engine.Close)
	return k
}

// NewRecoveryFixture returns a fixture whose application manages the transit keys with the prefix "t-".
func NewRecoveryFixture(t *testing.T, options ...Option) *BackupFixture {
	t.Helper()
	targets, path := NewTargets(t)
	k := NewBackupFixture(t, targets, path, options...)
	k.App = k.NewTransitManager("manager", "t-")
	return k
}

// RebuildSite returns a new cluster that was rebuilt from a backup.
func (k *BackupFixture) RebuildSite(id string, options ...Option) *BackupFixture {
	k.T.Helper()
	ctx := k.T.Context()
	key, err := derive.Key(ctx, SharedHSM, 1, derive.Storage, "rebuilt")
	k.Check(err)
	next := NewEmptyNode(k.T, "cluster_2", key, k.targets, options...)
	s, err := next.Engine.Backups.ReadSiteBackup(ctx, id, nil)
	k.Check(err)
	k.Check(next.Engine.Backups.RestoreSite(ctx, next.Appliance(""), s, entity.Cluster{ID: "cluster_2", MasterKCV: SharedHSM.MasterKCV()}))
	next.path = k.path
	next.Tenant, next.App, next.issuedAt = k.Tenant, k.App, next.Now().Unix()+2 // earlier access tokens are revoked
	return next
}

// Restart replaces the engine with one that has no cached keys and no message budgets.
func (w *Fixture) Restart() {
	w.T.Helper()
	w.Engine.Close()
	var err error
	w.Engine, err = engine.New(engine.Config{
		HSM: w.HSM, Store: w.Store, AuditLog: w.Audit, Now: w.Now, MinTimeout: enginetest.Timeout, Audit: w.queries,
	})
	w.Check(err)
	w.T.Cleanup(w.Engine.Close)
}

// whileStopped stops the node, calls work with its configuration, and starts it again.
func (w *Fixture) whileStopped(work func(cluster.Config) error) {
	w.T.Helper()
	key, err := derive.Key(w.T.Context(), SharedHSM, 1, derive.Storage, w.T.Name())
	w.Check(err)
	config := cluster.Config{
		Dir: filepath.Join(w.dir, "raft"), NodeID: "node_1", ClusterID: "cluster_1", StorageKey: key,
		ElectionTimeout: 5 * time.Millisecond,
	}
	w.Engine.Admission.WaitBackground()
	w.Check(w.Store.Close())
	w.Check(work(config))
	w.Store.Node, err = cluster.Open(w.T.Context(), config)
	w.Check(err)
}

// ForceNew stops the node, forces a new cluster as force-new and a promotion do, and starts the node again.
func (w *Fixture) ForceNew() {
	w.T.Helper()
	if w.Store.View().Member("node_1") == nil {
		w.AddSelf("node_1", command.LatestVersion())
	}
	w.whileStopped(func(c cluster.Config) error { return Second(cluster.Recover(c, nil)) })
	w.Restart()
}

// RollBackAfter calls a function and then undoes its writes with a disk rollback. The caller must replace the engine.
func (w *Fixture) RollBackAfter(writes func()) {
	w.T.Helper()
	saved := filepath.Join(w.dir, "saved")
	w.whileStopped(func(c cluster.Config) error { return os.CopyFS(saved, os.DirFS(c.Dir)) })
	writes()
	w.whileStopped(func(c cluster.Config) error { return errors.Join(os.RemoveAll(c.Dir), os.Rename(saved, c.Dir)) })
}

// DeterministicOutputs returns the results that clients store and compare, each from its key's active version.
func (w *Fixture) DeterministicOutputs() (all string) {
	w.T.Helper()
	add := func(out transit.Result, err error) {
		w.T.Helper()
		w.Check(err)
		all += string(out.Data) + "\n"
	}
	ctx, row := w.T.Context(), []byte("row")
	add(w.TransitEncrypt(transit.Request{Key: "t-convergent", Data: row, Context: row}))
	add(w.Engine.Transit.Sign(ctx, w.Call(), &transit.SignRequest{Key: "t-pair"}))
	for _, name := range []string{"t-random", "t-imported"} {
		w.TransitSealed(transit.Request{Key: name}) // leases a message budget, which is what rotates a key
	}
	for _, name := range []string{"t-random", "t-imported", "t-convergent", "t-pair"} {
		add(w.Engine.Transit.HMAC(ctx, w.Call(), &transit.HMACRequest{Key: name}))
	}
	return all
}

// RunBackupTasks advances the clock and runs the backup schedule once.
func (k *BackupFixture) RunBackupTasks(after time.Duration) {
	k.Clock.Add(int64(after))
	<-k.Engine.Backups.RunBackupSchedule(k.Now(), true)
}

func (k *BackupFixture) WantFindings(want ...string) {
	k.T.Helper()
	var got []string
	if t := k.Engine.Backups.BackupProblem(); t != nil {
		got = append(got, t.Code)
	}
	for _, w := range k.Engine.Backups.BackupStatus().Warnings {
		got = append(got, w.Code)
	}
	if !slices.Equal(got, want) {
		k.T.Fatalf("findings are %v, want %v", got, want)
	}
}

func (k *BackupFixture) ScheduleEvery(minutes uint32) {
	k.T.Helper()
	s := entity.BackupSchedule{EveryMinutes: minutes, Target: "local", Keep: 2}
	if _, err := k.Engine.Backups.SetBackupSchedule(k.T.Context(), k.OperatorCall(), s); err != nil {
		k.T.Fatal(err)
	}
}

func (k *BackupFixture) WantStored(regular, triggered int) {
	k.T.Helper()
	list, err := k.Engine.Backups.ListBackups(k.T.Context(), k.OperatorCall())
	if err != nil {
		k.T.Fatal(err)
	}
	count := map[bool]int{}
	for _, b := range list.Backups {
		count[b.Manifest.Triggered]++
	}
	if count[false] != regular || count[true] != triggered {
		k.T.Fatalf("%d regular and %d triggered backups, want %d and %d", count[false], count[true], regular, triggered)
	}
}

// FailHSM makes a PKCS#11 function return code until the returned function is called.
func (c *residentCluster) FailHSM(function string, code uint) (repair func()) {
	file := filepath.Join(c.faults, function)
	c.Check(os.WriteFile(file, fmt.Appendf(nil, "%x", code), 0o600))
	return func() { c.Check(os.Remove(file)) }
}

// Version returns the active version of a named key.
func (c *residentCluster) Version(name string) *keys.Version {
	tenant := c.State.View().Tenant(enginetest.TenantID)
	return tenant.Version(tenant.NamedKey(name).ActiveKey)
}

// PublicKey returns the SubjectPublicKeyInfo of a named key's active version.
func (c *residentCluster) PublicKey(name string) []byte {
	v := c.Version(name)
	spki, err := keyenc.MarshalSPKI(v.Algorithm, v.Public)
	c.Check(err)
	return spki
}

// AddSelf stores the member record of the fixture's own node.
func (w *Fixture) AddSelf(id string, version uint32) {
	w.T.Helper()
	w.Propose(command.AddMember{Member: entity.Member{
		ID: id, Name: "host-1", Address: "192.0.2.1:8444", Key: [32]byte{1}, Status: entity.MemberActive,
		CommandVersion: version, JoinedAt: 1,
	}})
}

// RejectsRestore checks that a restore fails without a write to the replicated state or to the backup directory.
func (k *BackupFixture) RejectsRestore(id string, in backups.RestoreSpec, kind fault.Kind, says string) {
	k.T.Helper()
	operator := k.OperatorCall()
	state := func() string {
		files, err := os.ReadDir(k.path)
		k.Check(err)
		b, err := k.Store.Backup()
		k.Check(err)
		return fmt.Sprintf("%x %v", b.Digest, files)
	}
	k.Engine.Admission.WaitBackground()
	before := state()
	k.WantRejected(Second(k.Engine.Backups.RestoreBackup(k.T.Context(), operator, id, in)), kind, says)
	if after := state(); after != before {
		k.T.Errorf("the restore that failed with %q changed the state digest and backups from %s to %s", says, before, after)
	}
}
