package engine_test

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
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/backup"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// hsmMasterKeys implements fleet.MasterKeyStore on the real HSM. Key transfer between HSMs is faked.
type hsmMasterKeys struct{ wrapped []entity.MasterRequest }

func (k *hsmMasterKeys) MasterKeys() map[uint32]entity.KeyCheckValues {
	list := map[uint32]entity.KeyCheckValues{}
	for generation, kcvs := range sharedHSM.Generations() {
		list[generation] = entity.KeyCheckValues(kcvs)
	}
	return list
}

func (k *hsmMasterKeys) FindMasterKeys(ctx context.Context, generation uint32) error {
	return sharedHSM.FindGeneration(ctx, generation)
}

func (k *hsmMasterKeys) GenerateMasterKey(ctx context.Context, generation uint32) error {
	_, err := sharedHSM.MakeGeneration(ctx, generation)
	return err
}

func (k *hsmMasterKeys) RequestMasterKey(context.Context, uint32) (entity.MasterRequest, error) {
	return entity.MasterRequest{}, fault.New(fault.Internal, "test", "this node has the key")
}

func (k *hsmMasterKeys) WrapMasterKey(_ context.Context, generation uint32, in *entity.MasterRequest) (entity.KeyTransfer, error) {
	k.wrapped = append(k.wrapped, *in)
	return entity.KeyTransfer{Master: []byte{1}, WrapPrivate: []byte{2}, WrapSecret: []byte{3}, Check: k.MasterKeys()[generation]}, nil
}

func (k *hsmMasterKeys) ReceiveMasterKey(context.Context, uint32, *entity.KeyTransfer) error {
	return fault.New(fault.Internal, "test", "this node has the key")
}

func (k *hsmMasterKeys) DropMasterKey(ctx context.Context, generation uint32) error {
	return sharedHSM.DropGeneration(ctx, generation)
}

func (k *hsmMasterKeys) DiscardMasterKey(ctx context.Context, generation uint32) error {
	return sharedHSM.DiscardGeneration(ctx, generation)
}

func (k *hsmMasterKeys) MasterKeyCreator(ctx context.Context, generation uint32) (keys.Creator, error) {
	return sharedHSM.Creator(ctx, generation)
}

func (k *hsmMasterKeys) CanGenerateMasterKey(ctx context.Context, generation uint32) error {
	return sharedHSM.CanMakeGeneration(ctx, generation)
}

func (k *hsmMasterKeys) CanWrapMasterKey() error { return nil }

func (k *hsmMasterKeys) InheritedKeys() bool { return false }

// rotatesMasterKeys makes the HSM use the fixture's active master keys, and removes the later generations at cleanup.
func (w *fixture) rotatesMasterKeys() {
	masterKeyFixture.Store(w)
	w.t.Cleanup(func() {
		masterKeyFixture.Store(nil)
		for _, generation := range sharedHSM.Held() {
			if generation == 1 {
				continue
			}
			if err := sharedHSM.DropGeneration(context.Background(), generation); err != nil {
				w.t.Error(err)
			}
		}
	})
}

