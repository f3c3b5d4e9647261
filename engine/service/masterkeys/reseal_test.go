package masterkeys_test

import (
	"bytes"
	"crypto/sha256"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/masterkeys"
	"cryptoserve/tools/dev/testenv"
)

// resealFixture is a cluster of one node with a real HSM and a backup target.
type resealFixture struct{ *testbed.ClusterFixture }

func newResealFixture(t *testing.T) resealFixture {
	t.Helper()
	testenv.Slow(t)
	testenv.Sequential(t)

	targets, _ := testbed.NewTargets(t)
	c := testbed.NewClusterFixture(t, func(cfg *engine.Config) {
		cfg.Nodes.MasterKeys = &testbed.HSMMasterKeys{}
		cfg.Backups.Archive = &testbed.Archive{Store: cfg.Store.(*testbed.SpyStore)}
		cfg.Backups.Targets = targets[:1]
		cfg.Backups.Version = "1.0.0"
	})
	c.RotatesMasterKeys()
	c.Propose(command.FinalizeVersion{Version: command.LatestVersion()})
	return resealFixture{c}
}

func (r resealFixture) rotate(spec masterkeys.RotationSpec) {
	r.T.Helper()
	r.Check(testbed.Second(r.Engine.MasterKeys.RotateMasterKey(r.T.Context(), testbed.Forced(r.Operator), spec)))
	for range 2 { // generate, then activate
		r.Clock.Add(int64(time.Minute))
		r.Engine.MasterKeys.ReconcileMasterKeys(r.T.Context())
	}
}

func (r resealFixture) backUp() string {
	r.T.Helper()
	run, err := r.Engine.Backups.CreateBackup(r.T.Context(), r.Operator, "local")
	r.Check(err)
	return run.Backup
}

func (r resealFixture) rehearse(id string) {
	r.T.Helper()
	r.Clock.Add(int64(time.Second))
	r.Check(testbed.Second(r.Engine.Backups.RehearseBackup(r.T.Context(), r.Operator, id, backups.RestoreSpec{})))
}

func (r resealFixture) request(generation uint32) error {
	spec := masterkeys.RetirementSpec{Reseal: true}
	return testbed.Second(r.Engine.MasterKeys.RetireMasterKey(r.T.Context(), r.Operator, generation, spec))
}

func (r resealFixture) reseal(generation uint32) {
	r.T.Helper()
	r.rehearse(r.backUp())
	r.Check(r.request(generation))
	r.MustRunTasks()
}

func (r resealFixture) retire(generation uint32) error {
	r.Clock.Add(int64(11 * time.Minute))
	r.Check(r.Engine.MasterKeys.ReportDiskSealed(r.T.Context(), r.Store.View().Generation("")))

	spec := masterkeys.RetirementSpec{LoseBackups: true}
	return testbed.Second(r.Engine.MasterKeys.RetireMasterKey(r.T.Context(), r.Operator, generation, spec))
}

func (r resealFixture) active(tenant, context string) *keys.Version {
	t := r.Store.View().Tenant(tenant)
	return t.Version(t.Context(context).ActiveKey)
}

func (r resealFixture) wantUnder(generation uint32) {
	r.T.Helper()
	if got := r.active(r.Tenant, "user-pii").MasterKey(); got != generation {
		r.T.Fatalf("the data key is under generation %d, want %d", got, generation)
	}
}

func (r resealFixture) wantNextStep(text string) {
	r.T.Helper()
	list, err := r.Engine.MasterKeys.MasterKeys(r.T.Context(), r.Operator)
	r.Check(err)
	if !strings.Contains(list.NextStep, text) {
		r.T.Errorf("the next step is %q, want %q", list.NextStep, text)
	}
}

