package engine_test

import (
	"context"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/keyenc"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/hsm"
	"cryptoserve/tools/dev/testenv"
	"cryptoserve/tools/dev/testkeys"
)

// failHSM makes a PKCS#11 function return code until the returned function is called.
func (c *residentCluster) failHSM(function string, code uint) (repair func()) {
	file := filepath.Join(c.faults, function)
	c.Check(os.WriteFile(file, fmt.Appendf(nil, "%x", code), 0o600))
	return func() { c.Check(os.Remove(file)) }
}

func TestBackupReportsNameExcludedKeys(t *testing.T) {
	c, ctx := newResidentCluster(t), t.Context()
	_, err := c.Engine.AdoptKey(ctx, c.owner(), adoptSpec("ca"))
	c.Check(err)
	_, err = c.Engine.CreateKey(ctx, c.owner(), engine.KeySpec{Name: "host", Context: "signing", Algorithm: "Ed25519"})
	c.Check(err)
	places := map[string]string{"ca": "pkcs11:object=ca"}
	for _, name := range []string{"gone", "kept"} {
		info, err := c.create(name)
		c.Check(err)
		places[name] = keys.ResidentLabel(info.Versions[0].Wrapped)
	}
	expect := func(report string, list []fleet.ExcludedKey, want ...string) {
		t.Helper()
		var got []string
		for _, k := range list {
			got = append(got, k.Key+":"+k.State)
			failed := k.State == fleet.KeyMissing || k.State == fleet.KeyUnchecked
			if k.Tenant != iam.DefaultTenant || k.Version != 1 || k.Label+k.URI != places[k.Key] ||
				failed != (k.Problem != "") {
				t.Errorf("%s: %+v", report, k)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", report, got, want)
		}
	}
	run, err := c.Engine.CreateBackup(ctx, c.owner(), "")
	c.Check(err)
	expect("backup", c.Engine.ExcludedKeys(c.owner().Subject), "ca:", "gone:", "kept:")

	rehearse := func() []fleet.ExcludedKey {
		found, err := c.Engine.RehearseBackup(ctx, c.owner(), run.Backup, "")
		c.Check(err)
		return found.Report.Excluded
	}
	c.Check(c.hsm.DropKey(ctx, places["gone"]))
	c.Stores.Fail(fault.New(fault.HSMUnavailable, "test", "the helper process exited"))
	expect("rehearsal with a failed store", rehearse(), "ca:unchecked", "gone:missing", "kept:verified")

	c.Stores.Fail(nil)
	repair := c.failHSM("C_Sign", pkcs11.CKR_KEY_FUNCTION_NOT_PERMITTED)
	err = c.hsm.CheckKey(ctx, algs.ECDSAP256, c.version("kept").Wrapped, c.publicKey("kept"))
	if err == nil {
		t.Error("a key that cannot sign passed its test operation")
	}
	repair()

	c.Stores.ReplaceKeys()
	restored, err := c.Engine.RestoreBackup(ctx, c.owner(), run.Backup, fleet.RestoreSpec{Force: true})
	c.Check(err)
	expect("restore", restored.Report.Excluded, "ca:missing", "gone:missing", "kept:verified")
	expect("after the restore", c.Engine.ExcludedKeys(c.owner().Subject), "ca:", "gone:", "kept:")
}

// version returns the active version of a named key.
func (c *residentCluster) version(name string) *keys.Version {
	tenant := c.State.View().Tenant(enginetest.TenantID)
	return tenant.Version(tenant.NamedKey(name).ActiveKey)
}

// publicKey returns the SubjectPublicKeyInfo of a named key's active version.
func (c *residentCluster) publicKey(name string) []byte {
	v := c.version(name)
	spki, err := keyenc.MarshalSPKI(v.Algorithm, v.Public)
	c.Check(err)
	return spki
}

func TestFullHSMAndFailedStoreAffectNoOtherKeys(t *testing.T) {
	c, ctx := newResidentCluster(t), t.Context()
	app := c.CreateApplication(enginetest.TenantID, "signer", engine.ContextSpec{Name: "releases"})
	adopted := adoptSpec("ca")
	adopted.Context = "releases"
	_, err := c.Engine.AdoptKey(ctx, c.owner(), adopted)
	c.Check(err)
	_, err = c.Engine.CreateKey(ctx, c.owner(),
		engine.KeySpec{Name: "own", Context: "releases", Algorithm: "ECDSA-P256", Protection: keys.HSM})
	c.Check(err)
	sign := func(key string) error {
		_, err := c.Engine.Sign(ctx, callOf(subject(app)), &engine.SignRequest{Key: key, Message: []byte("m")})
		return err
	}

	repair := c.failHSM("C_GenerateKeyPair", pkcs11.CKR_DEVICE_MEMORY)
	_, created := c.create("new")
	_, rotated := c.Engine.RotateKey(ctx, c.owner(), "own")
	for _, err := range []error{created, rotated} {
		if c.require(err, fault.Conflict, 1); !errors.Is(err, hsm.ErrFull) {
			t.Errorf("got %v, want ErrFull", err)
		}
	}
	c.Check(errors.Join(sign("own"), sign("ca")))
	repair()

	c.Stores.Fail(fault.New(fault.HSMUnavailable, "test", "the helper process exited"))
	c.require(sign("ca"), fault.HSMUnavailable, 1)
	c.Check(sign("own"))
	_, err = c.create("new")
	c.require(err, fault.Unknown, 2)
	c.Engine.VerifyHSMKeys(ctx)
	if list := c.Engine.LocalHSMKeys(ctx).Unusable; len(list) != 1 || list[0].Key != "ca" {
		t.Errorf("unusable keys: %+v", list)
	}

	c.Stores.Fail(nil)
	c.Check(sign("ca"))
	if c.Engine.VerifyHSMKeys(ctx); c.Engine.UnusableKeysFinding() != nil {
		t.Errorf("after the store recovered: %+v", c.Engine.UnusableKeysFinding())
	}
}

// rsaStores has the same RSA-2048 key pair under every label.
type rsaStores struct {
	enginetest.Stores

	key  *rsa.PrivateKey
	spki []byte
}

func (s *rsaStores) Find(_ context.Context, _, uri string) (keys.StoreKey, error) {
	return keys.StoreKey{
		URI: uri, Type: "RSA 2048", Public: s.spki, Algorithms: []algs.Name{algs.RSAOAEP2048, algs.RSAPSS2048},
	}, nil
}

func (s *rsaStores) Check(_ context.Context, _ keys.AdoptedKey, _ algs.Name, public []byte) error {
	if !slices.Equal(public, s.spki) {
		return fault.New(fault.KeyState, "test", "the key pair was replaced")
	}
	return nil
}

func (s *rsaStores) DecryptOAEP(
	ctx context.Context, k keys.AdoptedKey, name algs.Name, public, ciphertext, label []byte,
) ([]byte, error) {
	if err := s.Check(ctx, k, name, public); err != nil {
		return nil, err
	}
	plaintext, err := rsa.DecryptOAEP(sha256.New(), nil, s.key, ciphertext, label)
	if err != nil {
		return nil, fault.New(fault.DecryptFailed, "test", "invalid ciphertext")
	}
	return plaintext, nil
}

func TestAdoptedKeyDecrypts(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	stores, ctx := new(rsaStores), t.Context()
	n, app := newAdoptionNode(t, func(c *engine.Config) { c.KeyStores = stores })
	var err error
	stores.key = testkeys.RSA(2048, 0)
	stores.spki, err = x509.MarshalPKIXPublicKey(stores.key.Public())
	n.Check(err)
	spec := adoptSpec("inbox")
	spec.Name, spec.Algorithm = "inbox", string(algs.RSAOAEP2048)
	_, err = adoptAs(t, n, spec)
	n.Check(err)

	encrypted, err := n.Engine.KeyEncrypt(ctx, app(),
		&engine.KeyEncryptRequest{Key: "inbox", Plaintext: []byte("hello"), AssociatedData: []byte("label")})
	n.Check(err)
	decrypt := func(label, info string) (engine.SecretResult, error) {
		return n.Engine.KeyDecrypt(ctx, app(), &engine.KeyDecryptRequest{
			Key: "inbox", Ciphertext: encrypted.Ciphertext, AssociatedData: []byte(label), Info: []byte(info),
		})
	}
	if got, err := decrypt("label", ""); err != nil || string(got.Secret) != "hello" || got.KeyID != encrypted.KeyID {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := decrypt("other", ""); !errors.Is(err, fault.DecryptFailed) {
		t.Errorf("another label: %v", err)
	}

	// A newer version that the store has lost does not block the older one.
	first, next := stores.spki, spec
	lost := &rsa.PublicKey{N: new(big.Int).Add(stores.key.N, big.NewInt(2)), E: stores.key.E}
	stores.spki, err = x509.MarshalPKIXPublicKey(lost)
	n.Check(err)
	next.Label = "inbox-2"
	_, err = adoptAs(t, n, next)
	n.Check(err)
	stores.spki = first
	if got, err := decrypt("label", ""); err != nil || got.KeyID != encrypted.KeyID {
		t.Errorf("after losing the newer version: got %+v, %v", got, err)
	}
	if _, err := decrypt("other", ""); !errors.Is(err, fault.KeyState) {
		t.Errorf("a ciphertext that may belong to the lost version: %v", err)
	}

	spec.Name, spec.Algorithm = "signer", string(algs.RSAPSS2048)
	if _, err := adoptAs(t, n, spec); !errors.Is(err, fault.Conflict) {
		t.Errorf("adopting the same key pair for signing: %v", err)
	}
	stores.spki = nil
	if _, err := decrypt("label", ""); !errors.Is(err, fault.KeyState) {
		t.Errorf("a replaced key pair: %v", err)
	}
}

func TestAdoptionRequiresProtocolVersion4(t *testing.T) {
	t.Parallel()
	n := enginetest.Open(t, enginetest.Snapshot{})
	n.Apply(command.CreateCluster{Cluster: entity.Cluster{
		ID: enginetest.ClusterID, MasterKCV: n.Peers.KeyCheckValues().Master, CACertificate: []byte("CA"),
		CAKey: []byte("CA key"), CreatedAt: enginetest.Start, CommandVersion: 3,
	}}, command.CreateTenant{Tenant: entity.Tenant{
		ID: enginetest.TenantID, Name: iam.DefaultTenant, Status: entity.Enabled, CreatedAt: enginetest.Start,
	}})
	n.AddMember(1)
	n.AddUser(entity.User{ID: adopter, Name: "olga", Roles: []entity.Role{entity.Operator, entity.Owner}})
	n.CreateApplication(enginetest.TenantID, "signer", engine.ContextSpec{Name: "signing"})
	applied := n.State.Applied()
	_, planned := n.Engine.PlanAction(t.Context(), enginetest.UserCall(adopter), "key.adopt", "pki/pkcs11:object=ca")
	_, adopted := adoptAs(t, n, adoptSpec("ca"))
	for _, err := range []error{planned, adopted} {
		if !errors.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "cluster finalise 4") {
			t.Errorf("got %v, want a conflict that names the command", err)
		}
	}
	if n.State.Applied() != applied {
		t.Error("a command was proposed that members with protocol version 3 cannot apply")
	}
	_, err := n.Engine.FinalizeVersion(t.Context(), enginetest.UserCall(adopter), 4)
	n.Check(err)
	_, err = adoptAs(t, n, adoptSpec("ca"))
	n.Check(err)
}

// A master key rotation skips resident and adopted keys. A rotation period applies only to a resident key.
func TestAutomaticRotationOfHSMOnlyKeys(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	w, ctx := newClusterFixture(t, func(cfg *engine.Config) { cfg.Masters = &hsmMasterKeys{} }), t.Context()
	w.rotatesMasterKeys()
	sealed := w.newKey(algs.ECDSAP256, keys.Host)
	add := func(name string, blob []byte, days uint16) {
		o := *w.store.View().Tenant(w.tenant).NamedKey(sealed)
		v := *w.version(o.ActiveKey)
		v.ID = keys.NewID(v.Context, [8]byte{name[0]})
		v.KeyName, v.Sealed, v.Wrapped = name, nil, blob
		o.Name, o.ActiveKey, o.Protection, o.Adopted, o.RotationDays = name, v.ID, keys.HSM, v.Adopted(), days
		w.propose(command.CreateKey{NamedKey: o, Version: v})
	}
	add("resident", keys.NewResident(), 0)
	add("scheduled", keys.NewResident(), 30)
	add("adopted", keys.AdoptedKey{Store: enginetest.StoreName, URI: "pkcs11:object=ca"}.Blob(), 30)
	expect := func(want ...uint32) {
		t.Helper()
		w.mustRunTasks()
		for i, name := range []string{sealed, "resident", "scheduled", "adopted"} {
			if got := w.store.View().Tenant(w.tenant).NamedKey(name).Versions; got != want[i] {
				t.Errorf("key %s has %d versions, want %d", name, got, want[i])
			}
		}
	}

	if _, err := w.engine.RotateMasterKey(ctx, w.operator, fleet.RotationSpec{RotateKeys: true}); err != nil {
		t.Fatal(err)
	}
	for range 2 { // generated, then activated
		w.skipAhead(time.Minute)
		w.engine.ReconcileMasterKeys(ctx)
	}
	expect(2, 1, 1, 1)
	w.skipAhead(year)
	expect(2, 1, 2, 1)
}
