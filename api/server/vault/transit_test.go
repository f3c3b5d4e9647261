package vault_test

import (
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/tools/dev/testenv"
)

// object returns a JSON object with the given names and values.
func object(pairs ...any) string {
	members := map[string]any{}
	for i := 0; i < len(pairs); i += 2 {
		members[pairs[i].(string)] = pairs[i+1]
	}
	text, _ := json.Marshal(members)
	return string(text)
}

func batch(items ...string) string { return `{"batch_input":[` + strings.Join(items, ",") + `]}` }

func TestEncryptCreatesTheKey(t *testing.T) {
	f := newTransitFixture(t)
	row, bound := b64("row"), b64("bound")
	ciphertext := f.do("POST", "transit/encrypt/app", object("plaintext", b64("hi")+"\n", "context", row,
		"associated_data", bound, "key_version", "0", "name", "app")).want(200).is("data.key_version", "1").text("data.ciphertext")
	f.do("GET", "transit/keys/app", "").want(200).is("data.derived", "true").is("data.type", "aes256-gcm96")
	f.do("POST", "transit/decrypt/app", object("ciphertext", ciphertext+"\n", "context", row, "associated_data", bound)).
		want(200).is("data.plaintext", b64("hi"))
	f.do("POST", "transit/decrypt/app", object("ciphertext", ciphertext, "context", row)).want(400).is("errors.0", "decryption failed")

	f.do("POST", "transit/encrypt/app-batch", batch(`{"plaintext":""}`)).want(200)
	f.do("GET", "transit/keys/app-batch", "").want(200).is("data.derived", "false")
	// A key that is not derived would silently ignore the second item's context.
	f.do("POST", "transit/encrypt/app-mixed", batch(hello, object("plaintext", "", "context", row))).want(400, "context is required")
	f.do("POST", "transit/encrypt/app-pair", `{"plaintext":"","type":"ed25519"}`).want(400, "type must be")

	f.loginWithPrefix("user", entity.PrefixGrant{Prefix: "app", Encrypt: true})
	f.do("POST", "transit/encrypt/app-new", hello).want(400, "does not exist and cannot be created")
}

// TestLargeMessage covers the early release of the request body, which must not precede the creation of the key.
func TestLargeMessage(t *testing.T) {
	f := newTransitFixture(t)
	plaintext := b64(strings.Repeat("large", 20_000))
	ciphertext := f.do("POST", "transit/encrypt/app", object("plaintext", plaintext, "type", "aes128-gcm96")).want(200).
		text("data.ciphertext")
	f.do("POST", "transit/decrypt/app", object("ciphertext", ciphertext)).want(200).is("data.plaintext", plaintext)
	f.do("GET", "transit/keys/app", "").want(200).is("data.type", "aes128-gcm96")
}

func TestKeyLifecycle(t *testing.T) {
	f := newTransitFixture(t)
	f.do("POST", "transit/keys/app", `{"type":"aes128-gcm96","exportable":false}`).want(200).is("data.latest_version", "1")
	f.do("POST", "transit/keys/app", "").want(200).is("data.type", "aes128-gcm96").is("data.supports_encryption", "true")
	key := f.do("POST", "transit/datakey/plaintext/app", `{"bits":"512"}`).want(200)
	old := object("ciphertext", key.text("data.ciphertext"))
	if wrapped := f.do("POST", "transit/datakey/wrapped/app", "").want(200); wrapped.get("data.plaintext") != nil ||
		len(key.text("data.plaintext")) != 88 {
		t.Errorf("data keys: %s, %s", wrapped.Body, key.Body)
	}
	f.do("POST", "transit/keys/app/rotate", "").want(200).is("data.latest_version", "2").text("data.keys.1")
	fresh := f.do("POST", "transit/rewrap/app", old).want(200).is("data.key_version", "2").text("data.ciphertext")
	f.do("POST", "transit/keys/app/config", `{"min_decryption_version":"2","auto_rotate_period":"25h"}`).want(200).
		is("data.min_decryption_version", "2").is("data.auto_rotate_period", "90000")
	f.do("POST", "transit/decrypt/app", old).want(400)
	f.do("POST", "transit/decrypt/app", object("ciphertext", fresh)).want(200).is("data.plaintext", key.text("data.plaintext"))

	f.do("DELETE", "transit/keys/app", "").want(400, "deletion_allowed")
	f.do("POST", "transit/keys/app/config", `{"deletion_allowed":true}`).want(200).is("data.min_decryption_version", "2")
	f.do("DELETE", "transit/keys/app", "").want(204)
	f.do("GET", "transit/keys/app", "").want(404, `{"errors":[]}`)
	f.do("POST", "transit/encrypt/app", hello).want(200).is("data.key_version", "1")
}

