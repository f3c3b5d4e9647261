package testbed

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/cluster/state"
	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/service/transit"
	"cryptoserve/tools/dev/testkeys"
)

// KnownVersion is a transit key version whose material a test knows.
type KnownVersion struct {
	Key, Public, HMACKey []byte
	Generated            bool // a key pair that is not marked as imported
}

func KnownSecret(b byte) KnownVersion {
	return KnownVersion{Key: bytes.Repeat([]byte{b}, 32), HMACKey: bytes.Repeat([]byte{^b}, 32)}
}

// knownPairs caches one key pair per algorithm.
var knownPairs sync.Map

func (w *Fixture) KnownPair(name algs.Name) KnownVersion {
	w.T.Helper()
	if v, ok := knownPairs.Load(name); ok {
		return v.(KnownVersion)
	}
	v := KnownSecret(1)
	if name == algs.RSA2048 {
		key := testkeys.RSA(2048, 0)
		v.Public, v.Key = x509.MarshalPKCS1PublicKey(&key.PublicKey), x509.MarshalPKCS1PrivateKey(key)
	} else {
		var err error
		v.Public, v.Key, err = signature.Generate(name)
		w.Check(err)
	}
	first, _ := knownPairs.LoadOrStore(name, v) // a parallel test may already be using another one
	return first.(KnownVersion)
}

// StoreTransitKey stores a transit key with the given versions, as an import does.
func (w *Fixture) StoreTransitKey(name string, t entity.TransitKey, versions ...KnownVersion) {
	w.T.Helper()
	newVersion := func(number int, algorithm algs.Name) keys.Version {
		var id [8]byte
		_, _ = rand.Read(id[:])
		row, _ := algs.Lookup(algorithm)
		return keys.Version{
			ID: keys.NewID(name, id), Tenant: w.Tenant, Context: name, Number: uint32(number), State: keys.Active, // #nosec G115 -- tests pass small values
			Algorithm: algorithm, Bits: row.KeyBits, CreatedAt: w.Now().UnixMilli(),
		}
	}
	cmd := command.CreateTransitKey{Context: entity.Context{
		Tenant: w.Tenant, Name: name, Algorithm: t.Type.Algorithm(), Format: entity.FormatTransit,
		Derivation: entity.Salted, Status: entity.Enabled, Transit: &t,
	}}
	var v keys.Version
	for i, known := range versions {
		v = newVersion(i+1, t.Type.Algorithm())
		v.Imported, v.Public, v.TransitFormat = !known.Generated, known.Public, t.Type.Symmetric()
		if !v.TransitFormat {
			v.KeyName = name
		}
		if i < len(versions)-1 {
			v.State, v.DeactivatedAt = keys.Deactivated, v.CreatedAt
		}
		w.Check(derive.SealMaterial(w.T.Context(), w.HSM, &v, known.Key, known.HMACKey))
		cmd.Versions = append(cmd.Versions, v)
	}
	if !t.Type.Symmetric() {
		row, _ := algs.Lookup(v.Algorithm)
		cmd.NamedKey = &keys.NamedKey{
			Tenant: w.Tenant, Name: name, Context: name, Purpose: keys.PurposeOf(row), Algorithm: row.Name,
			Protection: keys.Host, ActiveKey: v.ID, Versions: v.Number,
		}
		v = newVersion(1, algs.AES256GCM)
		v.Salt = make([]byte, keys.SaltBytes)
		cmd.ContextVersion, cmd.Context.Algorithm, cmd.Context.Format = &v, v.Algorithm, 4
	}
	cmd.Context.ActiveKey, cmd.Context.Versions = v.ID, v.Number
	w.Propose(cmd)
}

// NewTransitUser returns an application that may use every name with the prefix "t-", and the fixture's native contexts.
func (w *Fixture) NewTransitUser() *entity.Application {
	w.T.Helper()
	app, err := w.Engine.Applications.CreateApplication(w.T.Context(), w.Appliance(w.Tenant), applications.ApplicationSpec{
		Name: "transit-user", Grants: w.App.Grants,
		PrefixGrants: []entity.PrefixGrant{{Prefix: "t-", Encrypt: true, Decrypt: true}},
	})
	w.Check(err)
	return app
}