// Invariant 6.
func TestResealKeepsEveryOutput(t *testing.T) {
	r := newResealFixture(t)
	r.rotate(masterkeys.RotationSpec{})
	r.Rotate("user-pii")
	checkTransitKeys := r.UseTransitKeys()

	// Streams and per-request algorithms use the key with an algorithm other than its own.
	r.NewContext(r.Tenant, contexts.ContextSpec{Name: "orders", Algorithm: algs.AES128GCM, Enforcement: entity.EnforceNone})
	r.App = r.NewApplication(r.Tenant, "orders", "orders")
	stream := r.EncryptStream("orders", []byte("hello"), "")
	var ciphertexts [][]byte
	for _, algorithm := range []algs.Name{"", algs.ChaCha20Poly1305} {
		in := &encryption.EncryptRequest{Context: "orders", Plaintext: []byte("hello"), Algorithm: string(algorithm)}
		out, err := r.Engine.Encryption.Encrypt(t.Context(), r.Call(), in)
		r.Check(err)
		ciphertexts = append(ciphertexts, out.Ciphertext)
	}

	r.rotate(masterkeys.RotationSpec{})
	r.MustRunTasks()
	r.wantUnder(2)
	testbed.WantError(t, r.retire(2), fault.Conflict, "data-key")

	r.reseal(2)
	r.wantUnder(3)
	r.Check(r.retire(2))
	r.Engine.MasterKeys.ReconcileMasterKeys(t.Context())
	if _, held := testbed.SharedHSM.Generations()[2]; held {
		t.Fatal("generation 2 is still in the HSM")
	}

	if v := r.active(r.Tenant, "user-pii"); len(v.Salt) > 0 || v.Origin != 2 {
		t.Errorf("got %d bytes of salt and origin %d, want none and 2", len(v.Salt), v.Origin)
	}

	checkTransitKeys()
	r.Restart()
	for _, ciphertext := range ciphertexts {
		if out, err := r.Decrypt("orders", ciphertext, ""); err != nil || string(out.Plaintext) != "hello" {
			t.Errorf("got %q, %v, want hello", out.Plaintext, err)
		}
	}
	if out, _, err := r.DecryptStream(&encryption.StreamRequest{Context: "orders"}, stream); err != nil || string(out) != "hello" {
		t.Errorf("the stream gave %q, %v, want hello", out, err)
	}
}

func TestDataKeysMoveOnlyOnRequest(t *testing.T) {
	r := newResealFixture(t)
	acme := r.NewTenant("acme")
	r.NewContext(acme, contexts.ContextSpec{Name: "cards"})
	r.rotate(masterkeys.RotationSpec{})
	r.rotate(masterkeys.RotationSpec{Tenant: "acme"})

	r.reseal(1)
	r.wantUnder(2)
	if got := r.active(acme, "cards").MasterKey(); got != 3 {
		t.Errorf("the tenant's data key is under generation %d, want its own", got)
	}

	r.rotate(masterkeys.RotationSpec{})
	r.MustRunTasks()
	r.wantUnder(2)

	v := r.active(r.Tenant, "user-pii")
	_, body := keys.SealedUnder(v.Sealed)
	unasked := command.ResealedKey{
		Of: command.InVersion, Tenant: v.Tenant, ID: v.ID, Was: sha256.Sum256(v.Sealed), Sealed: append(keys.Mark(4), body...),
	}
	_, err := r.Store.Propose(t.Context(), command.ResealKeys{At: 1, Keys: []command.ResealedKey{unasked}})
	testbed.WantError(t, err, fault.Conflict, "cannot be resealed")

	// A rotation between the request and the leader's next round withdraws the consent.
	r.rehearse(r.backUp())
	r.Check(r.request(2))
	r.rotate(masterkeys.RotationSpec{})
	r.MustRunTasks()
	r.wantUnder(2)
	r.wantNextStep("needs a new request")

	r.reseal(2)
	r.wantUnder(5)
	if origin := r.active(r.Tenant, "user-pii").Origin; origin != 1 {
		t.Errorf("the origin is %d, want 1", origin)
	}
}

