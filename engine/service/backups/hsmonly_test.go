package backups_test

import (
	"context"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"math/big"
	"slices"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/masterkeys"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/service/users"
	"cryptoserve/hsm"
	"cryptoserve/tools/dev/testenv"
	"cryptoserve/tools/dev/testkeys"
)

func TestBackupReportsNameExcludedKeys(t *testing.T) {
	c, ctx := testbed.NewResidentCluster(t), t.Context()
	_, err := c.Engine.NamedKeys.AdoptKey(ctx, c.Owner(), testbed.AdoptSpec("ca"))
	c.Check(err)
	_, err = c.Engine.NamedKeys.CreateKey(ctx, c.Owner(), namedkeys.KeySpec{Name: "host", Context: "signing", Algorithm: "Ed25519"})
	c.Check(err)
	places := map[string]string{"ca": "pkcs11:object=ca"}
	for _, name := range []string{"gone", "kept"} {
		info, err := c.Create(name)
		c.Check(err)
		places[name] = keys.ResidentLabel(info.Versions[0].Wrapped)
	}
	expect := func(report string, list []backups.ExcludedKey, want ...string) {
		t.Helper()
		var got []string
		for _, k := range list {
			got = append(got, k.Key+":"+k.State)
			failed := k.State == backups.KeyMissing || k.State == backups.KeyUnchecked
			if k.Tenant != users.DefaultTenant || k.Version != 1 || k.Label+k.URI != places[k.Key] ||
				failed != (k.Problem != "") {
				t.Errorf("%s: got %+v, want default tenant, version 1 at %q, problem = %t",
					report, k, places[k.Key], failed)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", report, got, want)
		}
	}
	run, err := c.Engine.Backups.CreateBackup(ctx, c.Owner(), "")
	c.Check(err)
	expect("backup", c.Engine.Backups.ExcludedKeys(c.Owner().Subject), "ca:", "gone:", "kept:")

	rehearse := func() []backups.ExcludedKey {
		found, err := c.Engine.Backups.RehearseBackup(ctx, c.Owner(), run.Backup, backups.RestoreSpec{})
		c.Check(err)
		return found.Report.Excluded
	}
	c.Check(c.HSM.DropKey(ctx, places["gone"]))
	c.Stores.Fail(fault.New(fault.HSMUnavailable, "test", "the helper process exited"))
	expect("rehearsal with a failed store", rehearse(), "ca:unchecked", "gone:missing", "kept:verified")

	c.Stores.Fail(nil)
	repair := c.FailHSM("C_Sign", pkcs11.CKR_KEY_FUNCTION_NOT_PERMITTED)
	err = c.HSM.CheckKey(ctx, algs.ECDSAP256, c.Version("kept").Wrapped, c.PublicKey("kept"))
	if err == nil {
		t.Error("a key that cannot sign passed its test operation")
	}
	repair()

	c.Stores.ReplaceKeys()
	restored, err := c.Engine.Backups.RestoreBackup(ctx, c.Owner(), run.Backup, backups.RestoreSpec{Force: true})
	c.Check(err)
	expect("restore", restored.Report.Excluded, "ca:missing", "gone:missing", "kept:verified")
	expect("after the restore", c.Engine.Backups.ExcludedKeys(c.Owner().Subject), "ca:", "gone:", "kept:")
}

func TestFullHSMAndFailedStoreAffectNoOtherKeys(t *testing.T) {
	c, ctx := testbed.NewResidentCluster(t), t.Context()
	app := c.CreateApplication(enginetest.TenantID, "signer", contexts.ContextSpec{Name: "releases"})
	adopted := testbed.AdoptSpec("ca")
	adopted.Context = "releases"
	_, err := c.Engine.NamedKeys.AdoptKey(ctx, c.Owner(), adopted)
	c.Check(err)
	_, err = c.Engine.NamedKeys.CreateKey(ctx, c.Owner(),
		namedkeys.KeySpec{Name: "own", Context: "releases", Algorithm: "ECDSA-P256", Protection: keys.HSM})
	c.Check(err)
	sign := func(key string) error {
		_, err := c.Engine.KeyOps.Sign(ctx, testbed.CallOf(testbed.Subject(app)), &keyops.SignRequest{Key: key, Message: []byte("m")})
		return err
	}

	repair := c.FailHSM("C_GenerateKeyPair", pkcs11.CKR_DEVICE_MEMORY)
	_, created := c.Create("new")
	_, rotated := c.Engine.NamedKeys.RotateKey(ctx, c.Owner(), "own")
	for _, err := range []error{created, rotated} {
		if c.Require(err, fault.Conflict, 1); !errors.Is(err, hsm.ErrFull) {
			t.Errorf("got %v, want ErrFull", err)
		}
	}
	c.Check(errors.Join(sign("own"), sign("ca")))
	repair()

	c.Stores.Fail(fault.New(fault.HSMUnavailable, "test", "the helper process exited"))
	c.Require(sign("ca"), fault.HSMUnavailable, 1)
	c.Check(sign("own"))
	_, err = c.Create("new")
	c.Require(err, fault.Unknown, 2)
	c.Engine.HSMKeys.VerifyHSMKeys(ctx)
	if list := c.Engine.HSMKeys.LocalHSMKeys(ctx).Unusable; len(list) != 1 || list[0].Key != "ca" {
		t.Errorf("unusable keys: %+v", list)
	}

	c.Stores.Fail(nil)
	c.Check(sign("ca"))
	if c.Engine.HSMKeys.VerifyHSMKeys(ctx); c.Engine.HSMKeys.UnusableKeysFinding() != nil {
		t.Errorf("after the store recovered: %+v", c.Engine.HSMKeys.UnusableKeysFinding())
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
	n, app := testbed.NewAdoptionNode(t, func(c *engine.Config) { c.HSMKeys.KeyStores = stores })
	var err error
	stores.key = testkeys.RSA(2048, 0)
	stores.spki, err = x509.MarshalPKIXPublicKey(stores.key.Public())
	n.Check(err)
	spec := testbed.AdoptSpec("inbox")
	spec.Name, spec.Algorithm = "inbox", string(algs.RSAOAEP2048)
	_, err = testbed.AdoptAs(t, n, spec)
	n.Check(err)

	encrypted, err := n.Engine.KeyOps.KeyEncrypt(ctx, app(),
		&keyops.KeyEncryptRequest{Key: "inbox", Plaintext: []byte("hello"), AssociatedData: []byte("label")})
	n.Check(err)
	decrypt := func(label, info string) (keyuse.SecretResult, error) {
		return n.Engine.KeyOps.KeyDecrypt(ctx, app(), &keyops.KeyDecryptRequest{
			Key: "inbox", Ciphertext: encrypted.Ciphertext, AssociatedData: []byte(label), Info: []byte(info),
		})
	}
	if got, err := decrypt("label", ""); err != nil || string(got.Secret) != "hello" || got.KeyID != encrypted.KeyID {
		t.Errorf("decrypt: got %+v, %v, want hello under key %s", got, err, encrypted.KeyID)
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
	_, err = testbed.AdoptAs(t, n, next)
	n.Check(err)
	stores.spki = first
	if got, err := decrypt("label", ""); err != nil || got.KeyID != encrypted.KeyID {
		t.Errorf("after losing the newer version: got %+v, %v", got, err)
	}
	if _, err := decrypt("other", ""); !errors.Is(err, fault.KeyState) {
		t.Errorf("a ciphertext that may belong to the lost version: %v", err)
	}

	spec.Name, spec.Algorithm = "signer", string(algs.RSAPSS2048)
	if _, err := testbed.AdoptAs(t, n, spec); !errors.Is(err, fault.Conflict) {
		t.Errorf("adopting the same key pair for signing: %v", err)
	}
	stores.spki = nil
	if _, err := decrypt("label", ""); !errors.Is(err, fault.KeyState) {
		t.Errorf("a replaced key pair: %v", err)
	}
}

// A master key rotation skips resident and adopted keys. A rotation period applies only to a resident key.
func TestAutomaticRotationOfHSMOnlyKeys(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	w, ctx := testbed.NewClusterFixture(t, func(cfg *engine.Config) { cfg.Nodes.MasterKeys = &testbed.HSMMasterKeys{} }), t.Context()
	w.RotatesMasterKeys()
	sealed := w.NewKey(algs.ECDSAP256, keys.Host)
	add := func(name string, blob []byte, days uint16) {
		o := *w.Store.View().Tenant(w.Tenant).NamedKey(sealed)
		v := *w.Version(o.ActiveKey)
		v.ID = keys.NewID(v.Context, [8]byte{name[0]})
		v.KeyName, v.Sealed, v.Wrapped = name, nil, blob
		o.Name, o.ActiveKey, o.Protection, o.Adopted, o.RotationDays = name, v.ID, keys.HSM, v.Adopted(), days
		w.Propose(command.CreateKey{NamedKey: o, Version: v})
	}
	add("resident", keys.NewResident(), 0)
	add("scheduled", keys.NewResident(), 30)
	add("adopted", keys.AdoptedKey{Store: enginetest.StoreName, URI: "pkcs11:object=ca"}.Blob(), 30)
	expect := func(want ...uint32) {
		t.Helper()
		w.MustRunTasks()
		for i, name := range []string{sealed, "resident", "scheduled", "adopted"} {
			if got := w.Store.View().Tenant(w.Tenant).NamedKey(name).Versions; got != want[i] {
				t.Errorf("key %s has %d versions, want %d", name, got, want[i])
			}
		}
	}

	if _, err := w.Engine.MasterKeys.RotateMasterKey(ctx, testbed.Forced(w.Operator), masterkeys.RotationSpec{RotateKeys: true}); err != nil {
		t.Fatal(err)
	}
	for range 2 { // generated, then activated
		w.SkipAhead(time.Minute)
		w.Engine.MasterKeys.ReconcileMasterKeys(ctx)
	}
	expect(2, 1, 1, 1)
	w.SkipAhead(testbed.Year)
	expect(2, 1, 2, 1)
}
