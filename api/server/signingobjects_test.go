package server_test

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/server"
	"cryptoserve/api/wire"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

const (
	objectsPath      = "/api/v1/contexts/user-pii/signing-objects"
	signingKeysPath  = "/api/v1/contexts/user-pii/signing-keys"
	createSigningKey = "POST " + signingKeysPath + ` {"algorithm":"Ed25519","protection":"host",` +
		`"nonce":"MDEyMzQ1Njc4OWFiY2RlZg==","private_key":{"label":"web","id":"AQ=="},"public_key":{"label":"web","id":"AQ=="}}`
	storeCertificate = "POST " + objectsPath + ` {"certificate":"<root>","label":"root","id":"Ag=="}`
	objectPath       = "/api/v1/signing-objects/<.object_id>"
)

var signingObjectFields = []string{"object_id", "public_key", "key", "id"}

var signingObjectOperations = map[string]operation{
	"listSigningObjects": {
		prepare: withSigningGrant, setup: []string{storeCertificate}, request: "GET " + objectsPath, random: signingObjectFields,
	},
	"storeCertificate": {prepare: withSigningGrant, request: storeCertificate, random: []string{"object_id"}},
	"labelSigningObject": {
		prepare: withSigningGrant, setup: []string{storeCertificate}, request: "PUT " + objectPath + ` {"label":"ca","id":"Aw=="}`,
		random: []string{"object_id"},
	},
	"deleteSigningObject": {prepare: withSigningGrant, setup: []string{storeCertificate}, request: "DELETE " + objectPath},
	"createSigningKey":    {prepare: withSigningGrant, request: createSigningKey, random: signingObjectFields},
	"createCertificateRequest": {
		request: `POST /api/v1/keys/invoices/certificate-request {"subject":"CN=shop","names":["shop.example"]}`,
		random:  []string{"pem"},
	},
	"storeCertificateChain": {
		prepare: func(f *fixture) { f.vars["chain"] = f.chainFor("invoices", 1) },
		request: `POST /api/v1/keys/invoices/certificates {"pem":"<chain>"}`, random: []string{"object_id"},
	},
	"withdrawVersion": {
		prepare: func(f *fixture) { f.vars["signer"] = f.certify("invoices") },
		request: "POST /api/v1/key-versions/<signer>/withdraw" + withReason,
	},
}

func withSigningGrant(f *fixture) {
	f.vars["root"] = b64(string(rootCertificate()))
	f.setSigningGrants(entity.SigningGrant{Context: "user-pii", MaxKeys: 2})
}

func (f *fixture) setSigningGrants(grants ...entity.SigningGrant) {
	a := f.tenant().Application(f.app.ID)
	patterns := a.PatternGrants()
	patterns.Signing = grants
	f.Apply(command.ChangeApplication{
		Tenant: a.Tenant, Application: a.ID, Team: a.Team, Description: a.Description, Grants: a.Grants, Before: a.Grants,
		Patterns: &patterns,
	})
}

var rootKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

func issueCertificate(name string, serial int64, public crypto.PublicKey) []byte {
	der, err := x509.CreateCertificate(nil, &x509.Certificate{
		SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: name}, DNSNames: []string{name + ".example"},
		NotBefore: time.UnixMilli(enginetest.Start), NotAfter: time.UnixMilli(enginetest.Start).Add(time.Hour),
	}, &x509.Certificate{Subject: pkix.Name{CommonName: "root"}}, public, rootKey)
	if err != nil {
		panic(err)
	}
	return der
}

func rootCertificate() []byte { return issueCertificate("root", 1, rootKey.Public()) }

// pemInJSON returns PEM blocks as the content of a JSON string.
func pemInJSON(kind string, blocks ...[]byte) string {
	var text []byte
	for _, der := range blocks {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})...)
	}
	return strings.Trim(strconv.Quote(string(text)), `"`)
}

// chainFor returns a chain for the active version of an Ed25519 key.
func (f *fixture) chainFor(key string, serial int64) string {
	public := ed25519.PublicKey(f.tenant().Version(f.tenant().NamedKey(key).ActiveKey).Public)
	return pemInJSON("CERTIFICATE", issueCertificate("shop", serial, public), rootCertificate())
}

// certify stores a chain for the active version, and returns the version's ID.
func (f *fixture) certify(key string) string {
	f.tb.Helper()
	f.mustRun("POST /api/v1/keys/" + key + `/certificates {"pem":"` + f.chainFor(key, 1) + `"}`)
	return f.tenant().NamedKey(key).ActiveKey
}