func TestBatchAboveTheEngineLimit(t *testing.T) {
	f := newTransitFixture(t)
	items := make([]string, encryption.MaxBatch+2)
	for i := range items {
		items[i] = object("plaintext", b64(strconv.Itoa(i)), "reference", "r\""+strconv.Itoa(i))
	}
	items[1] = `{"plaintext":"!","reference":"bad"}`
	encrypted := f.do("POST", "transit/encrypt/app", batch(items...)).want(400).is("data.batch_results.1.reference", "bad")
	for i, result := range encrypted.get("data.batch_results").([]any) {
		text, _ := json.Marshal(result)
		items[i] = string(text)
	}
	items[2] = `{"ciphertext":"junk"}`
	decrypted := f.do("POST", "transit/decrypt/app", batch(items...)).want(400).get("data.batch_results").([]any)
	if len(decrypted) != len(items) {
		t.Fatalf("%d results", len(decrypted))
	}
	for i, result := range decrypted {
		got := result.(map[string]any)
		if failed := got["error"] != nil; failed != (i == 1 || i == 2) ||
			!failed && (got["plaintext"] != b64(strconv.Itoa(i)) || got["reference"] != "r\""+strconv.Itoa(i)) {
			t.Fatalf("item %d: %v", i, got)
		}
	}
	partial := func(items ...string) string { return `{"partial_failure_response_code":"207",` + batch(items...)[1:] }
	f.do("POST", "transit/decrypt/app", partial(items[0], items[2])).want(207)
	f.do("POST", "transit/decrypt/app", partial(items[2])).want(400)
	f.do("POST", "transit/rewrap/app", batch(items[0], items[2])).want(200).text("data.batch_results.1.error")
}

func TestBatchResponseIsLimited(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	f := newTransitFixture(t)
	_, err := f.Engine.Contexts.CreateContext(t.Context(), f.Call(), contexts.ContextSpec{Name: "app", Algorithm: algs.AES256GCMMLKEM1024})
	f.Check(err)
	f.do("POST", "transit/encrypt/app", batch(slices.Repeat([]string{hello}, 5000)...)).want(413, "split the batch")
}

func TestSignAndVerify(t *testing.T) {
	f := newTransitFixture(t)
	key := f.do("POST", "transit/keys/app", `{"type":"ecdsa-p384"}`).want(200).is("data.keys.1.name", "P-384")
	block, _ := pem.Decode([]byte(key.text("data.keys.1.public_key")))
	public, err := x509.ParsePKIXPublicKey(block.Bytes)
	f.Check(err)
	digest := sha256.Sum256([]byte("hi"))
	signature := f.do("POST", "transit/sign/app/sha2-256", object("input", digest[:], "prehashed", true,
		"signature_algorithm", "pkcs1v15", "key_version", "0")).want(200).text("data.signature")
	der, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(signature, "vault:v1:"))
	if err != nil || !ecdsa.VerifyASN1(public.(*ecdsa.PublicKey), digest[:], der) {
		t.Errorf("the public key does not verify %s: %v", signature, err)
	}
	good, bad := object("input", b64("hi"), "signature", signature), object("input", "", "signature", signature)
	f.do("POST", "transit/verify/app", good).want(200).is("data.valid", "true")
	f.do("POST", "transit/verify/app/sha2-384", good).want(200).is("data.valid", "false")
	f.do("POST", "transit/verify/app", batch(good, bad, `{}`)).want(200).is("data.batch_results.0.valid", "true").
		is("data.batch_results.1.valid", "false").text("data.batch_results.2.error")
	unknown := strings.Replace(good, "vault:v1:", "vault:v9:", 1)
	f.do("POST", "transit/verify/app", batch(unknown, good)).want(200, "has no version 9").is("data.batch_results.1.valid", "true")
	f.do("POST", "transit/verify/app-missing", batch(good)).want(400, "key not found")
	f.do("POST", "transit/sign/other", batch(`{"input":""}`)).want(403)

	edwards := f.do("POST", "transit/keys/app-ed", `{"type":"ed25519"}`).want(200).text("data.keys.1.public_key")
	if raw, err := base64.StdEncoding.DecodeString(edwards); err != nil || len(raw) != 32 {
		t.Errorf("Ed25519 public key %q: %v", edwards, err)
	}
	f.do("POST", "transit/sign/app-ed", batch(`{"input":""}`, `{"input":"AA=="}`)).want(200).is("data.batch_results.1.key_version", "1")
}

func TestHMAC(t *testing.T) {
	f := newTransitFixture(t)
	f.do("POST", "transit/keys/app", "").want(200)
	mac := f.do("POST", "transit/hmac/app/sha2-512", `{"input":"aGk="}`).want(200).text("data.hmac")
	f.do("POST", "transit/hmac/app", `{"algorithm":"sha2-512","batch_input":[{"input":"aGk="}]}`).want(200).
		is("data.batch_results.0.hmac", mac)
	for field, want := range map[string]string{"algorithm": "true", "hash_algorithm": "true", "other": "false"} {
		f.do("POST", "transit/verify/app", object("input", "aGk=", "hmac", mac, field, "sha2-512")).want(200).is("data.valid", want)
	}
}

