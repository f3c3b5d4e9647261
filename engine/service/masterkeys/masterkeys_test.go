package masterkeys_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/masterkeys"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// A new master key is sent only to nodes that authenticate with their node key, and is activated once all nodes have
// it. Every key then gets a new version under it.
func TestMasterKeyIsReplaced(t *testing.T) {
	testenv.Slow(t)
	defer testbed.ExpectValues(t, "cluster.master-key-activate")
	k := &testbed.HSMMasterKeys{}
	c := testbed.NewClusterFixture(t, func(cfg *engine.Config) { cfg.Nodes.MasterKeys = k })
	c.RotatesMasterKeys()
	nodeKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	spki, err := x509.MarshalPKIXPublicKey(nodeKey.Public())
	if err != nil {
		t.Fatal(err)
	}
	c.AddMemberWith(2, spki)
	before := c.MustEncrypt("user-pii", "old", "")
	invoices := c.NewKey(algs.Ed25519, keys.Host)
	sealed := c.Store.Node.View().Tenant(c.Tenant).NamedKeyVersions(invoices)[0]
	private, err := derive.Unseal(t.Context(), c.HSM, derive.OwnerOf(sealed), sealed.Sealed)
	if err != nil {
		t.Fatal(err)
	}

	transitKeysWork := c.UseTransitKeys()

	ceremony, _ := enginetest.Ceremony(t)
	custodians, err := c.Engine.MasterKeys.SetCustodians(t.Context(), c.Appliance(""), ceremony)
	if err != nil {
		t.Fatal(err)
	}
	// The custodians already hold a second master key, from a node that was removed before it shared the key.
	previousKeyID := custodians.Keys[0]
	previousKeyID.Generation, previousKeyID.Transfer.Check.Master = 2, []byte("another.")
	custodians.Keys = append(custodians.Keys, previousKeyID)
	c.Propose(command.SetCustodians{Custodians: *custodians, Replaces: custodians.ID})
	if _, err := c.Engine.MasterKeys.RotateMasterKey(t.Context(), testbed.Forced(c.Operator), masterkeys.RotationSpec{RotateKeys: true}); err != nil {
		t.Fatal(err)
	}
	_, err = c.Engine.MasterKeys.RotateMasterKey(t.Context(), c.Operator, masterkeys.RotationSpec{RotateKeys: true})
	testbed.WantError(t, err, fault.Conflict, "already in progress")
	step := func() {
		t.Helper()
		c.Clock.Add(int64(time.Minute)) // wait out the retry backoff
		c.Engine.MasterKeys.ReconcileMasterKeys(t.Context())
	}
	step()
	propose := func(cmd command.Command) {
		t.Helper()
		if out, err := c.Store.Node.Propose(t.Context(), cmd); err != nil || out.Refused != 0 {
			t.Fatalf("got %v, %v, want the command accepted", out, err)
		}
	}
	ask := command.AskMasterKey{Generation: 2, Node: "node_2", Request: entity.MasterRequest{NodeKey: spki, JoinKey: []byte("join"), OAEP: "SHA-256"}}
	digest := ask.Request.Digest("cluster_1", "node_1", 2) // digest for another node
	if ask.Request.Signature, err = ecdsa.SignASN1(rand.Reader, nodeKey, digest[:]); err != nil {
		t.Fatal(err)
	}
	propose(ask)
	step()
	if len(k.Wrapped) != 1 || !strings.Contains(c.Engine.MasterKeys.MasterKeyProblem(), "host-2") {
		t.Fatalf("the key was wrapped %d times, not for the custodians alone: %q", len(k.Wrapped), c.Engine.MasterKeys.MasterKeyProblem())
	}
	digest = ask.Request.Digest("cluster_1", "node_2", 2)
	if ask.Request.Signature, err = ecdsa.SignASN1(rand.Reader, nodeKey, digest[:]); err != nil {
		t.Fatal(err)
	}
	propose(ask)
	step()
	if now := c.Store.View().Custodians(); len(now.Keys) != 2 || !now.Has(c.Store.View().MasterKeys()[0]) {
		t.Error("the custodians could not open a backup that is made under the new master key")
	}
	if len(k.Wrapped) != 2 || c.Engine.MasterKeys.MasterKeyProblem() != "" {
		t.Fatalf("the key was wrapped %d times: %s", len(k.Wrapped), c.Engine.MasterKeys.MasterKeyProblem())
	}
	step()
	if list, err := c.Engine.MasterKeys.MasterKeys(t.Context(), c.Operator); err != nil || list.Active != 1 || !strings.Contains(list.NextStep, "host-2") {
		t.Fatalf("got %+v, %v, want generation 1 active and a next step that names host-2", list, err)
	}
	propose(command.HoldMasterKey{Generation: 2, Node: "node_2", Check: k.MasterKeys()[2], At: 1})
	step()
	if err := c.RunTasks(); err != nil {
		t.Fatal(err)
	}
	list, err := c.Engine.MasterKeys.MasterKeys(t.Context(), c.Operator)
	if err != nil || list.Active != 2 || list.NextStep != "" {
		t.Fatalf("got %+v, %v, want generation 2 active and no next step", list, err)
	}
	tenant := c.Store.Node.View().Tenant(c.Tenant)
	for _, context := range tenant.Contexts() {
		if v := tenant.Version(context.ActiveKey); v.MasterKey() != 2 {
			t.Errorf("%s still protects under generation %d", context.Name, v.MasterKey())
		}
	}
	if v := tenant.Version(tenant.NamedKey(invoices).ActiveKey); v.MasterKey() != 2 {
		t.Errorf("the key still protects under generation %d", v.MasterKey())
	}
	first := map[string]int{}
	for _, need := range list.List[0].Needs {
		first[need.What] += need.Count
	}
	// The imported transit key is stored, so only the other contexts have a derived version.
	if n := len(tenant.Contexts()) - 1; first[keys.NeedDataKey] != n || first[keys.NeedSealedKey] != 0 || list.List[0].Versions != n {
		t.Errorf("with %d contexts the first master key is needed by %v", n, first)
	}
	again := tenant.Version(sealed.ID)
	if opened, err := derive.Unseal(t.Context(), c.HSM, derive.OwnerOf(again), again.Sealed); err != nil || again.MasterKey() != 2 ||
		!bytes.Equal(opened.Reveal(), private.Reveal()) {
		t.Errorf("the key that was sealed anew is under generation %d and opens as another one: %v", again.MasterKey(), err)
	}
	after := c.MustEncrypt("user-pii", "new", "")
	c.Engine.Periodic.MaintainCaches()
	for want, frame := range map[string][]byte{"old": before.Ciphertext, "new": after.Ciphertext} {
		if out, err := c.Decrypt("user-pii", frame, ""); err != nil || string(out.Plaintext) != want {
			t.Errorf("%q opens as %q, %v", want, out.Plaintext, err)
		}
	}
	if held := testbed.SharedHSM.Held(); !slices.Equal(held, []uint32{2, 1}) {
		t.Errorf("the token holds %v", held)
	}
	retires(t, c, step, propose)
	transitKeysWork()
}