// expectObjects lists the objects one page at a time, and compares their sorted classes and labels.
func (f *fixture) expectObjects(query, want string) {
	f.tb.Helper()
	var got []string
	for after := ""; ; {
		a := f.run("GET "+objectsPath+"?limit=2&"+query+after, withToken(f.token))
		page := decodeResponse[wire.SigningObjectsResponse](f.tb, a, http.StatusOK)
		for _, o := range page.Objects {
			got = append(got, o.Class[:3]+":"+o.Label)
		}
		if after = "&after=" + url.QueryEscape(page.Next); page.Next == "" {
			break
		}
	}
	if slices.Sort(got); strings.Join(got, " ") != want {
		f.tb.Errorf("%s: got %q, want %q", query, got, want)
	}
}

func (f *fixture) expectAs(token, request string, status int, text string) {
	f.tb.Helper()
	if a := f.run(request, withToken(token)); a.StatusCode != status || !strings.Contains(string(a.body), text) {
		f.tb.Errorf("%.200s: %s: %s, want %d with %q", request, a.Status, a.body, status, text)
	}
}

func signingKeyRequest(nonce byte) string {
	return "POST " + signingKeysPath + ` {"algorithm":"ECDSA-P256","nonce":"` + b64(strings.Repeat(string(nonce), 16)) + `"}`
}

func TestSigningObjectLifecycle(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.expectResponse(createSigningKey, http.StatusForbidden, "signing grant")
	withSigningGrant(f)
	pair := decodeResponse[wire.SigningKeyPair](t, f.run(createSigningKey), http.StatusOK)
	private, public := "/api/v1/signing-objects/"+pair.PrivateKey.ObjectID, "/api/v1/signing-objects/"+pair.PublicKey.ObjectID
	key, version := "/api/v1/keys/"+pair.PrivateKey.Key, "/api/v1/key-versions/"+pair.PrivateKey.KeyID
	f.expectResponse(createSigningKey, http.StatusOK, pair.PrivateKey.ObjectID, `"modifiable":true`)
	f.expectResponse(strings.Replace(createSigningKey, "Ed25519", "ECDSA-P256", 1), http.StatusConflict, "new nonce")
	f.expectResponse(strings.Replace(createSigningKey, "Ed25519", "ML-DSA-65", 1), http.StatusBadRequest, "algorithm")
	f.expectResponse(signingKeyRequest('a'), http.StatusOK, `"protection":"hsm"`)
	f.expectResponse(signingKeyRequest('b'), http.StatusForbidden, "max_keys")

	f.expectResponse("PUT "+private+` {"label":"www"}`, http.StatusOK, `"label":"www"`, `"id":"AQ=="`)
	f.expectObjects("id=01", "pri:www pub:web")
	f.expectObjects("label=", "pri: pub:")
	f.expectObjects("object_id="+pair.PublicKey.ObjectID, "pub:web")
	foreign := "/api/v1/signing-objects/" + f.tenant().NamedKey("invoices").ActiveKey + ".private"
	f.expectResponse("PUT "+foreign+` {"label":"mine"}`, http.StatusForbidden, "that it created")
	f.expectResponse("DELETE "+foreign, http.StatusForbidden, "that it created")
	f.expectAs(sessionToken(alice), "DELETE "+private, http.StatusForbidden, "only certificates")

	f.mustRun(storeCertificate, storeCertificate)
	f.expectObjects("class=certificate", "cer:root")
	f.expectResponse("POST "+objectsPath+` {"certificate":"AAAA"}`, http.StatusBadRequest, "X.509")
	if a := f.run("GET "+objectsPath+"?object_id=<.object_id>", f.asNewTenant("acme")); string(bytes.TrimSpace(a.body)) != `{"objects":[]}` {
		t.Errorf("another tenant got %s: %s", a.Status, a.body)
	}
	f.expectAs(sessionToken(alice), "DELETE "+objectPath, http.StatusOK, "")
	f.expectObjects("class=certificate", "")

	for _, steps := range [][2]string{{key + "/disable", key + "/enable"}, {version + "/suspend", version + "/resume"}} {
		f.mustRun("POST " + steps[0])
		f.expectResponse("DELETE "+private, http.StatusConflict, "ask an administrator")
		f.mustRun("POST " + steps[1])
	}
	sign := `POST /api/v1/crypto/sign {"key":"` + pair.PrivateKey.Key + `","message":"AQ=="}`
	f.mustRun(sign, "DELETE "+private, "DELETE "+public)
	f.expectObjects("id=01", "")
	f.expectResponse(sign, http.StatusConflict)
	f.expectResponse(signingKeyRequest('b'), http.StatusForbidden, "max_keys")
	f.mustRun("POST "+version+"/cancel-destroy", sign, "DELETE "+public)
	f.expectObjects("id=01", "pri:www")

	f.mustRun("DELETE " + private)
	v := f.tenant().Version(pair.PrivateKey.KeyID)
	f.Apply(command.DestroyVersion{Tenant: v.Tenant, Key: v.ID, At: v.DestroyAt})
	f.expectResponse("GET "+key, http.StatusNotFound)
	f.expectResponse(createSigningKey, http.StatusConflict, "new nonce")
	f.mustRun(signingKeyRequest('b'))
	f.requireApproval(entity.ActionDestroyKey)
	f.expectResponse("DELETE /api/v1/signing-objects/<.private_key.object_id>", http.StatusForbidden, "requires approval")

	if effects, _ := f.planOf(t, "application.revoke-grant", f.app.ID+"/signing:user-pii"); !strings.Contains(effects, "no longer create") {
		t.Errorf("plan: %s", effects)
	}
	f.expectResponse("GET /api/v1/access?context=user-pii", http.StatusOK, "signing:user-pii", "manage-signing")
	f.setSigningGrants()
	f.expectResponse(`PUT /api/v1/signing-objects/<.private_key.object_id> {"label":"x"}`, http.StatusForbidden)
}

