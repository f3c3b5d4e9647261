package engine_test

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"sync"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/tools/dev/testkeys"
)

// knownVersion is a transit key version whose material a test knows.
type knownVersion struct {
	key, public, hmacKey []byte
	generated            bool // a key pair that is not marked as imported
}

func knownSecret(b byte) knownVersion {
	return knownVersion{key: bytes.Repeat([]byte{b}, 32), hmacKey: bytes.Repeat([]byte{^b}, 32)}
}

// knownPairs caches one key pair per algorithm.
var knownPairs sync.Map

func (w *fixture) knownPair(name algs.Name) knownVersion {
	w.t.Helper()
	if v, ok := knownPairs.Load(name); ok {
		return v.(knownVersion)
	}
	v := knownSecret(1)
	if name == algs.RSA2048 {
		key := testkeys.RSA(2048, 0)
		v.public, v.key = x509.MarshalPKCS1PublicKey(&key.PublicKey), x509.MarshalPKCS1PrivateKey(key)
	} else {
		var err error
		v.public, v.key, err = signature.Generate(name)
		w.check(err)
	}
	first, _ := knownPairs.LoadOrStore(name, v) // a parallel test may already be using another pair
	return first.(knownVersion)
}

// storeTransitKey stores a transit key with the given versions, as an import does.
func (w *fixture) storeTransitKey(name string, t entity.TransitKey, versions ...knownVersion) {
	w.t.Helper()
	newVersion := func(number int, algorithm algs.Name) keys.Version {
		var id [8]byte
		_, _ = rand.Read(id[:])
		row, _ := algs.Lookup(algorithm)
		return keys.Version{
			ID: keys.NewID(name, id), Tenant: w.tenant, Context: name, Number: uint32(number), State: keys.Active,
			Algorithm: algorithm, Bits: row.KeyBits, CreatedAt: w.now().UnixMilli(),
		}
	}
	cmd := command.CreateTransitKey{Context: entity.Context{
		Tenant: w.tenant, Name: name, Algorithm: t.Type.Algorithm(), Format: entity.FormatTransit,
		Derivation: entity.Salted, Status: entity.Enabled, Transit: &t,
	}}
	var v keys.Version
	for i, known := range versions {
		v = newVersion(i+1, t.Type.Algorithm())
		v.Imported, v.Public, v.TransitFormat = !known.generated, known.public, t.Type.Symmetric()
		if !v.TransitFormat {
			v.KeyName = name
		}
		if i < len(versions)-1 {
			v.State, v.DeactivatedAt = keys.Deactivated, v.CreatedAt
		}
		w.check(derive.SealMaterial(w.t.Context(), w.hsm, &v, known.key, known.hmacKey))
		cmd.Versions = append(cmd.Versions, v)
	}
	if !t.Type.Symmetric() {
		row, _ := algs.Lookup(v.Algorithm)
		cmd.NamedKey = &keys.NamedKey{
			Tenant: w.tenant, Name: name, Context: name, Purpose: keys.PurposeOf(row), Algorithm: row.Name,
			Protection: keys.Host, ActiveKey: v.ID, Versions: v.Number,
		}
		v = newVersion(1, algs.AES256GCM)
		v.Salt = make([]byte, keys.SaltBytes)
		cmd.ContextVersion, cmd.Context.Algorithm, cmd.Context.Format = &v, v.Algorithm, 4
	}
	cmd.Context.ActiveKey, cmd.Context.Versions = v.ID, v.Number
	w.propose(cmd)
}

// newTransitUser returns an application that may use every name with the prefix "t-", and the fixture's native contexts.
func (w *fixture) newTransitUser() *entity.Application {
	w.t.Helper()
	app, err := w.engine.CreateApplication(w.t.Context(), w.appliance(w.tenant), iam.ApplicationSpec{
		Name: "transit-user", Grants: w.app.Grants,
		PrefixGrants: []entity.PrefixGrant{{Prefix: "t-", Encrypt: true, Decrypt: true}},
	})
	w.check(err)
	return app
}