func TestRandomAndHash(t *testing.T) {
	f := newTransitFixture(t)
	for _, tt := range []struct {
		path, body string
		length     int
	}{{"", "", 44}, {"/8", `{"format":"hex"}`, 16}, {"/platform/3", "", 4}, {"", `{"bytes":"6"}`, 8}} {
		if got := f.do("POST", "transit/random"+tt.path, tt.body).want(200).text("data.random_bytes"); len(got) != tt.length {
			t.Errorf("random%s %s: %s", tt.path, tt.body, got)
		}
	}
	f.do("POST", "transit/random/many", "").want(400, "bytes")
	f.do("POST", "transit/hash", `{"input":"aGk="}`).want(200).is("data.sum", fmt.Sprintf("%x", sha256.Sum256([]byte("hi"))))
	f.do("POST", "transit/hash/sha2-224", `{"input":""}`).want(200).is("data.sum", fmt.Sprintf("%x", sha256.Sum224(nil)))
	f.do("POST", "transit/hash/sha1", `{"input":""}`).want(400, "SHA-2")
}

func TestExportPublicKey(t *testing.T) {
	f := newTransitFixture(t)
	f.do("POST", "transit/keys/app-aes", "").want(200)
	f.do("POST", "transit/keys/app", `{"type":"ecdsa-p256"}`).want(200)
	key := f.do("POST", "transit/keys/app/rotate", "").want(200)
	for selector, numbers := range map[string][]string{"": {"1", "2"}, "/1": {"1"}, "/v1": {"1"}, "/latest": {"2"}} {
		r := f.do("GET", "transit/export/public-key/app"+selector, "").want(200).is("data.type", "ecdsa-p256")
		for _, n := range numbers {
			r.is("data.keys."+n, strings.TrimSpace(key.text("data.keys."+n+".public_key")))
		}
		if len(r.get("data.keys").(map[string]any)) != len(numbers) {
			t.Errorf("%s: got %s, want only versions %v", selector, r.Body, numbers)
		}
	}
	f.do("POST", "transit/keys/app/config", `{"min_decryption_version":2}`).want(200)
	for path, status := range map[string]int{"app/0": 400, "app/1": 400, "app/3": 400, "app/x": 400, "app-aes": 400, "app-no": 404, "other": 403} {
		f.do("GET", "transit/export/public-key/"+path, "").want(status)
	}
	f.do("GET", "transit/export/signing-key/app", "").want(400, "never leave")
}

func TestDerivedEd25519(t *testing.T) {
	f := newTransitFixture(t)
	f.do("POST", "transit/keys/app", `{"type":"ed25519","derived":true}`).want(200).is("data.keys.1.public_key", "")
	f.do("POST", "transit/keys/app/rotate", "").want(200)
	public := f.do("GET", "transit/keys/app?context=cm93", "").want(200).text("data.keys.2.public_key")
	f.do("GET", "transit/keys/app?context=cm93!", "").want(400, "base64")
	const item = `{"input":"","context":"cm93"}`
	signature := f.do("POST", "transit/sign/app", item).want(200).is("data.public_key", public).text("data.signature")
	f.do("POST", "transit/sign/app", batch(item, `{"input":"","context":"cm93!"}`)).want(200, "context is required").
		is("data.batch_results.0.publickey", public).is("data.batch_results.1.key_version", "0")
	for context, valid := range map[string]string{"cm93": "true", "AAAA": "false"} {
		f.do("POST", "transit/verify/app", object("context", context, "signature", signature)).want(200).is("data.valid", valid)
	}
	f.do("POST", "transit/verify/app", object("signature", signature)).want(400, "context is required")
}

func TestOptionsWithoutEffect(t *testing.T) {
	f := newTransitFixture(t)
	ciphertext := f.do("POST", "transit/encrypt/app", `{"plaintext":null}`).want(200).text("data.ciphertext")
	f.do("POST", "transit/decrypt/app", object("ciphertext", ciphertext, "nonce", "AAAA", "key_version", -1)).want(200)
	f.do("POST", "transit/keys/app-ec", `{"type":"ecdsa-p256"}`).want(200)
	f.do("POST", "transit/sign/app-ec", object("input", make([]byte, 48), "prehashed", true, "salt_length", 1,
		"signature_algorithm", "ecdsa", "context", "!")).want(200)
	f.do("GET", "transit/cache-config", "").want(200).is("data.size", "0")
	f.do("POST", "transit/config/keys", `{"disable_upsert":false}`).want(200).is("data.disable_upsert", "false")
	f.do("POST", "transit/config/keys", `{"disable_upsert":true}`).want(400, "manage permission")
}