func TestApplicationLeavesOtherKeysAlone(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	withSigningGrant(f)
	v := f.tenant().Version(f.certify("invoices"))
	f.vars["id"] = b64(string(v.ObjectLabel(keys.PrivateKeyObject).ID))
	f.vars["renewed"] = b64(string(issueCertificate("shop", 3, ed25519.PublicKey(v.Public))))
	f.mustRun(createSigningKey, storeCertificate)
	for _, request := range []string{
		strings.Replace(signingKeyRequest('a'), "{", `{"public_key":{"label":"invoices"},`, 1),
		`PUT /api/v1/signing-objects/<.private_key.object_id> {"label":"invoices"}`,
		`PUT /api/v1/signing-objects/<.private_key.object_id> {"label":"invoices.v2"}`,
		`PUT /api/v1/signing-objects/<.private_key.object_id> {"id":"<id>"}`,
		"PUT " + objectPath + ` {"id":"<id>"}`,
		"POST " + objectsPath + ` {"certificate":"<root>","label":"invoices"}`,
	} {
		f.expectResponse(request, http.StatusConflict, "another label and ID")
	}
	f.mustRun("POST " + objectsPath + ` {"certificate":"<renewed>","label":"invoices","id":"<id>"}`)

	store := func(key string, serial int64) string {
		return "POST /api/v1/keys/" + key + `/certificates {"pem":"` + f.chainFor(key, serial) + `"}`
	}
	f.expectAs(f.token, store("invoices", 2), http.StatusForbidden, "that it created")
	own, ownObject := f.vars[".private_key.key"], f.vars[".private_key.object_id"]
	f.certify(own)
	f.expectAs(f.token, store(own, 2), http.StatusOK, "")
	f.mustRun("POST /api/v1/keys/invoices/rotate")
	f.expectAs(f.token, store("invoices", 1), http.StatusOK, "")
	f.expectAs(f.token, store("invoices", 2), http.StatusOK, "")

	relabel := "PUT /api/v1/signing-objects/" + ownObject + ` {"label":"stopped"}`
	f.mustRun(`POST /api/v1/keys {"name":"stopped","context":"user-pii","algorithm":"Ed25519"}`,
		`POST /api/v1/key-versions/<.key_id>/compromise {"reason":"test"}`)
	f.expectAs(f.token, relabel, http.StatusConflict, "the key stopped")
}