// A new master key is sent only to nodes that authenticate with their node key, and is activated once all nodes have
// it. Every key then gets a new version under it.
func TestMasterKeyIsReplaced(t *testing.T) {
	testenv.Slow(t)
	defer expectValues(t, "cluster.master-key-activate")
	k := &hsmMasterKeys{}
	c := newClusterFixture(t, func(cfg *engine.Config) { cfg.Masters = k })
	c.rotatesMasterKeys()
	nodeKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	spki, err := x509.MarshalPKIXPublicKey(nodeKey.Public())
	if err != nil {
		t.Fatal(err)
	}
	c.addMemberWith(2, spki)
	before := c.mustEncrypt("user-pii", "old", "")
	invoices := c.newKey(algs.Ed25519, keys.Host)
	sealed := c.store.Node.View().Tenant(c.tenant).NamedKeyVersions(invoices)[0]
	private, err := derive.Unseal(t.Context(), c.hsm, derive.OwnerOf(sealed), sealed.Sealed)
	if err != nil {
		t.Fatal(err)
	}

	transitKeysWork := c.useTransitKeys()

	ceremony, _ := enginetest.Ceremony(t)
	custodians, err := c.engine.SetCustodians(t.Context(), c.appliance(""), ceremony)
	if err != nil {
		t.Fatal(err)
	}
	// The custodians already hold a second master key, from a node that was removed before it shared the key.
	previousKeyID := custodians.Keys[0]
	previousKeyID.Generation, previousKeyID.Transfer.Check.Master = 2, []byte("another.")
	custodians.Keys = append(custodians.Keys, previousKeyID)
	c.propose(command.SetCustodians{Custodians: *custodians, Replaces: custodians.ID})
	if _, err := c.engine.RotateMasterKey(t.Context(), c.operator, fleet.RotationSpec{RotateKeys: true}); err != nil {
		t.Fatal(err)
	}
	_, err = c.engine.RotateMasterKey(t.Context(), c.operator, fleet.RotationSpec{RotateKeys: true})
	wantError(t, err, fault.Conflict, "already in progress")
	step := func() {
		t.Helper()
		c.clock.Add(int64(time.Minute)) // wait out the retry backoff
		c.engine.ReconcileMasterKeys(t.Context())
	}
	step()
	propose := func(cmd command.Command) {
		t.Helper()
		if out, err := c.store.Node.Propose(t.Context(), cmd); err != nil || out.Refused != 0 {
			t.Fatal(out, err)
		}
	}
	ask := command.AskMasterKey{Generation: 2, Node: "node_2", Request: entity.MasterRequest{NodeKey: spki, JoinKey: []byte("join"), OAEP: "SHA-256"}}
	digest := ask.Request.Digest("cluster_1", "node_1", 2) // digest for another node
	if ask.Request.Signature, err = ecdsa.SignASN1(rand.Reader, nodeKey, digest[:]); err != nil {
		t.Fatal(err)
	}
	propose(ask)
	step()
	if len(k.wrapped) != 1 || !strings.Contains(c.engine.MasterKeyProblem(), "host-2") {
		t.Fatalf("the key was wrapped %d times, not for the custodians alone: %q", len(k.wrapped), c.engine.MasterKeyProblem())
	}
	digest = ask.Request.Digest("cluster_1", "node_2", 2)
	if ask.Request.Signature, err = ecdsa.SignASN1(rand.Reader, nodeKey, digest[:]); err != nil {
		t.Fatal(err)
	}
	propose(ask)
	step()
	if now := c.store.View().Custodians(); len(now.Keys) != 2 || !now.Has(c.store.View().MasterKeys()[0]) {
		t.Error("the custodians could not open a backup that is made under the new master key")
	}
	if len(k.wrapped) != 2 || c.engine.MasterKeyProblem() != "" {
		t.Fatalf("the key was wrapped %d times: %s", len(k.wrapped), c.engine.MasterKeyProblem())
	}
	step()
	if list, err := c.engine.MasterKeys(t.Context(), c.operator); err != nil || list.Active != 1 || !strings.Contains(list.NextStep, "host-2") {
		t.Fatalf("%+v, %v", list, err)
	}
	propose(command.HoldMasterKey{Generation: 2, Node: "node_2", Check: k.MasterKeys()[2], At: 1})
	step()
	if err := c.runTasks(); err != nil {
		t.Fatal(err)
	}
	list, err := c.engine.MasterKeys(t.Context(), c.operator)
	if err != nil || list.Active != 2 || list.NextStep != "" {
		t.Fatalf("%+v, %v", list, err)
	}
	tenant := c.store.Node.View().Tenant(c.tenant)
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
	if opened, err := derive.Unseal(t.Context(), c.hsm, derive.OwnerOf(again), again.Sealed); err != nil || again.MasterKey() != 2 ||
		!bytes.Equal(opened.Reveal(), private.Reveal()) {
		t.Errorf("the key that was sealed anew is under generation %d and opens as another one: %v", again.MasterKey(), err)
	}
	after := c.mustEncrypt("user-pii", "new", "")
	c.engine.MaintainCaches()
	for want, frame := range map[string][]byte{"old": before.Ciphertext, "new": after.Ciphertext} {
		if out, err := c.decrypt("user-pii", frame, ""); err != nil || string(out.Plaintext) != want {
			t.Errorf("%q opens as %q, %v", want, out.Plaintext, err)
		}
	}
	if held := sharedHSM.Held(); !slices.Equal(held, []uint32{2, 1}) {
		t.Errorf("the token holds %v", held)
	}
	retires(t, c, step, propose)
	transitKeysWork()
}