// retires rotates the second master key as well and deletes it once nothing depends on it.
func retires(t *testing.T, c *testbed.ClusterFixture, step func(), propose func(command.Command)) {
	t.Helper()
	refused := func(generation uint32, text string) {
		t.Helper()
		_, err := c.Engine.MasterKeys.RetireMasterKey(t.Context(), c.Operator, generation, masterkeys.RetirementSpec{})
		testbed.WantError(t, err, fault.Conflict, text)
	}
	refused(1, "generation 1 cannot be retired")
	refused(2, "in use")
	if _, err := c.Engine.MasterKeys.RotateMasterKey(t.Context(), testbed.Forced(c.Operator), masterkeys.RotationSpec{RotateKeys: true}); err != nil {
		t.Fatal(err)
	}
	step()
	propose(command.HoldMasterKey{Generation: 3, Node: "node_2", Check: (&testbed.HSMMasterKeys{}).MasterKeys()[3], At: 1})
	step()
	if err := c.RunTasks(); err != nil {
		t.Fatal(err)
	}
	refused(2, "data-key (deactivated), 2 disk")
	for n := 1; n <= 2; n++ {
		propose(command.RecordDiskGeneration{Generation: 3, Node: testbed.Member(n)})
	}
	tenant := c.Store.Node.View().Tenant(c.Tenant)
	for _, v := range tenant.Versions() {
		if v.MasterKey() == 2 {
			propose(command.ScheduleDestruction{Tenant: c.Tenant, Key: v.ID, At: 1})
			propose(command.DestroyVersion{Tenant: c.Tenant, Key: v.ID, At: 1})
		}
	}
	c.Clock.Add(int64(time.Hour))
	refused(2, "no backup target")
	list, err := c.Engine.MasterKeys.RetireMasterKey(t.Context(), c.Operator, 2, masterkeys.RetirementSpec{LoseBackups: true})
	if err != nil || list.List[1].RetiredAt == 0 {
		t.Fatalf("got %+v, %v, want generation 2 retired", list, err)
	}
	step()
	if held := testbed.SharedHSM.Held(); !slices.Equal(held, []uint32{3, 1}) {
		t.Errorf("the token holds %v", held)
	}
	if m := c.Store.View().MasterKeys()[0]; m.Held("node_1") || !m.Held("node_2") {
		t.Errorf("got %+v, want node_2 as a holder, but not node_1", m.Holders)
	}
}