// transitUseCases returns every transit data operation, named after its method. Encryption, decryption and HMACs use
// the key t-aes, which has one version.
func (w *fixture) transitUseCases(s *rbac.Subject) []useCase {
	w.t.Helper()
	ctx, e := w.t.Context(), w.engine
	w.storeTransitKey("t-aes", entity.TransitKey{Type: entity.TransitAES256}, knownSecret(1))
	w.storeTransitKey("t-ed", entity.TransitKey{Type: entity.TransitEd25519}, w.knownPair(algs.Ed25519))
	plain := &engine.TransitRequest{Key: "t-aes", Data: []byte("p")}
	sign, code := &engine.TransitSignRequest{Key: "t-ed"}, &engine.TransitHMACRequest{Key: "t-aes"}
	must := func(out engine.TransitResult, err error) []byte {
		w.check(err)
		return out.Data
	}
	sealed := &engine.TransitRequest{Key: "t-aes", Data: must(e.TransitEncrypt(ctx, callOf(s), plain))}
	signed, tag := must(e.TransitSign(ctx, callOf(s), sign)), must(e.TransitHMAC(ctx, callOf(s), code))
	batchOf := func(in *engine.TransitRequest) *engine.TransitBatchRequest {
		return &engine.TransitBatchRequest{Key: in.Key, Items: []engine.TransitItem{{Data: in.Data}}}
	}
	one := func(out engine.TransitResult, err error) (any, error) { return orNil(len(out.Data) == 0, out), err }
	valid := func(out engine.VerifyResult, err error) (any, error) { return orNil(!out.Valid, out), err }
	many := func(out engine.BatchResult, err error) (any, error) {
		if len(out.Items) == 0 {
			return nil, err
		}
		return orNil(len(out.Items[0].Data) == 0, out), out.Items[0].Err
	}
	return []useCase{
		{name: "TransitEncrypt", protects: true, run: func() (any, error) { return one(e.TransitEncrypt(ctx, callOf(s), plain)) }},
		{name: "TransitDecrypt", process: true, run: func() (any, error) { return one(e.TransitDecrypt(ctx, callOf(s), sealed)) }},
		{name: "TransitRewrap", protects: true, process: true, run: func() (any, error) {
			return one(e.TransitRewrap(ctx, callOf(s), sealed))
		}},
		{name: "TransitDataKey", protects: true, run: func() (any, error) {
			key, wrapped, err := e.TransitDataKey(ctx, callOf(s), plain, 0, true)
			return orNil(key == nil && wrapped.Data == nil, key), err
		}},
		{name: "TransitEncryptBatch", protects: true, run: func() (any, error) {
			return many(e.TransitEncryptBatch(ctx, callOf(s), batchOf(plain)))
		}},
		{name: "TransitDecryptBatch", process: true, run: func() (any, error) {
			return many(e.TransitDecryptBatch(ctx, callOf(s), batchOf(sealed)))
		}},
		{name: "TransitRewrapBatch", protects: true, process: true, run: func() (any, error) {
			return many(e.TransitRewrapBatch(ctx, callOf(s), batchOf(sealed)))
		}},
		{name: "TransitSign", protects: true, run: func() (any, error) { return one(e.TransitSign(ctx, callOf(s), sign)) }},
		{name: "TransitVerify", run: func() (any, error) { return valid(e.TransitVerify(ctx, callOf(s), sign, signed)) }},
		{name: "TransitHMAC", protects: true, run: func() (any, error) { return one(e.TransitHMAC(ctx, callOf(s), code)) }},
		{name: "TransitHMACBatch", protects: true, run: func() (any, error) {
			return many(e.TransitHMACBatch(ctx, callOf(s), code, [][]byte{nil}))
		}},
		{name: "TransitVerifyHMAC", run: func() (any, error) { return valid(e.TransitVerifyHMAC(ctx, callOf(s), code, tag)) }},
	}
}
