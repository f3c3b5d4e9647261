package server_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"os"
	"testing"
	"time"

	"cryptoserve/api/server"
	"cryptoserve/api/wire"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/keywrap"
	"cryptoserve/engine/crypto/vectortest"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/format/upstream"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
	"cryptoserve/tools/dev/testenv"
)

const (
	importsPath   = "/api/v1/key-imports"
	legacyPath    = "/api/v1/legacy-imports"
	createImport  = "POST " + importsPath + ` {"protection":"hsm"}`
	importTransit = "POST " + importsPath + "/" + enginetest.HostImportID + `/transit {"name":"Orders","type":"aes256-gcm96",`
	destroyLegacy = "POST " + legacyPath + `/1/destroy {"reason":"why","force":true}`
)

var importOperations = map[string]operation{
	"createImport": {request: createImport, status: 201, random: []string{"oaep_hash"}, slow: true},
	"listImports":  {prepare: (*fixture).storeImport, request: "GET " + importsPath},
	"dropImport": {
		prepare: (*fixture).storeImport, request: "DELETE " + importsPath + "/import_0123456789abcdef",
		then: []string{"GET " + importsPath},
	},
	"importKey": {
		prepare: (*fixture).wrapSigningKey, status: 201, slow: true,
		request: "POST " + importsPath + "/<.import_id> {" + keyFields +
			`,"wrapped_key":"<wrapped>","public_key":<pem>}`,
	},
	"importTransitKey": {
		prepare: func(f *fixture) { f.vars["wrapped"] = b64(string(f.AddHostImport()(make([]byte, 32)))) },
		request: importTransit + `"derived":true,"convergent_encryption":true,"deletion_allowed":true,` +
			`"min_decryption_version":4,"dry_run":false,"keep_deleted":true,` +
			`"min_encryption_version":4,"source":"vault/transit","source_name":"orders","update":true,"adopt":true,` +
			`"versions":[{"version":3,"created_at":"2020-01-02T03:04:05Z",` +
			`"wrapped_key":"<wrapped>","wrapped_hmac_key":"<wrapped>"},{"version":4,"wrapped_key":"<wrapped>"}]}`,
		significant: []string{"min_decryption_version"},
		then: []string{importTransit + `"derived":true,"convergent_encryption":true,"dry_run":true,` +
			`"versions":[{"version":4,"wrapped_key":"<wrapped>"},{"version":5,"wrapped_key":"<wrapped>"}]}`},
	},
	"importLegacy": {
		prepare: (*fixture).wrapLegacyKeys, status: 201, slow: true, extraFields: `"master":3`,
		request: "POST " + legacyPath + ` {"import_id":"<.import_id>","wrapped_master":"<wrapped>",` +
			`"keys":[{"key_id":"key_user-pii_a1b2c3d4","context":"user-pii","tenant":"t","version":1},` +
			`{"key_id":"key_user-pii_b1b2c3d4","context":"user-pii","tenant":"","version":2}],"hybrid_keys":[<pair>]}`,
		then: []string{"GET " + legacyPath, "POST " + legacyPath + ` {"master":1}`},
	},
	"listLegacyImports": {prepare: (*fixture).storeLegacyImport, request: "GET " + legacyPath},
	"destroyLegacyImport": {
		prepare: (*fixture).storeLegacyImport, request: destroyLegacy, then: []string{"GET " + legacyPath},
	},
	"cancelLegacyDestruction": {
		prepare: (*fixture).storeLegacyImport, setup: []string{destroyLegacy},
		request: "POST " + legacyPath + "/1/cancel-destroy {}", then: []string{"GET " + legacyPath},
	},
}

// storeImport stores a pending import without generating its RSA key pair.
func (f *fixture) storeImport() {
	f.Apply(command.CreateImport{Import: keys.Import{
		ID: "import_0123456789abcdef", Tenant: enginetest.TenantID, Protection: keys.HSM, Hash: algs.SHA256,
		Public: []byte("public"), Wrapped: []byte("wrapped"), CreatedBy: alice, CreatedAt: enginetest.Start,
		ExpiresAt: enginetest.Start + time.Hour.Milliseconds(),
	}})
}

// storeLegacyImport stores an imported master key with one data key that was used.
func (f *fixture) storeLegacyImport() {
	const tenant, at = enginetest.TenantID, enginetest.Start
	f.storeImport()
	f.Apply(command.ImportLegacy{
		Tenant: tenant, Import: "import_0123456789abcdef",
		Masters: []keys.LegacyMaster{
			{Number: 1, Tenant: tenant, KCV: []byte("checksum"), Wrapped: []byte("wrapped"), CreatedAt: at},
		},
		Keys: []keys.LegacyKey{{
			Tenant: tenant, KeyID: "key_user-pii_a1b2c3d4", Context: "user-pii", Master: 1, Number: 1,
			State: keys.Deactivated, CreatedAt: at,
		}},
	}, command.MergeUsage{Usage: []keys.Usage{
		{Key: keys.LegacyUse(1, "user-pii"), Tenant: tenant, Processed: 7,
			LastProcess: at - 90*24*time.Hour.Milliseconds()},
	}})
}

// wrap starts an import and sets <wrapped> to a key that is wrapped for it.
func (f *fixture) wrap(key []byte) {
	f.mustRun(createImport)
	block, _ := pem.Decode([]byte(f.vars[".public_key"]))
	public, err := x509.ParsePKIXPublicKey(block.Bytes)
	f.Check(err)
	wrapped, err := keywrap.Wrap(public.(*rsa.PublicKey), algs.Name(f.vars[".oaep_hash"]), key)
	f.Check(err)
	f.vars["wrapped"] = b64(string(wrapped))
}

func (f *fixture) wrapSigningKey() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	f.Check(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	f.Check(err)
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	f.Check(err)
	f.wrap(private)
	f.vars["pem"] = toJSON(f.tb, string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})))
}

// wrapLegacyKeys prepares the master key and a hybrid key of the engine's sample of upstream CryptoServe.
func (f *fixture) wrapLegacyKeys() {
	text, err := os.ReadFile("../../engine/enginetest/testbed/testdata/original.json")
	f.Check(err)
	var sample struct {
		Master, Salt string
		Pairs        []struct {
			Algorithm, Context string
			KeyID              string         `json:"key_id"`
			Nonce              vectortest.Hex `json:"nonce_hex"`
			Encrypted          []byte         `json:"encrypted_private_key_b64"`
		}
	}
	f.Check(json.Unmarshal(text, &sample))
	f.wrap(upstream.Extract([]byte(sample.Master), []byte(sample.Salt))[:])
	p := sample.Pairs[0]
	f.vars["pair"] = toJSON(f.tb, wire.LegacyPair{
		KeyID: p.KeyID, Context: p.Context, Algorithm: p.Algorithm, Nonce: p.Nonce, EncryptedPrivateKey: p.Encrypted,
		WrapInfo: p.Context + ":v1:sz32",
	})
}

func TestImportDefaultsToHostProtection(t *testing.T) {
	testenv.Slow(t)
	testenv.HeavyUnderRace(t)
	t.Parallel()
	// Each request generates an RSA-3072 key, which has no upper bound on a busy host.
	f := newFixture(t, func(c *server.Config) { c.Limits.KeyTimeout, c.Limits.WriteTimeout = time.Hour, time.Hour })
	for _, body := range []string{"", "{}"} {
		got := decodeResponse[wire.ImportResponse](t, f.do(t, "POST", importsPath, body), http.StatusCreated)
		if got.Protection != "host" {
			t.Errorf("body %q: the protection is %q", body, got.Protection)
		}
	}
}