func TestMinEncryptionVersionStopsACertifiedVersion(t *testing.T) {
	t.Parallel()
	f := newSigningFixture(t)
	grants := entity.PatternGrants{Prefixes: []entity.PrefixGrant{{Prefix: "t-", Encrypt: true, Manage: true, MaxKeys: 1}}}
	f.Apply(command.ChangeApplication{
		Tenant: f.app.Tenant, Application: f.app.ID, Grants: f.app.Grants, Before: f.app.Grants, Patterns: &grants,
	})
	var err error
	f.seed = new(*f.seed) // other tests share it
	f.token, _, err = f.issuer.IssueAccess(t.Context(), f.tenant().Application(f.app.ID))
	f.Check(err)
	const sign = `POST /api/v1/crypto/sign {"key":"t-a","message":"AQ==","version":1}`
	const list = "GET /api/v1/contexts/t-a/signing-objects?class=private_key&label=t-a"
	f.expectAs(f.token, `POST /v1/transit/keys/t-a {"type":"ed25519"}`, http.StatusOK, "")
	f.certify("t-a")
	f.mustRun("POST /api/v1/keys/t-a/rotate", sign)
	f.expectResponse(list, http.StatusOK, `"version":1`)
	f.expectAs(f.token, `POST /v1/transit/keys/t-a/config {"min_encryption_version":2}`, http.StatusOK, "")
	f.expectResponse(sign, http.StatusConflict)
	f.expectAs(f.token, `POST /v1/transit/sign/t-a {"input":"AQ==","key_version":1}`, http.StatusBadRequest, "min_encryption")
	f.expectResponse(list, http.StatusOK, `"version":2`)
}

func TestCertificateChains(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	store := func(text string) string { return `POST /api/v1/keys/invoices/certificates {"pem":"` + text + `"}` }
	chain := f.chainFor("invoices", 1)
	f.expectAs(f.token, store(chain), http.StatusForbidden, "signing grant")
	f.expectResponse(store(pemInJSON("CERTIFICATE", rootCertificate())), http.StatusBadRequest, "another public key")
	f.expectResponse(store(chain+chain), http.StatusBadRequest, "certificate 3 issued none")
	secret := []byte("a secret that must not be repeated")
	if a := f.run(store(chain + pemInJSON("PRIVATE KEY", secret))); a.StatusCode != http.StatusBadRequest ||
		bytes.Contains(a.body, []byte(b64(string(secret))[:16])) {
		t.Errorf("with a private key: %s: %s", a.Status, a.body)
	}
	f.expectResponse(store(chain), http.StatusOK, `"certified":true`, `"subject":"CN=shop"`, "shop.example")
	f.mustRun(store(f.chainFor("invoices", 2)), "POST /api/v1/keys/invoices/rotate")
	f.expectObjects("class=certificate", "cer:CN=root cer:invoices")
	f.expectObjects("label=invoices.v3", "pri:invoices.v3 pub:invoices.v3")
	f.certify("invoices")
	f.expectObjects("class=certificate", "cer:CN=root cer:invoices cer:invoices.v2")
	f.expectObjects("label=invoices", "cer:invoices pri:invoices pub:invoices")
	old := f.tenant().VersionNumbered("user-pii", "invoices", 2).ID
	f.expectObjects("label=invoices&id="+old[len(old)-16:], "cer:invoices.v2 pri:invoices.v2 pub:invoices.v2")
	root, err := x509.ParseCertificate(rootCertificate())
	f.Check(err)
	f.expectObjects("subject="+keys.Sum(root.RawSubject), "cer:CN=root")
	if effects, _ := f.planOf(t, "cluster.master-key-rotate", ""); !strings.Contains(effects, "invoices v2") {
		t.Errorf("plan: %s", effects)
	}
}

func TestCertifiedVersionsSignUntilStopped(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ stop, undo string }{
		"withdrawn":          {stop: "POST <old>/withdraw"},
		"compromised":        {stop: "POST <old>/compromise" + withReason},
		"suspended":          {"POST <old>/suspend", "POST <old>/resume"},
		"active suspended":   {"POST <new>/suspend", "POST <new>/resume"},
		"scheduled":          {`POST <old>/destroy {"reason":"why","force":true}`, "POST <old>/cancel-destroy"},
		"key disabled":       {"POST /api/v1/keys/invoices/disable", "POST /api/v1/keys/invoices/enable"},
		"below the minimum":  {`PUT /api/v1/keys/invoices/minimum-version {"version":3}`, `PUT /api/v1/keys/invoices/minimum-version {"version":1}`},
		"deactivated before": {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, func(c *server.Config) { c.Vault = &server.VaultConfig{TransitMounts: []string{"transit"}} })
			f.client = f.rawClient(t, true)
			expectSigns := func(number int, want bool) {
				t.Helper()
				for _, request := range []string{
					`POST /api/v1/crypto/sign {"key":"invoices","message":"AQ==","version":%d}`,
					`POST /v1/transit/sign/invoices {"input":"AQ==","key_version":%d}`,
				} {
					a := f.run(fmt.Sprintf(request, number), withToken(f.token))
					if a.StatusCode == http.StatusOK != want || a.StatusCode >= http.StatusInternalServerError {
						t.Errorf(request+": %s: %s", number, a.Status, a.body)
					}
				}
			}
			chain := `POST /api/v1/keys/invoices/certificates {"pem":"` + f.chainFor("invoices", 2) + `"}`
			f.vars["old"] = "/api/v1/key-versions/" + f.certify("invoices")
			if c.stop == "" {
				f.mustRun("POST <old>/deactivate")
			}
			f.mustRun("POST /api/v1/keys/invoices/rotate")
			f.vars["new"] = "/api/v1/key-versions/" + f.vars[".key_id"]
			expectSigns(1, false)
			if c.stop != "" {
				expectSigns(2, true)
				f.expectResponse("POST <old>/deactivate", http.StatusConflict, "withdraw")
				f.expectResponse("GET /api/v1/key-usage", http.StatusOK, `"certified":true`)
				f.mustRun(c.stop)
			}
			f.mustRun(chain)
			expectSigns(2, false)
			if c.undo != "" {
				f.mustRun(c.undo)
				expectSigns(2, true)
			}
		})
	}
}

