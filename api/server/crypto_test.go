package server_test

import (
	"bytes"
	"encoding/base64"
	"net/http"
	"strings"
	"testing"
)

// In the bodies of operations, "YQ==" is the base64 encoding of "a", "bQ==" of "m", and so on.
const (
	postCrypto   = "POST /api/v1/crypto/"
	encryptHello = postCrypto + `encrypt {"plaintext":"aGVsbG8=","context":"user-pii","associated_data":"YQ=="}`
	ciphertextIn = ` {"ciphertext":"<.ciphertext>","context":"user-pii","associated_data":"YQ=="}`
	decryptLast  = postCrypto + "decrypt" + ciphertextIn
	batchOfLast  = ` {"context":"user-pii","items":[{"ciphertext":"<.ciphertext>","associated_data":"YQ==",` +
		`"reference":"r"}]}`
	dataKeyIn  = ` {"context":"user-pii","associated_data":"YQ==","bytes":16}`
	rotatePII  = "POST /api/v1/contexts/user-pii/rotate {}"
	messageKey = postCrypto + `message-key {"context":"user-pii","messages":7}`
)

// warnOnAlgorithm lets requests in user-pii name any algorithm, at the cost of a warning.
const warnOnAlgorithm = `PUT /api/v1/contexts/user-pii {"revision":0,"algorithm_policy":{"enforcement":"warn"}}`

// warnAlways adds a warning to every operation with a key.
const warnAlways = `POST /api/v1/policies {"name":"advice","expression":"false","message":"a warning",` +
	`"enforcement":"warn"}`

var dataOperations = map[string]operation{
	"encrypt": {
		setup: []string{warnOnAlgorithm},
		request: postCrypto + `encrypt {"plaintext":"cA==","context":"user-pii","associated_data":"YQ==",` +
			`"usage":"at_rest",` +
			`"algorithm":"AES-128-GCM"}`,
		then: []string{decryptLast, postCrypto + `encrypt {"plaintext":"","context":"user-pii","usage":"unknown"}`},
	},
	"decrypt": {
		setup: []string{encryptHello, rotatePII}, request: decryptLast, significant: []string{"associated_data"},
	},
	"rewrap": {
		setup: []string{encryptHello, rotatePII, warnAlways}, request: postCrypto + "rewrap" + ciphertextIn,
		then: []string{decryptLast},
	},
	"encryptBatch": {
		setup: []string{warnOnAlgorithm},
		request: postCrypto + `batch/encrypt {"context":"user-pii","usage":"at_rest","algorithm":"AES-128-GCM",` +
			`"items":[{"plaintext":"cA==","associated_data":"YQ==","reference":"r"}]}`,
	},
	"decryptBatch": {setup: []string{encryptHello}, request: postCrypto + "batch/decrypt" + batchOfLast},
	"rewrapBatch":  {setup: []string{encryptHello, rotatePII}, request: postCrypto + "batch/rewrap" + batchOfLast},
	"dataKey": {
		setup: []string{warnAlways}, request: postCrypto + "datakey" + dataKeyIn, then: []string{decryptLast},
		random: []string{"plaintext"},
	},
	"dataKeyWrapped": {
		setup: []string{warnAlways}, request: postCrypto + "datakey/wrapped" + dataKeyIn, then: []string{decryptLast},
		random: []string{"plaintext"},
	},
	"messageKey": {setup: []string{warnAlways}, request: messageKey, random: []string{"head", "key"}},
	"openMessageKey": {
		setup:   []string{messageKey, rotatePII},
		request: postCrypto + `message-key/open {"context":"user-pii","head":"<.head>","messages":5}`,
		random:  []string{"key"},
	},
}

const (
	// signed is a SHA-512 digest with the options of Ed25519ph.
	signed = `"key":"invoices","prehashed":true,"hash":"SHA-512","signature_format":"raw",` +
		`"message":"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=="`
	sign        = postCrypto + "sign {" + signed + "}"
	verify      = postCrypto + "verify {" + signed + `,"signature":"<.signature>","key_id":"<.key_id>"}`
	tagged      = `"key":"tags","message":"bQ==","customization":"Yw==","output_bytes":20`
	computeMAC  = postCrypto + "mac {" + tagged + "}"
	verifyMAC   = postCrypto + "mac/verify {" + tagged + `,"mac":"<.mac>","key_id":"<.key_id>"}`
	encapsulate = postCrypto + `kem/encapsulate {"key":"capsules"}`
	decapsulate = postCrypto + `kem/decapsulate {"key":"capsules","key_id":"<capsules-1>","ciphertext":"<.ciphertext>"}`
	keyEncrypt  = postCrypto + `key/encrypt {"key":"letters","plaintext":"cA==","info":"aQ==","associated_data":"YQ=="}`
	keyDecrypt  = postCrypto + `key/decrypt {"key":"letters","key_id":"<letters-1>","ciphertext":"<.ciphertext>",` +
		`"info":"aQ==","associated_data":"YQ=="}`
)