// TransitUseCases returns every transit data operation, named after its method. Encryption, decryption and HMACs use
// the key t-aes, which has one version.
func (w *Fixture) TransitUseCases(s *rbac.Subject) []UseCase {
	w.T.Helper()
	ctx, e := w.T.Context(), w.Engine
	w.StoreTransitKey("t-aes", entity.TransitKey{Type: entity.TransitAES256}, KnownSecret(1))
	w.StoreTransitKey("t-ed", entity.TransitKey{Type: entity.TransitEd25519}, w.KnownPair(algs.Ed25519))
	plain := &transit.Request{Key: "t-aes", Data: []byte("p")}
	sign, code := &transit.SignRequest{Key: "t-ed"}, &transit.HMACRequest{Key: "t-aes"}
	must := func(out transit.Result, err error) []byte {
		w.Check(err)
		return out.Data
	}
	sealed := &transit.Request{Key: "t-aes", Data: must(e.Transit.Encrypt(ctx, CallOf(s), plain))}
	signed, tag := must(e.Transit.Sign(ctx, CallOf(s), sign)), must(e.Transit.HMAC(ctx, CallOf(s), code))
	batchOf := func(in *transit.Request) *transit.BatchRequest {
		return &transit.BatchRequest{Key: in.Key, Items: []transit.Item{{Data: in.Data}}}
	}
	one := func(out transit.Result, err error) (any, error) { return OrNil(len(out.Data) == 0, out), err }
	valid := func(out keyops.VerifyResult, err error) (any, error) { return OrNil(!out.Valid, out), err }
	many := func(out encryption.BatchResult, err error) (any, error) {
		if len(out.Items) == 0 {
			return nil, err
		}
		return OrNil(len(out.Items[0].Data) == 0, out), out.Items[0].Err
	}
	return []UseCase{
		{Name: "TransitEncrypt", Protects: true, Run: func() (any, error) { return one(e.Transit.Encrypt(ctx, CallOf(s), plain)) }},
		{Name: "TransitDecrypt", Process: true, Run: func() (any, error) { return one(e.Transit.Decrypt(ctx, CallOf(s), sealed)) }},
		{Name: "TransitRewrap", Protects: true, Process: true, Run: func() (any, error) {
			return one(e.Transit.Rewrap(ctx, CallOf(s), sealed))
		}},
		{Name: "TransitDataKey", Protects: true, Run: func() (any, error) {
			key, wrapped, err := e.Transit.DataKey(ctx, CallOf(s), plain, 0, true)
			return OrNil(key == nil && wrapped.Data == nil, key), err
		}},
		{Name: "TransitEncryptBatch", Protects: true, Run: func() (any, error) {
			return many(e.Transit.EncryptBatch(ctx, CallOf(s), batchOf(plain)))
		}},
		{Name: "TransitDecryptBatch", Process: true, Run: func() (any, error) {
			return many(e.Transit.DecryptBatch(ctx, CallOf(s), batchOf(sealed)))
		}},
		{Name: "TransitRewrapBatch", Protects: true, Process: true, Run: func() (any, error) {
			return many(e.Transit.RewrapBatch(ctx, CallOf(s), batchOf(sealed)))
		}},
		{Name: "TransitSign", Protects: true, Run: func() (any, error) { return one(e.Transit.Sign(ctx, CallOf(s), sign)) }},
		{Name: "TransitVerify", Run: func() (any, error) { return valid(e.Transit.Verify(ctx, CallOf(s), sign, signed)) }},
		{Name: "TransitHMAC", Protects: true, Run: func() (any, error) { return one(e.Transit.HMAC(ctx, CallOf(s), code)) }},
		{Name: "TransitHMACBatch", Protects: true, Run: func() (any, error) {
			return many(e.Transit.HMACBatch(ctx, CallOf(s), code, [][]byte{nil}))
		}},
		{Name: "TransitVerifyHMAC", Run: func() (any, error) { return valid(e.Transit.VerifyHMAC(ctx, CallOf(s), code, tag)) }},
	}
}

// ImportFixture imports transit keys through one pending import.
type ImportFixture struct {
	*Fixture
	Wrap func([]byte) []byte
}

var ImportedAt = time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)

func ImportedBytes(n uint32, size int) []byte { return bytes.Repeat([]byte{byte(n)}, size) } // #nosec G115 -- tests pass small values

// Request returns an import of the versions first to last. Each key depends only on its version number.
func (w ImportFixture) Request(name string, keyType entity.TransitType, first, last uint32) *transit.Import {
	in := &transit.Import{Import: enginetest.HostImportID, Name: name, Type: keyType}
	for n := first; n <= last; n++ {
		key, hmacKey := ImportedBytes(n, 32), w.Wrap(ImportedBytes(100+n, 32))
		switch keyType {
		case entity.TransitEd25519:
			var err error
			key, err = x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed(key))
			w.Check(err)
		case entity.TransitHMAC:
			key, hmacKey = ImportedBytes(n, 32+int(n)), nil
		default:
		}
		in.Versions = append(in.Versions, transit.ImportVersion{
			Number: n, CreatedAt: ImportedAt, WrappedKey: w.Wrap(key), WrappedHMACKey: hmacKey,
		})
	}
	return in
}