func TestResealPreconditions(t *testing.T) {
	r := newResealFixture(t)
	testbed.WantError(t, r.request(1), fault.Conflict, "rotate it first")
	testbed.WantError(t, r.request(9), fault.NotFound, "not found")

	r.AddMember(2)
	r.Propose(command.SetStandby{Members: []string{testbed.Member(2)}, Standby: true})
	earlier := r.backUp()
	r.rotate(masterkeys.RotationSpec{})
	r.Check(testbed.Second(r.Engine.MasterKeys.WaiveStandbys(t.Context(), r.Operator, 2)))
	testbed.WantError(t, r.request(1), fault.Conflict, "host-2")

	hold := command.HoldMasterKey{Generation: 2, Node: testbed.Member(2), Check: r.Store.View().MasterKeys()[0].Check, At: 1}
	r.Propose(hold)
	later := r.backUp()
	testbed.WantError(t, r.request(1), fault.Conflict, "needs a rehearsed backup")

	r.rehearse(earlier)
	testbed.WantError(t, r.request(1), fault.Conflict, "is older than master key generation 2")

	r.rehearse(later)
	_, err := r.Engine.MasterKeys.RetireMasterKey(t.Context(), r.Operator, 1, masterkeys.RetirementSpec{Reseal: true, Abandon: true})
	testbed.WantBadField(t, err, "reseal")
	r.Check(r.request(1))

	r.Propose(command.LoseMasterKey{Generation: 2, Node: testbed.Member(2)})
	r.MustRunTasks()
	r.wantUnder(1)
	r.wantNextStep("The leader is waiting")

	r.Propose(hold)
	r.MustRunTasks()
	r.wantUnder(2)
}

func TestResealNeedsTheSecondApprover(t *testing.T) {
	r := newResealFixture(t)
	r.rotate(masterkeys.RotationSpec{})
	r.rehearse(r.backUp())

	ann := r.Account(r.Tenant, "ann", entity.Owner, entity.Operator)
	bob := r.Account(r.Tenant, "bob", entity.Owner, entity.Operator)
	r.Check(testbed.Second(r.Engine.Membership.ChangeDualControl(t.Context(), r.SignedIn(ann), "enable", []string{ann.ID, bob.ID}, "")))

	requestAs := func(u *entity.User) error {
		r.Operator = r.SignedIn(u)
		err := r.request(1)
		r.MustRunTasks()
		return err
	}
	testbed.WantError(t, requestAs(ann), fault.Forbidden, "second approver")
	testbed.WantError(t, requestAs(ann), fault.Forbidden, "cannot also approve")
	r.wantUnder(1)

	queue, err := r.Engine.Confirmation.ClusterRequests(t.Context(), r.SignedIn(bob))
	if err != nil || len(queue) != 1 || queue[0].Kind != "reseal" {
		t.Fatalf("got %+v, %v, want one request to reseal", queue, err)
	}
	r.Check(r.Engine.Confirmation.RejectClusterRequest(t.Context(), r.SignedIn(bob), queue[0].ID))

	testbed.WantError(t, requestAs(bob), fault.Forbidden, "second approver")
	r.wantUnder(1)
	r.Check(requestAs(ann))
	r.wantUnder(2)
}

func TestKeysThatNoResealReleasesAreNamed(t *testing.T) {
	r := newResealFixture(t)
	r.rotate(masterkeys.RotationSpec{})
	r.NewContext(r.Tenant, contexts.ContextSpec{Name: "archive", Derivation: entity.Deterministic})
	deterministic := r.active(r.Tenant, "archive").ID
	name := r.NewKey(algs.ECDSAP256, keys.HSM)
	wrapped := r.Store.View().Tenant(r.Tenant).NamedKey(name).ActiveKey
	r.rotate(masterkeys.RotationSpec{})

	r.rehearse(r.backUp())
	plan, err := r.Engine.Confirmation.PlanAction(t.Context(), r.Operator, "cluster.master-key-reseal", "2", nil)
	r.Check(err)
	if text := testbed.Effects(plan); !strings.Contains(text, "only a backup") || !strings.Contains(text, "off-site") {
		t.Errorf("the plan is %q, want the warnings about deterministic keys and the off-site copy", text)
	}

	r.reseal(2)
	testbed.WantError(t, r.retire(2), fault.Conflict, deterministic)
	testbed.WantError(t, r.retire(2), fault.Conflict, wrapped)

	plan, err = r.Engine.Confirmation.PlanAction(t.Context(), r.Operator, "cluster.master-key-retire", "2", nil)
	r.Check(err)
	if text := testbed.Effects(plan); !strings.Contains(text, wrapped) {
		t.Errorf("the plan is %q, want it to predict the rejection", text)
	}

	r.Rotate("archive")
	r.Check(testbed.Second(r.Engine.NamedKeys.RotateKey(t.Context(), r.Owner(), name)))
	r.Propose(command.ScheduleDestruction{Tenant: r.Tenant, Key: wrapped, At: 1})
	r.Propose(command.DestroyVersion{Tenant: r.Tenant, Key: wrapped, At: 1})
	r.Check(r.retire(2))
}