// retires rotates the second master key as well and deletes it once nothing depends on it.
func retires(t *testing.T, c *clusterFixture, step func(), propose func(command.Command)) {
	t.Helper()
	refused := func(generation uint32, text string) {
		t.Helper()
		_, err := c.engine.RetireMasterKey(t.Context(), c.operator, generation, fleet.RetirementSpec{})
		wantError(t, err, fault.Conflict, text)
	}
	refused(1, "generation 1 cannot be retired")
	refused(2, "in use")
	if _, err := c.engine.RotateMasterKey(t.Context(), c.operator, fleet.RotationSpec{RotateKeys: true}); err != nil {
		t.Fatal(err)
	}
	step()
	propose(command.HoldMasterKey{Generation: 3, Node: "node_2", Check: (&hsmMasterKeys{}).MasterKeys()[3], At: 1})
	step()
	if err := c.runTasks(); err != nil {
		t.Fatal(err)
	}
	refused(2, "data-key (deactivated), 2 disk")
	for n := 1; n <= 2; n++ {
		propose(command.RecordDiskGeneration{Generation: 3, Node: member(n)})
	}
	tenant := c.store.Node.View().Tenant(c.tenant)
	for _, v := range tenant.Versions() {
		if v.MasterKey() == 2 {
			propose(command.ScheduleDestruction{Tenant: c.tenant, Key: v.ID, At: 1})
			propose(command.DestroyVersion{Tenant: c.tenant, Key: v.ID, At: 1})
		}
	}
	c.clock.Add(int64(time.Hour))
	refused(2, "no backup target")
	list, err := c.engine.RetireMasterKey(t.Context(), c.operator, 2, fleet.RetirementSpec{LoseBackups: true})
	if err != nil || list.List[1].RetiredAt == 0 {
		t.Fatalf("%+v, %v", list, err)
	}
	step()
	if held := sharedHSM.Held(); !slices.Equal(held, []uint32{3, 1}) {
		t.Errorf("the token holds %v", held)
	}
	if m := c.store.View().MasterKeys()[0]; m.Held("node_1") || !m.Held("node_2") {
		t.Errorf("%+v", m.Holders)
	}
}