// Imports checks the result of an import, which has the form "{created [added] [unchanged] [skipped] minimum}".
func (w ImportFixture) Imports(in *transit.Import, want string) {
	w.T.Helper()
	res, err := w.Engine.Transit.ImportKey(w.T.Context(), w.Owner(), in)
	got := fmt.Sprintf("{%t %v %v %v %d}", res.Created, res.Added, res.Unchanged, res.Skipped, res.Minimum)
	if err != nil || got != want {
		w.T.Fatalf("got %s and error %v, want %s", got, err, want)
	}
}

// Rejects checks that an import and its dry run fail and change no key version.
func (w ImportFixture) Rejects(in *transit.Import, kind fault.Kind, want string) {
	w.T.Helper()
	before := w.Store.View().Tenant(w.Tenant).Versions()
	for _, in.DryRun = range []bool{true, false} {
		_, err := w.Engine.Transit.ImportKey(w.T.Context(), w.Owner(), in)
		if f, ok := errors.AsType[*fault.Error](err); !ok || f.Kind != kind || !strings.Contains(fmt.Sprint(f.Detail, f.Fields), want) {
			w.T.Errorf("dry run %t: got %v, want %v with %q", in.DryRun, err, kind, want)
		}
	}
	if !reflect.DeepEqual(before, w.Store.View().Tenant(w.Tenant).Versions()) {
		w.T.Errorf("the import that failed with %q changed key versions", want)
	}
}

func (w ImportFixture) Stored(in *transit.Import, number uint32) *keys.Version {
	object := in.Name
	if in.Type.Symmetric() {
		object = ""
	}
	return w.Store.View().Tenant(w.Tenant).VersionNumbered(in.Name, object, number)
}

// UseTransitKeys uses a generated key, an imported key and an imported key pair. It returns a function that checks that
// their output still decrypts and verifies.
func (w *Fixture) UseTransitKeys() (check func()) {
	w.T.Helper()
	ctx, e, app := w.T.Context(), w.Engine, Subject(w.NewTransitManager("transit", "t-"))
	must := func(out transit.Result, err error) []byte {
		w.T.Helper()
		w.Check(err)
		return out.Data
	}
	w.Check(Second(e.Transit.CreateKey(ctx, CallOf(app), transit.KeySpec{Name: "t-generated", Derived: true})))
	w.StoreTransitKey("t-imported", DerivedAES, KnownSecret(1))
	w.StoreTransitKey("t-pair", entity.TransitKey{Type: entity.TransitEd25519}, w.KnownPair(algs.Ed25519))
	// outputs returns deterministic results of version 1, which are equal only if its keys are.
	outputs := func() (all string) {
		for _, name := range []string{"t-generated", "t-imported", "t-pair"} {
			all += string(must(e.Transit.HMAC(ctx, CallOf(app), &transit.HMACRequest{Key: name, Version: 1})))
		}
		return all + string(must(e.Transit.Sign(ctx, CallOf(app), &transit.SignRequest{Key: "t-pair"})))
	}
	before := outputs()
	sealed := []*transit.Request{{Key: "t-generated"}, {Key: "t-imported"}}
	for _, in := range sealed {
		in.Context = []byte("row")
		in.Data = must(e.Transit.Encrypt(ctx, CallOf(app), in))
	}
	return func() {
		w.T.Helper()
		restarted, err := engine.New(engine.Config{HSM: w.HSM, Store: w.Store, AuditLog: w.Audit, Now: w.Now}) // no cached keys
		w.Check(err)
		defer restarted.Close()
		e = restarted
		for _, in := range sealed {
			must(e.Transit.Decrypt(ctx, CallOf(app), in))
		}
		if outputs() != before {
			w.T.Error("the HMACs or signatures of transit keys changed")
		}
	}
}

// ForkedBackup returns a backup of a copy of the state to which commands were applied.
func (w *Fixture) ForkedBackup(commands ...command.Command) *state.Backup {
	w.T.Helper()
	view, db := w.Store.Node.View(), state.New()
	txn := db.Txn(true)
	w.Check(view.EncodeItems(func(item []byte) error { return Second(state.DecodeItems(txn, item)) }))
	for _, c := range commands {
		if out := state.Apply(txn, view.Applied()+1, c); out.Refused != 0 {
			w.T.Fatalf("Apply: got %+v, want the command accepted", out)
		}
	}
	txn.Commit()
	b, err := state.NewBackup(state.NewView(db, view.Applied()), view.Cluster().ID, 1)
	w.Check(err)
	return b
}