func TestCertificateRequests(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, c := range []struct {
		algorithm  algs.Name
		protection keys.Protection
		want       x509.SignatureAlgorithm
	}{
		{algs.Ed25519, keys.Host, x509.PureEd25519}, {algs.ECDSAP384, keys.HSM, x509.ECDSAWithSHA384},
		{algs.RSA2048, keys.Host, x509.SHA256WithRSA}, {algs.RSAPSS2048, keys.Host, x509.SHA256WithRSAPSS},
	} {
		a := f.run("POST /api/v1/keys/" + f.addSigningKey(c.algorithm, c.protection) + `/certificate-request ` +
			`{"subject":"CN=shop,O=Example\\, Inc.","names":["*.shop.example","::1","a@shop.example","spiffe://shop/web"]}`)
		block, _ := pem.Decode([]byte(decodeResponse[wire.CertificateRequestResponse](t, a, http.StatusOK).PEM))
		r, err := x509.ParseCertificateRequest(block.Bytes)
		f.Check(err)
		f.Check(r.CheckSignature())
		if r.SignatureAlgorithm != c.want || r.Subject.String() != `CN=shop,O=Example\, Inc.` ||
			len(r.DNSNames) != 1 || len(r.IPAddresses) != 1 || len(r.EmailAddresses) != 1 || len(r.URIs) != 1 {
			t.Errorf("%s: %+v", c.algorithm, r)
		}
	}
	const request = "POST /api/v1/keys/invoices/certificate-request "
	for _, subject := range []string{"shop", "CN=", ",", "CN=a+O=b", `CN=\\41`, "CN=#0c0161", `CN=a\\`} {
		f.expectResponse(request+`{"subject":"`+subject+`"}`, http.StatusBadRequest, `"subject"`)
	}
	f.expectResponse(request+`{"subject":"CN=a","names":["a","b c"]}`, http.StatusBadRequest, "names[1]")
	f.mustRun("POST /api/v1/key-versions/" + f.tenant().NamedKey("invoices").ActiveKey + "/suspend")
	f.expectResponse(request+`{"subject":"CN=a"}`, http.StatusConflict, "suspended")
}

func TestRestoreOfSigningObjects(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const restore = "POST " + backupPath + `/restore {"target":"local","force":true,"reason":"lost"}`
	f.Apply(command.StartHistory{History: 7, At: enginetest.Start})
	empty := f.State.Snapshot()
	withSigningGrant(f)
	certified := f.certify("invoices")
	f.mustRun(createSigningKey, storeCertificate, "POST /api/v1/keys/invoices/rotate", createBackup)
	f.State.Rollback(empty)
	f.Apply(command.StartHistory{History: 8, At: enginetest.Start})
	f.mustRun(restore)
	f.expectObjects("id=01", "pri:web pub:web")
	f.expectObjects("class=certificate", "cer:CN=root cer:invoices cer:root")
	if !f.tenant().Version(certified).KeepsSigning() {
		t.Error("the certification was not restored")
	}
	f.setSigningGrants()
	f.mustRun("POST /api/v1/key-versions/"+certified+"/withdraw", restore)
	if f.tenant().Version(certified).KeepsSigning() || len(f.tenant().Application(f.app.ID).SigningGrants) > 0 {
		t.Error("the restore revived a withdrawn version or a revoked grant")
	}
}