// A tenant's dedicated master key is used for that tenant's keys only, and earlier ciphertexts still decrypt. Deleting
// the tenant deletes the master key.
func TestTenantHasItsOwnMasterKey(t *testing.T) {
	c := newClusterFixture(t, func(cfg *engine.Config) { cfg.Masters = &hsmMasterKeys{} })
	c.rotatesMasterKeys()
	view := c.store.Node.View
	acme := c.newTenant("acme")
	c.newContext(acme, engine.ContextSpec{Name: "user-pii"})
	app := c.newApplication(acme, "demo", "user-pii")
	call := func() *usecase.Call { return callOf(subject(app)) }
	encrypt := func(text string) []byte {
		t.Helper()
		out, err := c.engine.Encrypt(t.Context(), call(), &engine.EncryptRequest{Context: "user-pii", Plaintext: []byte(text)})
		if err != nil {
			t.Fatal(err)
		}
		return out.Ciphertext
	}
	makeKey := func(name string, p keys.Protection) {
		t.Helper()
		spec := engine.KeySpec{Name: name, Context: "user-pii", Algorithm: string(algs.HMACSHA256), Protection: p}
		if _, err := c.engine.CreateKey(t.Context(), c.userCall(acme, entity.Owner), spec); err != nil {
			t.Fatal(err)
		}
	}
	rotate := func(tenant string) {
		t.Helper()
		if _, err := c.engine.RotateMasterKey(t.Context(), c.operator, fleet.RotationSpec{Tenant: tenant, RotateKeys: true}); err != nil {
			t.Fatal(err)
		}
		for range 2 { // generate, then activate
			c.clock.Add(int64(time.Minute))
			c.engine.ReconcileMasterKeys(t.Context())
		}
		if err := c.runTasks(); err != nil {
			t.Fatal(err)
		}
	}
	before := encrypt("old")
	makeKey("stored", keys.Host)
	_, err := c.engine.RotateMasterKey(t.Context(), c.operator, fleet.RotationSpec{Tenant: "nobody", RotateKeys: true})
	wantError(t, err, fault.NotFound, "tenant not found")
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
	if own, others := generations(acme), generations(c.tenant); !slices.Equal(own, []uint32{2}) || !slices.Equal(others, []uint32{1}) {
		t.Fatalf("the keys of acme are under the generations %v, those of the other tenant under %v", own, others)
	}
	rotate("") // rotates the cluster's key, not acme's
	if own, others := generations(acme), generations(c.tenant); !slices.Equal(own, []uint32{2}) || !slices.Equal(others, []uint32{3}) {
		t.Errorf("the keys of acme are under the generations %v, those of the other tenant under %v", own, others)
	}
	of := view().Tenant(acme)
	version := *of.Version(of.Context("user-pii").ActiveKey)
	own, err := derive.DEK(t.Context(), c.hsm, &version)
	if err != nil {
		t.Fatal(err)
	}
	for _, generation := range []uint32{1, 3} {
		version.Generation = generation
		if other, err := derive.DEK(t.Context(), c.hsm, &version); err != nil || bytes.Equal(own.Reveal(), other.Reveal()) {
			t.Errorf("generation %d gives the data key of acme too: %v", generation, err)
		}
	}
	after := encrypt("new")
	c.engine.MaintainCaches()
	for want, frame := range map[string][]byte{"old": before, "new": after} {
		out, err := c.engine.Decrypt(t.Context(), call(), &engine.DecryptRequest{Context: "user-pii", Ciphertext: frame})
		if err != nil || string(out.Plaintext) != want {
			t.Errorf("%q opens as %q, %v", want, out.Plaintext, err)
		}
	}
	list, err := c.engine.MasterKeys(t.Context(), c.operator)
	if err != nil || list.Active != 3 || list.NextStep != "" || !list.List[1].Protects || list.List[1].TenantName != "acme" || list.List[0].Protects {
		t.Fatalf("%+v, %v", list, err)
	}
	c.addMember(2)
	c.propose(command.HoldMasterKey{Generation: 2, Node: "node_2", Check: (&hsmMasterKeys{}).MasterKeys()[2], At: 1})
	c.propose(command.RemoveMember{ID: "node_2", At: 2})
	if list, err = c.engine.MasterKeys(t.Context(), c.operator); err != nil || !strings.Contains(list.NextStep, "host-2") ||
		!strings.Contains(list.NextStep, "--tenant acme") {
		t.Errorf("a removed node has the master key of acme: %+v, %v", list, err)
	}

	_, err = c.engine.RetireMasterKey(t.Context(), c.operator, 2, fleet.RetirementSpec{})
	wantError(t, err, fault.Conflict, "in use")
	c.propose(command.ScheduleTenantDeletion{Tenant: acme, At: 1})
	c.propose(command.DeleteTenant{Tenant: acme, At: 2})
	if _, err := c.engine.RetireMasterKey(t.Context(), c.operator, 2, fleet.RetirementSpec{}); err != nil {
		t.Fatal(err)
	}
	c.engine.ReconcileMasterKeys(t.Context())
	if held := sharedHSM.Held(); slices.Contains(held, 2) {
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
	c := newClusterFixture(t, func(cfg *engine.Config) {
		shown.Store = cfg.Store
		cfg.Masters, cfg.Store = &hsmMasterKeys{}, shown
	})
	c.rotatesMasterKeys()
	for n := range 13 {
		spec := engine.KeySpec{Name: fmt.Sprintf("stored-%d", n), Context: "user-pii", Algorithm: string(algs.HMACSHA256), Protection: keys.Host}
		if _, err := c.engine.CreateKey(t.Context(), c.owner(), spec); err != nil {
			t.Fatal(err)
		}
	}
	stored := func() (list []*keys.Version) {
		for _, v := range c.store.Node.View().Tenant(c.tenant).Versions() {
			if len(v.Sealed) > 0 {
				list = append(list, v)
			}
		}
		return list
	}
	rotate := func() {
		t.Helper()
		if _, err := c.engine.RotateMasterKey(t.Context(), c.operator, fleet.RotationSpec{}); err != nil {
			t.Fatal(err)
		}
		for range 2 { // generate, then activate
			c.clock.Add(int64(time.Minute))
			c.engine.ReconcileMasterKeys(t.Context())
		}
	}
	rotate()
	var damaged []command.ResealedKey
	for _, v := range stored()[:11] {
		damaged = append(damaged, command.ResealedKey{
			Of: command.InVersion, Tenant: c.tenant, ID: v.ID, Was: sha256.Sum256(v.Sealed), Sealed: append(keys.Mark(2), make([]byte, len(v.Sealed))...),
		})
	}
	c.propose(command.ResealKeys{Keys: damaged, At: 1})
	rotate()
	for range 2 {
		if err := c.runTasks(); err == nil {
			t.Error("nobody hears of the damaged keys")
		}
		c.clock.Add(int64(time.Hour)) // wait out the retry backoff
	}
	for i, v := range stored() {
		if want := map[bool]uint32{true: 2, false: 3}[i < len(damaged)]; v.MasterKey() != want {
			t.Errorf("key %d is under generation %d, want %d", i, v.MasterKey(), want)
		}
	}
	shown.second = true
	if err := c.runTasks(); err != nil {
		t.Errorf("keys under a retired master key are tried: %v", err)
	}
}

// A tenant's previous master key cannot be retired while a backup may contain keys stored under it.
func TestRetirementChecksBackups(t *testing.T) {
	testenv.Slow(t)
	targets, path := newTargets(t)
	a := &archive{}
	var elsewhere []fleet.BackupTarget
	c := newClusterFixture(t, func(cfg *engine.Config) {
		a.ledger = cfg.Store.(*spyStore)
		cfg.Masters, cfg.Archive, cfg.Targets, cfg.Program = &hsmMasterKeys{}, a, targets[:1], "1.0.0"
		cfg.Elsewhere = func(context.Context) []fleet.BackupTarget { return elsewhere }
	})
	c.rotatesMasterKeys()
	acme := c.newTenant("acme")
	c.newContext(acme, engine.ContextSpec{Name: "user-pii"})
	rotate := func() {
		t.Helper()
		if _, err := c.engine.RotateMasterKey(t.Context(), c.operator, fleet.RotationSpec{Tenant: "acme", RotateKeys: true}); err != nil {
			t.Fatal(err)
		}
		for range 2 { // generate, then activate
			c.clock.Add(int64(time.Minute))
			c.engine.ReconcileMasterKeys(t.Context())
		}
	}
	rotate()
	c.mustRunTasks()
	spec := engine.KeySpec{Name: "stored", Context: "user-pii", Algorithm: string(algs.HMACSHA256), Protection: keys.Host}
	if _, err := c.engine.CreateKey(t.Context(), c.userCall(acme, entity.Owner), spec); err != nil {
		t.Fatal(err)
	}
	rotate()
	c.clock.Add(int64(time.Minute))
	run, err := c.engine.CreateBackup(t.Context(), c.operator, "local") // the key is not resealed yet
	if err != nil {
		t.Fatal(err)
	}
	c.clock.Add(int64(time.Minute))
	c.mustRunTasks()
	c.clock.Add(int64(time.Minute))
	later, err := c.engine.CreateBackup(t.Context(), c.operator, "local") // only a derived key is left under the former key
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range c.store.Node.View().Tenant(acme).Versions() {
		if v.MasterKey() == 2 {
			c.propose(command.ScheduleDestruction{Tenant: acme, Key: v.ID, At: 1})
			c.propose(command.DestroyVersion{Tenant: acme, Key: v.ID, At: 1})
		}
	}
	c.clock.Add(int64(time.Hour))
	refused := func(text string) {
		t.Helper()
		_, err := c.engine.RetireMasterKey(t.Context(), c.operator, 2, fleet.RetirementSpec{})
		wantError(t, err, fault.Conflict, text)
	}
	refused("2 backups need this master key (newest: " + later.Backup)
	if err := os.Remove(filepath.Join(path, backup.FileName(later.Backup))); err != nil {
		t.Fatal(err)
	}
	refused("1 backups need this master key (newest: " + run.Backup)
	file := filepath.Join(path, backup.FileName(run.Backup))
	if err := os.WriteFile(file, []byte("no backup"), 0o600); err != nil {
		t.Fatal(err)
	}
	refused("cannot read backup")
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	elsewhere = []fleet.BackupTarget{{Node: "node_2", Problem: "it does not answer"}}
	refused("node node_2: it does not answer")
	elsewhere = nil
	if _, err := c.engine.CreateBackup(t.Context(), c.operator, "local"); err != nil { // this backup does not need the previous key
		t.Fatal(err)
	}
	if _, err := c.engine.RetireMasterKey(t.Context(), c.operator, 2, fleet.RetirementSpec{}); err != nil {
		t.Error(err)
	}
}

// A backup with different master keys cannot be restored, even with force.
func TestRestoreRefusesOtherMasterKeys(t *testing.T) {
	t.Parallel()
	targets, _ := newTargets(t)
	a := &archive{}
	c := newClusterFixture(t, func(cfg *engine.Config) {
		a.ledger = cfg.Store.(*spyStore)
		cfg.Archive, cfg.Targets, cfg.Program = a, targets, "1.0.0"
	})
	check := entity.KeyCheckValues{Master: []byte("master.."), WrapPrivate: []byte("private."), WrapSecret: []byte("secret..")}
	c.propose(command.BeginMasterKey{Generation: 2, Maker: "node_1", At: 1})
	c.propose(command.HoldMasterKey{Generation: 2, Node: "node_1", Check: check, At: 2})
	c.propose(command.ActivateMasterKey{Generation: 2, At: 3})
	run, err := c.engine.CreateBackup(t.Context(), c.operator, "local")
	if err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*entity.MasterKey){
		"another key":    func(m *entity.MasterKey) { m.Check.Master = []byte("another.") },
		"another tenant": func(m *entity.MasterKey) { m.Tenant = c.tenant },
	} {
		a.otherKeys = change
		if _, err := c.engine.RestoreBackup(t.Context(), c.operator, run.Backup, fleet.RestoreSpec{Force: true}); fault.Of(err) != fault.Conflict ||
			!strings.Contains(err.Error(), "generation 2") {
			t.Errorf("%s: %v", name, err)
		}
	}
	a.otherKeys = nil
	if _, err := c.engine.RestoreBackup(t.Context(), c.operator, run.Backup, fleet.RestoreSpec{Force: true}); err != nil {
		t.Error(err)
	}
}