// RestoreState restores a backup in place, without rolling access back.
func (w *Fixture) RestoreState(b *state.Backup, useBackupKeys ...string) {
	w.T.Helper()
	propose := func(c command.Command) (command.Outcome, error) { return w.Store.Propose(w.T.Context(), c) }
	options := entity.RestoreOptions{At: w.Now().UnixMilli(), UseBackupKeys: useBackupKeys}
	options.LocalUsage = Keyring(w.Engine).LocalUsage
	w.Check(b.Restore(w.Store.Node.View, options, propose))
}

var (
	PlainAES      = entity.TransitKey{Type: entity.TransitAES256}
	DerivedAES    = entity.TransitKey{Type: entity.TransitAES256, Derived: true}
	ConvergentAES = entity.TransitKey{Type: entity.TransitAES256, Derived: true, Convergent: true}
)

func (w *Fixture) TransitEncrypt(in transit.Request) (transit.Result, error) {
	return w.Engine.Transit.Encrypt(w.T.Context(), w.Call(), &in)
}

func (w *Fixture) TransitDecrypt(in transit.Request) (transit.Result, error) {
	return w.Engine.Transit.Decrypt(w.T.Context(), w.Call(), &in)
}

// TransitSealed encrypts "p" and returns the request that decrypts it.
func (w *Fixture) TransitSealed(in transit.Request) transit.Request {
	w.T.Helper()
	in.Data = []byte("p")
	out, err := w.TransitEncrypt(in)
	w.Check(err)
	in.Data = out.Data
	return in
}

// NewTransitManager returns an application that may manage and use every name with the prefix.
func (w *Fixture) NewTransitManager(name, prefix string) *entity.Application {
	w.T.Helper()
	app, err := w.Engine.Applications.CreateApplication(w.T.Context(), w.Appliance(w.Tenant), applications.ApplicationSpec{
		Name: name, PrefixGrants: []entity.PrefixGrant{{Prefix: prefix, Encrypt: true, Decrypt: true, Manage: true, MaxKeys: 100}},
	})
	w.Check(err)
	return app
}

func NewTransitKeyFixture(t *testing.T, options ...Option) *Fixture {
	t.Helper()
	w := New(t, options...)
	w.App = w.NewTransitManager("manager", "t-")
	return w
}

func (w *Fixture) CreateTransitKey(spec transit.KeySpec) transit.KeyInfo {
	w.T.Helper()
	info, err := w.Engine.Transit.CreateKey(w.T.Context(), w.Call(), spec)
	w.Check(err)
	return info
}

func (w *Fixture) ConfigureTransitKey(name string, in transit.KeyConfig) (transit.KeyInfo, error) {
	return w.Engine.Transit.ConfigureKey(w.T.Context(), w.Call(), name, in)
}

// UseVersion encrypts or signs with a version of a transit key.
func (w *Fixture) UseVersion(key transit.KeyInfo, number uint32) (err error) {
	w.T.Helper()
	var out transit.Result
	if key.Signs {
		out, err = w.Engine.Transit.Sign(w.T.Context(), w.Call(), &transit.SignRequest{Key: key.Name(), Version: number})
	} else {
		out, err = w.TransitEncrypt(transit.Request{Key: key.Name(), Version: number})
	}
	if err == nil && (out.Version != number || w.Store.View().Tenant(w.Tenant).Version(w.Audit.Last.Load().KeyID).Number != number) {
		w.T.Errorf("version %d was not used or not audited: %s", number, out.Data)
	}
	return err
}

// A recovery reserves version numbers, so the numbers of a key or secret can have gaps.

// CreateSigningKey creates a named key in the context "user-pii". Unlike NewKey, it does not depend on the
// session of "owner", which a site restore drops.
func (w *Fixture) CreateSigningKey(name string) {
	w.T.Helper()
	spec := namedkeys.KeySpec{Name: name, Context: "user-pii", Algorithm: string(algs.Ed25519), Protection: keys.Host}
	w.Check(Second(w.Engine.NamedKeys.CreateKey(w.T.Context(), w.UserNamed("creator-"+name, entity.Owner), spec)))
}

// SecretWriter is like WriteSecret, but returns the application.
func (w *Fixture) SecretWriter(value string) *entity.Application {
	w.T.Helper()
	id := w.WriteSecret(value)().Subject.ID
	return w.Store.View().Application(id)
}

// WantSecret checks the value of a version of a secret.
func (w *Fixture) WantSecret(app *entity.Application, ref secrets.Ref, version uint32, want string) {
	w.T.Helper()
	if v, err := w.Engine.Secrets.ReadSecret(w.T.Context(), w.ApplicationCall(app), ref, version); err != nil || string(v.Data.Reveal()) != want {
		w.T.Errorf("version %d of %s is not %q: %v", version, ref.Path, want, err)
	}
}