// A tenant's dedicated master key is used for that tenant's keys only, and earlier ciphertexts still decrypt. Deleting
// the tenant deletes the master key.
func TestTenantHasItsOwnMasterKey(t *testing.T) {
	c := testbed.NewClusterFixture(t, func(cfg *engine.Config) { cfg.Nodes.MasterKeys = &testbed.HSMMasterKeys{} })
	c.RotatesMasterKeys()
	view := c.Store.Node.View
	acme := c.NewTenant("acme")
	c.NewContext(acme, contexts.ContextSpec{Name: "user-pii"})
	app := c.NewApplication(acme, "demo", "user-pii")
	call := func() *usecase.Call { return testbed.CallOf(testbed.Subject(app)) }
	encrypt := func(text string) []byte {
		t.Helper()
		out, err := c.Engine.Encryption.Encrypt(t.Context(), call(), &encryption.EncryptRequest{Context: "user-pii", Plaintext: []byte(text)})
		if err != nil {
			t.Fatal(err)
		}
		return out.Ciphertext
	}
	makeKey := func(name string, p keys.Protection) {
		t.Helper()
		spec := namedkeys.KeySpec{Name: name, Context: "user-pii", Algorithm: string(algs.HMACSHA256), Protection: p}
		if _, err := c.Engine.NamedKeys.CreateKey(t.Context(), c.UserCall(acme, entity.Owner), spec); err != nil {
			t.Fatal(err)
		}
	}
	rotate := func(tenant string) {
		t.Helper()
		if _, err := c.Engine.MasterKeys.RotateMasterKey(t.Context(), testbed.Forced(c.Operator), masterkeys.RotationSpec{Tenant: tenant, RotateKeys: true}); err != nil {
			t.Fatal(err)
		}
		for range 2 { // generate, then activate
			c.Clock.Add(int64(time.Minute))
			c.Engine.MasterKeys.ReconcileMasterKeys(t.Context())
		}
		if err := c.RunTasks(); err != nil {
			t.Fatal(err)
		}
	}
	before := encrypt("old")
	makeKey("stored", keys.Host)
	_, err := c.Engine.MasterKeys.RotateMasterKey(t.Context(), testbed.Forced(c.Operator), masterkeys.RotationSpec{Tenant: "nobody", RotateKeys: true})
	testbed.WantError(t, err, fault.NotFound, "tenant not found")
	rotate("acme")
	makeKey("in-token", keys.HSM)
	generations := func(tenant string) (list []uint32) {
		of := view().Tenant(tenant)
		for _, one := range of.Contexts() {
			list = append(list, of.Version(one.ActiveKey).MasterKey())
		}
		for _, o := range of.NamedKeys() {
			list = append(list, of.Version(o.ActiveKey).MasterKey())
		}
		slices.Sort(list)
		return slices.Compact(list)
	}
	if own, others := generations(acme), generations(c.Tenant); !slices.Equal(own, []uint32{2}) || !slices.Equal(others, []uint32{1}) {
		t.Fatalf("the keys of acme are under the generations %v, those of the other tenant under %v", own, others)
	}
	rotate("") // rotates the cluster's key, not acme's
	if own, others := generations(acme), generations(c.Tenant); !slices.Equal(own, []uint32{2}) || !slices.Equal(others, []uint32{3}) {
		t.Errorf("the keys of acme are under the generations %v, those of the other tenant under %v", own, others)
	}
	of := view().Tenant(acme)
	version := *of.Version(of.Context("user-pii").ActiveKey)
	own, err := derive.DEK(t.Context(), c.HSM, &version)
	if err != nil {
		t.Fatal(err)
	}
	for _, generation := range []uint32{1, 3} {
		version.Generation = generation
		if other, err := derive.DEK(t.Context(), c.HSM, &version); err != nil || bytes.Equal(own.Reveal(), other.Reveal()) {
			t.Errorf("generation %d gives the data key of acme too: %v", generation, err)
		}
	}
	after := encrypt("new")
	c.Engine.Periodic.MaintainCaches()
	for want, frame := range map[string][]byte{"old": before, "new": after} {
		out, err := c.Engine.Encryption.Decrypt(t.Context(), call(), &encryption.DecryptRequest{Context: "user-pii", Ciphertext: frame})
		if err != nil || string(out.Plaintext) != want {
			t.Errorf("%q opens as %q, %v", want, out.Plaintext, err)
		}
	}
	list, err := c.Engine.MasterKeys.MasterKeys(t.Context(), c.Operator)
	if err != nil || list.Active != 3 || list.NextStep != "" || !list.List[1].Protects || list.List[1].TenantName != "acme" || list.List[0].Protects {
		t.Fatalf("got %+v, %v, want generation 3 active, no next step, and entry 1 (acme) protecting, not entry 0",
			list, err)
	}
	c.AddMember(2)
	c.Propose(command.HoldMasterKey{Generation: 2, Node: "node_2", Check: (&testbed.HSMMasterKeys{}).MasterKeys()[2], At: 1})
	c.Propose(command.RemoveMember{ID: "node_2", At: 2})
	if list, err = c.Engine.MasterKeys.MasterKeys(t.Context(), c.Operator); err != nil || !strings.Contains(list.NextStep, "host-2") ||
		!strings.Contains(list.NextStep, "--tenant acme") {
		t.Errorf("a removed node has the master key of acme: %+v, %v", list, err)
	}

	_, err = c.Engine.MasterKeys.RetireMasterKey(t.Context(), c.Operator, 2, masterkeys.RetirementSpec{})
	testbed.WantError(t, err, fault.Conflict, "in use")
	c.Propose(command.ScheduleTenantDeletion{Tenant: acme, At: 1})
	c.Propose(command.DeleteTenant{Tenant: acme, At: 2})
	if _, err := c.Engine.MasterKeys.RetireMasterKey(t.Context(), c.Operator, 2, masterkeys.RetirementSpec{}); err != nil {
		t.Fatal(err)
	}
	c.Engine.MasterKeys.ReconcileMasterKeys(t.Context())
	if held := testbed.SharedHSM.Held(); slices.Contains(held, 2) {
		t.Errorf("the token holds %v", held)
	}
}