func TestLateBatchDoesNotRefillADestroyedKey(t *testing.T) {
	r := newResealFixture(t)
	old := r.active(r.Tenant, "user-pii")
	r.Rotate("user-pii")
	r.rotate(masterkeys.RotationSpec{})
	r.rehearse(r.backUp())
	r.Check(r.request(1))

	sealed, err := derive.SealDerived(t.Context(), r.HSM, old)
	r.Check(err)
	r.Propose(command.ScheduleDestruction{Tenant: r.Tenant, Key: old.ID, At: 1})
	r.Propose(command.DestroyVersion{Tenant: r.Tenant, Key: old.ID, At: 1})

	late := command.ResealedKey{Of: command.InVersion, Tenant: r.Tenant, ID: old.ID, Was: sha256.Sum256(nil), Sealed: sealed}
	r.Propose(command.ResealKeys{At: 1, Keys: []command.ResealedKey{late}})
	if v := r.Store.View().Tenant(r.Tenant).Version(old.ID); len(v.Sealed) > 0 {
		t.Error("the destroyed version has a key again")
	}
}

func TestMiscalculatedKeyIsNotResealed(t *testing.T) {
	r := newResealFixture(t)
	r.rotate(masterkeys.RotationSpec{})

	faulty := true
	r.HSM.OnExpand = func(info []byte, key sensitive.Bytes) {
		if faulty && bytes.HasPrefix(info, derive.Info("dek")) {
			faulty = false
			key.Reveal()[0] ^= 1
		}
	}

	_, err := derive.SealDerived(t.Context(), r.HSM, r.active(r.Tenant, "user-pii"))
	testbed.WantError(t, err, fault.Internal, "two different values")
}

// The restore needs no --force, which would disable the newer application.
func TestRestoreRepairsKeysUnderALostMasterKey(t *testing.T) {
	r := newResealFixture(t)
	ciphertext := r.MustEncrypt("user-pii", "hello", "").Ciphertext
	checkTransitKeys := r.UseTransitKeys()
	secretReader := r.WriteSecret("password")
	deleted := r.NewApplication(r.Tenant, "deleted")
	earlier := r.backUp()

	r.rotate(masterkeys.RotationSpec{})
	r.reseal(1)
	r.Propose(command.DeleteApplication{Tenant: r.Tenant, Application: deleted.ID})
	newer := r.NewApplication(r.Tenant, "newer", "user-pii")

	r.RemoveFromHSM(2)
	r.Propose(command.LoseMasterKey{Generation: 2, Node: testbed.Member(1)})
	r.rotate(masterkeys.RotationSpec{})
	for range 2 { // repeating a restore is harmless
		r.Check(testbed.Second(r.Engine.Backups.RestoreBackup(t.Context(), r.Operator, earlier, backups.RestoreSpec{})))
		r.wantUnder(1)
	}

	view := r.Store.View()
	if view.Tenant(r.Tenant).Application(deleted.ID) != nil {
		t.Error("the deleted application has returned")
	}
	if status := view.Tenant(r.Tenant).Application(newer.ID).Status; status != entity.Enabled {
		t.Errorf("the newer application has status %v, want it enabled", status)
	}
	if generation, _ := keys.SealedUnder(view.Tenant(r.Tenant).Application(r.App.ID).SealedKey); generation != 1 {
		t.Errorf("the application's key is under generation %d, want 1", generation)
	}

	checkTransitKeys()
	r.Restart()
	if out, err := r.Decrypt("user-pii", ciphertext, ""); err != nil || string(out.Plaintext) != "hello" {
		t.Errorf("got %q, %v, want hello", out.Plaintext, err)
	}
	if out, err := r.Engine.Secrets.ReadSecret(t.Context(), secretReader(), testbed.StoredSecret, 0); err != nil {
		t.Errorf("got %v, %v, want the secret", out, err)
	}
}