var keyUseOperations = map[string]operation{
	"sign": {
		setup:   []string{warnAlways, `POST /api/v1/keys {"name":"pq","context":"user-pii","algorithm":"ML-DSA-44"}`},
		request: sign, extraFields: `"signature_context":"Yw=="`, random: []string{"signature"},
		then: []string{
			verify, postCrypto + `sign {"key":"pq","message":"bQ==","signature_context":"Yw=="}`,
			postCrypto + `verify {"key":"pq","message":"bQ==","signature":"<.signature>","signature_context":"Yw=="}`,
			postCrypto + `verify {"key":"pq","message":"bQ==","signature":"<.signature>"}`,
		},
	},
	"verify": {
		setup: []string{sign}, request: verify, extraFields: `"jws":"j","signature_context":"Yw=="`,
		significant: []string{"prehashed"}, random: []string{"jws"},
		then: []string{
			postCrypto + `sign {"key":"invoices","message":"bQ==","signature_format":"jws"}`,
			postCrypto + `verify {"key":"invoices","message":"bQ==","signature_format":"jws","jws":"<.jws>"}`,
		},
	},
	"mac": {
		setup: []string{warnAlways}, request: computeMAC, extraFields: `"version":1`, then: []string{verifyMAC},
		random: []string{"mac"},
	},
	"macBatch": {
		setup: []string{warnAlways, "POST /api/v1/keys/tags/rotate"}, random: []string{"mac"},
		request: postCrypto + `batch/mac {"key":"tags","version":1,"customization":"Yw==","output_bytes":20,` +
			`"items":[{"reference":"r","message":"bQ=="},{"message":""}]}`,
	},
	"verifyMAC": {
		setup: []string{computeMAC}, request: verifyMAC, extraFields: `"version":1`,
		significant: []string{"customization", "output_bytes"},
	},
	"encapsulate": {setup: []string{warnAlways}, request: encapsulate, random: []string{"shared_secret"}},
	"decapsulate": {
		setup: []string{encapsulate, "POST /api/v1/keys/capsules/rotate", warnAlways}, request: decapsulate,
		significant: []string{"key_id"}, random: []string{"shared_secret"},
	},
	"agree": {
		setup: []string{"POST /api/v1/keys/handshakes/rotate", "GET /api/v1/keys/handshakes/public", warnAlways},
		request: postCrypto + `agree {"key":"handshakes","key_id":"<handshakes-1>","peer_public_key":"<.public_key>",` +
			`"salt":"cw==","info":"aQ==","bytes":48}`,
		extraFields: `"peer_public_key_pem":"P"`, significant: []string{"key_id", "salt", "info", "bytes"},
		random: []string{"derived_key"},
	},
	"keyEncrypt": {setup: []string{warnAlways}, request: keyEncrypt, then: []string{keyDecrypt}},
	"keyDecrypt": {
		setup: []string{keyEncrypt, "POST /api/v1/keys/letters/rotate"}, request: keyDecrypt,
		significant: []string{"info", "associated_data"},
		then:        []string{strings.Replace(keyDecrypt, "<letters-1>", "<invoices-1>", 1)},
	},
}

// secret16 is a secret of the minimum length.
const secret16 = `"secret":"MDEyMzQ1Njc4OWFiY2RlZg=="`

var computeOperations = map[string]operation{
	"hash": {request: postCrypto + `hash {"data":"ZA==","algorithm":"SHAKE128","output_bytes":17}`},
	"deriveKey": {
		request: postCrypto + `kdf {"algorithm":"HKDF-SHA256",` + secret16 +
			`,"salt":"dA==","info":"aQ==","output_bytes":19}`,
		extraFields: `"label":"bA==","context":"Yw==",` +
			`"cost":{"iterations":1,"memory_kib":2,"time":3,"parallelism":4,"n":5,"r":6,"p":7}`,
		then: []string{
			postCrypto + `kdf {"algorithm":"KBKDF-HMAC-SHA256",` + secret16 +
				`,"label":"bA==","context":"Yw==","output_bytes":16}`,
			passwordKDF + `"PBKDF2-SHA256","cost":{"iterations":1001}}`,
			passwordKDF + `"Argon2id","cost":{"memory_kib":8192,"time":1,"parallelism":2}}`,
			passwordKDF + `"scrypt","cost":{"n":1024,"r":8,"p":2}}`,
		},
	},
	"random": {request: postCrypto + `random {"bytes":6}`, random: []string{"random"}},
	"hashPassword": {
		request: postCrypto + `password/hash {"password":"pässword","algorithm":"PBKDF2-SHA512"}`,
		then:    []string{postCrypto + `password/verify {"password":"pässword","hash":"<.hash>"}`},
		random:  []string{"hash"}, slow: true,
	},
	"verifyPassword": {
		prepare: func(f *fixture) { f.vars["hash"] = f.tenant().User(alice).Password },
		request: postCrypto + `password/verify {"password":"` + userPassword + `","hash":"<hash>"}`,
	},
}

const passwordKDF = postCrypto + `kdf {` + secret16 + `,"salt":"MDEyMzQ1Njc=","output_bytes":16,"algorithm":`

// TestSecretsMatch compares the secrets that two operations must both return.
func TestSecretsMatch(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for field, c := range map[string]struct {
		first, second string
		length        int
	}{
		".plaintext":     {postCrypto + "datakey" + dataKeyIn, decryptLast, 16},
		".shared_secret": {encapsulate, decapsulate, 32},
		".key":           {messageKey, dataOperations["openMessageKey"].request, 32},
	} {
		f.mustRun(c.first)
		want := f.vars[field]
		delete(f.vars, field)
		f.mustRun(c.second)
		if got := f.vars[field]; got != want || len(got) != base64.StdEncoding.EncodedLen(c.length) {
			t.Errorf("%s is %q, then %q", field, want, got)
		}
	}
}

func TestAgreeAcceptsPEM(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustRun("GET /api/v1/keys/handshakes/public")
	const agree = postCrypto + `agree {"key":"handshakes",`
	raw := f.run(agree + `"peer_public_key":"<.public_key>"}`)
	encoded := f.run(agree + `"peer_public_key_pem":` + toJSON(t, f.vars[".pem"]) + "}")
	if raw.StatusCode != http.StatusOK || !bytes.Equal(raw.body, encoded.body) {
		t.Errorf("%s differs from %s", encoded.body, raw.body)
	}
}