// retiredKeyStore can report the second master key as retired.
type retiredKeyStore struct {
	usecase.Store
	second bool
}

type retiredView struct{ usecase.View }

func (r *retiredKeyStore) View() usecase.View {
	if r.second {
		return retiredView{r.Store.View()}
	}
	return r.Store.View()
}

func (v retiredView) MasterKeys() []*entity.MasterKey {
	list := slices.Clone(v.View.MasterKeys())
	second := *list[0]
	second.RetiredAt = 1
	list[0] = &second
	return list
}

// Damaged stored keys, however many, do not block resealing the others under the new master key.
func TestDamagedKeysDoNotBlockResealing(t *testing.T) {
	testenv.Slow(t)
	shown := &retiredKeyStore{}
	c := testbed.NewClusterFixture(t, func(cfg *engine.Config) {
		shown.Store = cfg.Store
		cfg.Nodes.MasterKeys, cfg.Store = &testbed.HSMMasterKeys{}, shown
	})
	c.RotatesMasterKeys()
	for n := range 13 {
		spec := namedkeys.KeySpec{Name: fmt.Sprintf("stored-%d", n), Context: "user-pii", Algorithm: string(algs.HMACSHA256), Protection: keys.Host}
		if _, err := c.Engine.NamedKeys.CreateKey(t.Context(), c.Owner(), spec); err != nil {
			t.Fatal(err)
		}
	}
	stored := func() (list []*keys.Version) {
		for _, v := range c.Store.Node.View().Tenant(c.Tenant).Versions() {
			if len(v.Sealed) > 0 {
				list = append(list, v)
			}
		}
		return list
	}
	rotate := func() {
		t.Helper()
		if _, err := c.Engine.MasterKeys.RotateMasterKey(t.Context(), testbed.Forced(c.Operator), masterkeys.RotationSpec{}); err != nil {
			t.Fatal(err)
		}
		for range 2 { // generate, then activate
			c.Clock.Add(int64(time.Minute))
			c.Engine.MasterKeys.ReconcileMasterKeys(t.Context())
		}
	}
	rotate()
	var damaged []command.ResealedKey
	for _, v := range stored()[:11] {
		damaged = append(damaged, command.ResealedKey{
			Of: command.InVersion, Tenant: c.Tenant, ID: v.ID, Was: sha256.Sum256(v.Sealed), Sealed: append(keys.Mark(2), make([]byte, len(v.Sealed))...),
		})
	}
	c.Propose(command.ResealKeys{Keys: damaged, At: 1})
	rotate()
	for range 2 {
		if err := c.RunTasks(); err == nil {
			t.Error("nobody hears of the damaged keys")
		}
		c.Clock.Add(int64(time.Hour)) // wait out the retry backoff
	}
	for i, v := range stored() {
		if want := map[bool]uint32{true: 2, false: 3}[i < len(damaged)]; v.MasterKey() != want {
			t.Errorf("key %d is under generation %d, want %d", i, v.MasterKey(), want)
		}
	}
	shown.second = true
	if err := c.RunTasks(); err != nil {
		t.Errorf("keys under a retired master key are tried: %v", err)
	}
}