// Nodes switch to a new CA only after confirmation that clients trust it.
func TestCAIsReplacedInTwoSteps(t *testing.T) {
	t.Parallel()
	made := 0
	c := newClusterFixture(t, func(cfg *engine.Config) {
		cfg.NewAuthority = func(context.Context) (entity.Authority, error) {
			made++
			return entity.Authority{Certificate: []byte{1, byte(made)}, Key: []byte{2}}, nil
		}
	})
	_, err := c.engine.ReplaceAuthority(t.Context(), c.operator, true)
	wantError(t, err, fault.Conflict, "rotate-ca' first")
	if out, err := c.engine.ReplaceAuthority(t.Context(), c.operator, false); err != nil || len(out.Certificates) != 2 || out.Certificates[1][1] != 1 {
		t.Fatalf("%+v, %v", out, err)
	}
	_, err = c.engine.ReplaceAuthority(t.Context(), c.operator, false)
	wantError(t, err, fault.Conflict, "--use")
	if out, err := c.engine.ReplaceAuthority(t.Context(), c.operator, true); err != nil || len(out.Certificates) != 1 || out.Certificates[0][1] != 1 || made != 1 {
		t.Fatalf("%+v, %v", out, err)
	}
}

// A generation that was activated with a fast clock looks newer than the backups that need it.
func TestRetirementFindsBackupsAfterAClockJump(t *testing.T) {
	testenv.Slow(t)
	targets, _ := newTargets(t)
	a := &archive{}
	c := newClusterFixture(t, func(cfg *engine.Config) {
		a.ledger = cfg.Store.(*spyStore)
		cfg.Masters, cfg.Archive, cfg.Targets, cfg.Program = &hsmMasterKeys{}, a, targets[:1], "1.0.0"
	})
	c.rotatesMasterKeys()
	acme := c.newTenant("acme")
	c.newContext(acme, engine.ContextSpec{Name: "user-pii"})
	rotate := func() {
		t.Helper()
		if _, err := c.engine.RotateMasterKey(t.Context(), c.operator, fleet.RotationSpec{Tenant: "acme"}); err != nil {
			t.Fatal(err)
		}
		for range 2 { // generate, then activate
			c.clock.Add(int64(time.Minute))
			c.engine.ReconcileMasterKeys(t.Context())
		}
	}
	c.clock.Add(int64(2 * time.Hour))
	rotate()
	c.clock.Add(-int64(2 * time.Hour))
	spec := engine.KeySpec{Name: "stored", Context: "user-pii", Algorithm: string(algs.HMACSHA256), Protection: keys.Host}
	if _, err := c.engine.CreateKey(t.Context(), c.userCall(acme, entity.Owner), spec); err != nil {
		t.Fatal(err)
	}
	run, err := c.engine.CreateBackup(t.Context(), c.operator, "local")
	if err != nil {
		t.Fatal(err)
	}
	rotate()
	c.mustRunTasks()
	c.clock.Add(int64(time.Hour))
	_, err = c.engine.RetireMasterKey(t.Context(), c.operator, 2, fleet.RetirementSpec{})
	wantError(t, err, fault.Conflict, run.Backup)
}