// A tenant's previous master key cannot be retired while a backup may contain keys stored under it.
func TestRetirementChecksBackups(t *testing.T) {
	testenv.Slow(t)
	targets, path := testbed.NewTargets(t)
	a := &testbed.Archive{}
	var elsewhere []backups.BackupTarget
	var unopened atomic.Bool
	c := testbed.NewClusterFixture(t, func(cfg *engine.Config) {
		a.Store = cfg.Store.(*testbed.SpyStore)
		cfg.Nodes.MasterKeys, cfg.Backups.Archive, cfg.Backups.Targets, cfg.Backups.Version = &testbed.HSMMasterKeys{}, a, targets[:1], "1.0.0"
		cfg.Backups.RemoteTargets = func(context.Context) []backups.BackupTarget { return elsewhere }
		cfg.Backups.TargetsPending = unopened.Load
	})
	c.RotatesMasterKeys()
	acme := c.NewTenant("acme")
	c.NewContext(acme, contexts.ContextSpec{Name: "user-pii"})
	rotate := func() {
		t.Helper()
		if _, err := c.Engine.MasterKeys.RotateMasterKey(t.Context(), testbed.Forced(c.Operator), masterkeys.RotationSpec{Tenant: "acme", RotateKeys: true}); err != nil {
			t.Fatal(err)
		}
		for range 2 { // generate, then activate
			c.Clock.Add(int64(time.Minute))
			c.Engine.MasterKeys.ReconcileMasterKeys(t.Context())
		}
	}
	rotate()
	c.MustRunTasks()
	spec := namedkeys.KeySpec{Name: "stored", Context: "user-pii", Algorithm: string(algs.HMACSHA256), Protection: keys.Host}
	if _, err := c.Engine.NamedKeys.CreateKey(t.Context(), c.UserCall(acme, entity.Owner), spec); err != nil {
		t.Fatal(err)
	}
	rotate()
	c.Clock.Add(int64(time.Minute))
	run, err := c.Engine.Backups.CreateBackup(t.Context(), c.Operator, "local") // the key is not resealed yet
	if err != nil {
		t.Fatal(err)
	}
	c.Clock.Add(int64(time.Minute))
	c.MustRunTasks()
	c.Clock.Add(int64(time.Minute))
	later, err := c.Engine.Backups.CreateBackup(t.Context(), c.Operator, "local") // only a derived key is left under the former key
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range c.Store.Node.View().Tenant(acme).Versions() {
		if v.MasterKey() == 2 {
			c.Propose(command.ScheduleDestruction{Tenant: acme, Key: v.ID, At: 1})
			c.Propose(command.DestroyVersion{Tenant: acme, Key: v.ID, At: 1})
		}
	}
	c.Clock.Add(int64(time.Hour))
	refused := func(text string) {
		t.Helper()
		_, err := c.Engine.MasterKeys.RetireMasterKey(t.Context(), c.Operator, 2, masterkeys.RetirementSpec{})
		testbed.WantError(t, err, fault.Conflict, text)
	}
	refused("2 backups need this master key (newest: " + later.Backup)
	if err := os.Remove(filepath.Join(path, backupfile.FileName(later.Backup))); err != nil {
		t.Fatal(err)
	}
	refused("1 backups need this master key (newest: " + run.Backup)
	file := filepath.Join(path, backupfile.FileName(run.Backup))
	if err := os.WriteFile(file, []byte("no backup"), 0o600); err != nil {
		t.Fatal(err)
	}
	refused("cannot read backup")
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	elsewhere = []backups.BackupTarget{{Node: "node_2", Problem: "it does not answer"}}
	refused("node node_2: it does not answer")
	elsewhere = nil
	unopened.Store(true)
	refused("from the cluster settings")
	if list, err := c.Engine.Backups.ListBackups(t.Context(), c.Operator); err != nil || list.Targets[0].Problem == "" {
		t.Errorf("got %+v, %v, want a list that names the unopened targets", list, err)
	}
	elsewhereDaily := entity.BackupSchedule{Target: "offsite", EveryMinutes: 1440, Keep: 1, Revision: 1}
	c.Propose(command.SetBackupSchedule{Schedule: elsewhereDaily})
	_, err = c.Engine.Backups.CreateBackup(t.Context(), c.Operator, "")
	testbed.WantError(t, err, fault.Malformed, "must be one of the targets")
	unopened.Store(false)
	if _, err := c.Engine.Backups.CreateBackup(t.Context(), c.Operator, "local"); err != nil { // this backup does not need the previous key
		t.Fatal(err)
	}
	if _, err := c.Engine.MasterKeys.RetireMasterKey(t.Context(), c.Operator, 2, masterkeys.RetirementSpec{}); err != nil {
		t.Error(err)
	}
}

// A backup with different master keys cannot be restored, even with force.
func TestRestoreRefusesOtherMasterKeys(t *testing.T) {
	t.Parallel()
	targets, _ := testbed.NewTargets(t)
	a := &testbed.Archive{}
	c := testbed.NewClusterFixture(t, func(cfg *engine.Config) {
		a.Store = cfg.Store.(*testbed.SpyStore)
		cfg.Backups.Archive, cfg.Backups.Targets, cfg.Backups.Version = a, targets, "1.0.0"
	})
	check := entity.KeyCheckValues{Master: []byte("master.."), WrapPrivate: []byte("private."), WrapSecret: []byte("secret..")}
	c.Propose(command.BeginMasterKey{Generation: 2, Maker: "node_1", At: 1})
	c.Propose(command.HoldMasterKey{Generation: 2, Node: "node_1", Check: check, At: 2})
	c.Propose(command.ActivateMasterKey{Generation: 2, At: 3})
	run, err := c.Engine.Backups.CreateBackup(t.Context(), c.Operator, "local")
	if err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*entity.MasterKey){
		"another key":    func(m *entity.MasterKey) { m.Check.Master = []byte("another.") },
		"another tenant": func(m *entity.MasterKey) { m.Tenant = c.Tenant },
	} {
		a.OtherKeys = change
		if _, err := c.Engine.Backups.RestoreBackup(t.Context(), c.Operator, run.Backup, backups.RestoreSpec{Force: true}); fault.Of(err) != fault.Conflict ||
			!strings.Contains(err.Error(), "generation 2") {
			t.Errorf("%s: got %v, want Conflict naming generation 2", name, err)
		}
	}
	a.OtherKeys = nil
	if _, err := c.Engine.Backups.RestoreBackup(t.Context(), c.Operator, run.Backup, backups.RestoreSpec{Force: true}); err != nil {
		t.Error(err)
	}
}

// Nodes switch to a new CA only after confirmation that clients trust it.
func TestCAIsReplacedInTwoSteps(t *testing.T) {
	t.Parallel()
	made := 0
	c := testbed.NewClusterFixture(t, func(cfg *engine.Config) {
		cfg.Membership.NewAuthority = func(context.Context) (entity.Authority, error) {
			made++
			return entity.Authority{Certificate: []byte{1, byte(made)}, Key: []byte{2}}, nil
		}
	})
	_, err := c.Engine.Membership.ReplaceAuthority(t.Context(), c.Operator, true)
	testbed.WantError(t, err, fault.Conflict, "rotate-ca' first")
	if out, err := c.Engine.Membership.ReplaceAuthority(t.Context(), c.Operator, false); err != nil || len(out.Certificates) != 2 || out.Certificates[1][1] != 1 {
		t.Fatalf("got %+v, %v, want 2 CA certificates, the new one last", out, err)
	}
	_, err = c.Engine.Membership.ReplaceAuthority(t.Context(), c.Operator, false)
	testbed.WantError(t, err, fault.Conflict, "--use")
	if out, err := c.Engine.Membership.ReplaceAuthority(t.Context(), c.Operator, true); err != nil || len(out.Certificates) != 1 || out.Certificates[0][1] != 1 || made != 1 {
		t.Fatalf("got %+v, %v with %d CAs created, want only the new certificate and 1 CA created", out, err, made)
	}
}

// A generation that was activated with a fast clock looks newer than the backups that need it.
func TestRetirementFindsBackupsAfterAClockJump(t *testing.T) {
	testenv.Slow(t)
	targets, _ := testbed.NewTargets(t)
	a := &testbed.Archive{}
	c := testbed.NewClusterFixture(t, func(cfg *engine.Config) {
		a.Store = cfg.Store.(*testbed.SpyStore)
		cfg.Nodes.MasterKeys, cfg.Backups.Archive, cfg.Backups.Targets, cfg.Backups.Version = &testbed.HSMMasterKeys{}, a, targets[:1], "1.0.0"
	})
	c.RotatesMasterKeys()
	acme := c.NewTenant("acme")
	c.NewContext(acme, contexts.ContextSpec{Name: "user-pii"})
	rotate := func() {
		t.Helper()
		if _, err := c.Engine.MasterKeys.RotateMasterKey(t.Context(), testbed.Forced(c.Operator), masterkeys.RotationSpec{Tenant: "acme"}); err != nil {
			t.Fatal(err)
		}
		for range 2 { // generate, then activate
			c.Clock.Add(int64(time.Minute))
			c.Engine.MasterKeys.ReconcileMasterKeys(t.Context())
		}
	}
	c.Clock.Add(int64(2 * time.Hour))
	rotate()
	c.Clock.Add(-int64(2 * time.Hour))
	spec := namedkeys.KeySpec{Name: "stored", Context: "user-pii", Algorithm: string(algs.HMACSHA256), Protection: keys.Host}
	if _, err := c.Engine.NamedKeys.CreateKey(t.Context(), c.UserCall(acme, entity.Owner), spec); err != nil {
		t.Fatal(err)
	}
	run, err := c.Engine.Backups.CreateBackup(t.Context(), c.Operator, "local")
	if err != nil {
		t.Fatal(err)
	}
	rotate()
	c.MustRunTasks()
	c.Clock.Add(int64(time.Hour))
	_, err = c.Engine.MasterKeys.RetireMasterKey(t.Context(), c.Operator, 2, masterkeys.RetirementSpec{})
	testbed.WantError(t, err, fault.Conflict, run.Backup)
}
