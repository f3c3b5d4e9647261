package server_test

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"math/big"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	circl "github.com/cloudflare/circl/sign"
	"github.com/cloudflare/circl/sign/mldsa/mldsa44"
	"github.com/cloudflare/circl/sign/mldsa/mldsa65"
	"github.com/cloudflare/circl/sign/mldsa/mldsa87"
	"github.com/cloudflare/circl/sign/slhdsa"

	"cryptoserve/api/server"
	"cryptoserve/api/wire"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/keyimport"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/service/policies"
	"cryptoserve/tools/dev/testkeys"
)

func newSigningFixture(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t, func(c *server.Config) { c.Vault = &server.VaultConfig{TransitMounts: []string{"transit"}} })
	f.client = f.rawClient(t, true) // the OpenAPI document does not describe the Vault API
	return f
}

// addSigningKey creates a key and returns its name. RSA keys on the host are imported test keys.
func (f *fixture) addSigningKey(algorithm algs.Name, protection keys.Protection) string {
	f.tb.Helper()
	name := protection.String() + "-" + strings.ReplaceAll(strings.ToLower(string(algorithm)), "+", "-")
	spec := namedkeys.KeySpec{Name: name, Context: "user-pii", Algorithm: string(algorithm), Protection: protection}
	bits := map[string]int{"2048": 2048, "3072": 3072, "4096": 4096}[name[len(name)-4:]]
	if bits == 0 || protection == keys.HSM {
		_, err := f.Engine.NamedKeys.CreateKey(f.tb.Context(), enginetest.UserCall(alice), spec)
		f.Check(err)
		return name
	}
	der, err := x509.MarshalPKCS8PrivateKey(testkeys.RSA(bits, 0))
	f.Check(err)
	in := keyimport.ImportRequest{Import: enginetest.HostImportID, Wrapped: f.AddHostImport()(der)}
	_, err = f.Engine.Imports.ImportKey(f.tb.Context(), enginetest.UserCall(alice), spec, in)
	f.Check(err)
	return name
}

// signingResult has the members of the sign and verify responses of REST and the Vault API.
type signingResult struct {
	Signature, JWS, HMAC string
	KeyID                string `json:"key_id"`
	Valid                bool
	Data                 *signingResult
}

// postSigning sends a request of REST or the Vault API. It returns false if the request is rejected.
func (f *fixture) postSigning(api, operation, key string, input []byte, fields string) (signingResult, bool) {
	f.tb.Helper()
	path, body := "/api/v1/crypto/"+operation, fmt.Sprintf(`{"key":%q,"message":%q`, key, b64(string(input)))
	if api == "vault" {
		path, body = "/v1/transit/"+operation+"/"+key, fmt.Sprintf(`{"input":%q`, b64(string(input)))
	}
	w := f.do(f.tb, http.MethodPost, path, body+fields+"}", withToken(f.token))
	rejections := []int{http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound, http.StatusConflict}
	if slices.Contains(rejections, w.StatusCode) {
		return signingResult{}, false
	}
	result := decodeResponse[signingResult](f.tb, w, http.StatusOK)
	return *cmp.Or(result.Data, &result), true
}

func matchesAlgorithm(pattern, algorithm string) bool {
	return regexp.MustCompile(pattern).MatchString(algorithm)
}

func digestWith(hash crypto.Hash, message []byte) []byte {
	h := hash.New()
	h.Write(message)
	return h.Sum(nil)
}

// expectedSignature describes the signature that a request asks for.
type expectedSignature struct {
	hash                crypto.Hash
	prehashed, pss, raw bool
	context             string
}

// verify verifies a signature of message with the standard library or circl.
func (e expectedSignature) verify(key *wire.PublicKeyResponse, message, signature []byte) bool {
	digest := digestWith(e.hash, message)
	switch {
	case key.Algorithm == "Ed25519" && e.prehashed:
		return ed25519.VerifyWithOptions(key.PublicKey, digest, signature, &ed25519.Options{Hash: e.hash}) == nil
	case key.Algorithm == "Ed25519":
		return ed25519.Verify(key.PublicKey, message, signature)
	case key.Algorithm == "Ed25519+ML-DSA-65":
		const label = "COMPSIG-MLDSA65-Ed25519-SHA512"
		signed := fmt.Appendf(nil, "CompositeAlgorithmSignatures2025%s%c%s%s",
			label, rune(len(e.context)), e.context, digestWith(crypto.SHA512, message))
		return ed25519.Verify(key.PublicKey[:32], signed, signature[:64]) &&
			verifyWithCircl("ML-DSA-65", key.PublicKey[32:], signed, signature[64:], label)
	case matchesAlgorithm(postQuantumKeys, key.Algorithm):
		return verifyWithCircl(key.Algorithm, key.PublicKey, message, signature, e.context)
	}
	block, _ := pem.Decode([]byte(key.PEM))
	public, _ := x509.ParsePKIXPublicKey(block.Bytes)
	switch ec, isEC := public.(*ecdsa.PublicKey); {
	case isEC && e.raw:
		n := len(signature) / 2
		return ecdsa.Verify(ec, digest, new(big.Int).SetBytes(signature[:n]), new(big.Int).SetBytes(signature[n:]))
	case isEC:
		return ecdsa.VerifyASN1(ec, digest, signature)
	case e.pss:
		options := &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash}
		return rsa.VerifyPSS(public.(*rsa.PublicKey), e.hash, digest, signature, options) == nil
	default:
		return rsa.VerifyPKCS1v15(public.(*rsa.PublicKey), e.hash, digest, signature) == nil
	}
}

// jwsAlgorithm returns the "alg" header of RFC 7518, RFC 8037 and RFC 9964.
func (e expectedSignature) jwsAlgorithm(algorithm string) string {
	switch bits := fmt.Sprint(8 * e.hash.Size()); {
	case algorithm == "Ed25519":
		return "EdDSA"
	case strings.HasPrefix(algorithm, "EC"):
		return "ES" + bits
	case !strings.HasPrefix(algorithm, "RSA"):
		return algorithm
	case e.pss:
		return "PS" + bits
	default:
		return "RS" + bits
	}
}

func verifyWithCircl(algorithm string, public, message, signature []byte, context string) bool {
	scheme := map[string]circl.Scheme{
		"ML-DSA-44": mldsa44.Scheme(), "ML-DSA-65": mldsa65.Scheme(), "ML-DSA-87": mldsa87.Scheme(),
		"SLH-DSA-SHA2-128f": slhdsa.SHA2_128f.Scheme(),
	}[algorithm]
	key, err := scheme.UnmarshalBinaryPublicKey(public)
	return err == nil && scheme.Verify(key, message, signature, &circl.SignatureOpts{Context: context})
}

// Patterns for algorithm names.
const (
	allKeys, noKeys = ".", "^$"
	pssKeys         = `^RSA-(\d|PSS)`
	pkcs1Keys       = `^RSA-(\d|PKCS1)`
	digestKeys      = "RSA|EC"
	postQuantumKeys = "ML-DSA|SLH-DSA"
	otherThanRSA    = "^[^R]"
)

const (
	withPrehashed, withContext = `,"prehashed":true`, `,"signature_context":"Yw=="`
	withJWS                    = `,"signature_format":"jws"`
	vaultPSS, vaultPKCS1       = `,"signature_algorithm":"pss"`, `,"signature_algorithm":"pkcs1v15"`
)

func pssWith(hash crypto.Hash, salt int) crypto.SignerOpts {
	return &rsa.PSSOptions{Hash: hash, SaltLength: salt}
}

// signingCase is a request that is sent to every key, for signing and for verification.
type signingCase struct {
	api, fields string
	opts        crypto.SignerOpts // of the SDK; otherwise the hash that fields select, or nil for the default
	accepted    string            // matches the algorithms that sign
}

var signingCases = []signingCase{
	{"sdk", "", nil, "Ed"},
	{"sdk", "", crypto.Hash(0), "Ed"},
	{"sdk", "", crypto.SHA1, noKeys},
	{"sdk", "", crypto.SHA256, pkcs1Keys + "|EC"},
	{"sdk", "", crypto.SHA384, pkcs1Keys + "|EC"},
	{"sdk", "", crypto.SHA512, pkcs1Keys + "|EC|Ed"},
	{"sdk", "", pssWith(crypto.SHA256, rsa.PSSSaltLengthAuto), pssKeys + "|EC"},
	{"sdk", "", pssWith(crypto.SHA256, rsa.PSSSaltLengthEqualsHash), pssKeys + "|EC"},
	{"sdk", "", pssWith(crypto.SHA384, 48), pssKeys + "|EC"},
	{"sdk", "", pssWith(crypto.SHA256, 20), "EC"},
	{"sdk", "", &ed25519.Options{}, "Ed"},
	{"sdk", "", &ed25519.Options{Context: "c"}, noKeys},
	{"sdk", "", &ed25519.Options{Hash: crypto.SHA512, Context: "c"}, noKeys},
	{"rest", `,"key_id":"$ID","version":1`, nil, allKeys},
	{"rest", `,"key_id":"$KEY","padding":"pss"`, nil, pssKeys},
	{"rest", `,"key_id":"invoices"`, nil, noKeys},
	{"rest", `,"version":2`, nil, noKeys},
	{"rest", `,"padding":"pkcs1"`, nil, pkcs1Keys},
	{"rest", `,"padding":"oaep"`, nil, noKeys},
	{"rest", `,"hash":"SHA-1"`, crypto.SHA1, noKeys},
	{"rest", `,"hash":"SHA-256"`, crypto.SHA256, digestKeys},
	{"rest", `,"hash":"SHA3-384"`, crypto.SHA3_384, digestKeys},
	{"rest", `,"hash":"SHA3-256","padding":"pkcs1"` + withPrehashed, crypto.SHA3_256, pkcs1Keys},
	{"rest", `,"hash":"SHA-512"` + withPrehashed, crypto.SHA512, digestKeys + "|Ed"},
	{"rest", `,"signature_format":"der"`, nil, "EC"},
	{"rest", `,"signature_format":"raw"`, nil, allKeys},
	{"rest", `,"signature_format":"pem"`, nil, noKeys},
	{"rest", withContext, nil, postQuantumKeys},
	{"rest", withJWS, nil, digestKeys + "|Ed25519$|^ML-DSA"},
	{"rest", withJWS + `,"hash":"SHA-256"`, crypto.SHA256, "RSA|P256"},
	{"rest", withJWS + `,"hash":"SHA-512","padding":"pss"`, crypto.SHA512, pssKeys},
	{"rest", withJWS + `,"padding":"pkcs1"`, nil, pkcs1Keys},
	{"rest", withJWS + withPrehashed, nil, noKeys},
	{"rest", withJWS + withContext, nil, noKeys},
	{"vault", vaultPSS + `,"salt_length":"hash","key_version":1`, nil, pssKeys + "|" + otherThanRSA},
	{"vault", `,"key_version":2`, nil, noKeys},
	{"vault", `,"signature_algorithm":"oaep","salt_length":20`, nil, otherThanRSA},
	{"vault", vaultPSS + `,"salt_length":20`, nil, otherThanRSA},
	{"vault", `,"marshaling_algorithm":"jws","context":"Yw=="`, nil, allKeys},
	{"vault", `,"hash_algorithm":"sha1"`, crypto.SHA1, "Ed|" + postQuantumKeys},
	{"vault", vaultPKCS1 + `,"hash_algorithm":"sha2-384"`, crypto.SHA384, pkcs1Keys + "|" + otherThanRSA},
	{"vault", vaultPKCS1 + withPrehashed + `,"salt_length":20`, nil, pkcs1Keys + "|EC"},
	{"vault", vaultPKCS1 + withContext, nil, pkcs1Keys + "|EC"},
}

func (c signingCase) expected(algorithm string) expectedSignature {
	has := func(text string) bool { return strings.Contains(c.fields, text) }
	e := expectedSignature{
		hash: crypto.SHA256, prehashed: has(withPrehashed), raw: has(`"raw"`) || has(`"jws"`),
		pss: matchesAlgorithm(pssKeys, algorithm) && !has("pkcs1"),
	}
	switch {
	case c.opts != nil && c.opts.HashFunc() != 0:
		e.hash, e.prehashed = c.opts.HashFunc(), e.prehashed || c.api == "sdk"
	case c.api == "rest" && matchesAlgorithm("P384|4096", algorithm):
		e.hash = crypto.SHA384
	case c.api == "rest" && algorithm == "ECDSA-P521":
		e.hash = crypto.SHA512
	}
	if c.api == "sdk" {
		_, e.pss = c.opts.(*rsa.PSSOptions)
	}
	if has(withContext) {
		e.context = "c"
	}
	return e
}

// signAndVerify signs through an HTTP API, and checks that verification agrees. It returns nil after a rejection.
func (f *fixture) signAndVerify(api, key string, input []byte, fields string) (header string, signature []byte) {
	f.tb.Helper()
	signed, ok := f.postSigning(api, "sign", key, input, fields)
	if !ok {
		return "", nil
	}
	proof, text := fmt.Sprintf(`,"signature":%q`, signed.Signature), strings.TrimPrefix(signed.Signature, "vault:v1:")
	if signed.JWS != "" {
		proof = fmt.Sprintf(`,"jws":%q`, signed.JWS)
		header, text, _ = strings.Cut(signed.JWS, "..")
	}
	if got, _ := f.postSigning(api, "verify", key, input, fields+proof); !got.Valid {
		f.tb.Errorf("%s, %s%s: the appliance does not verify its signature", key, api, fields)
	}
	encoding := base64.StdEncoding
	if strings.Contains(fields, `"jws"`) {
		encoding = base64.RawURLEncoding
	}
	signature, err := encoding.DecodeString(text)
	f.Check(err)
	return header, signature
}

func (f *fixture) checkSigningCase(c signingCase, key string, public *wire.PublicKeyResponse, signer crypto.Signer) {
	f.tb.Helper()
	what := fmt.Sprintf("%s, %s%s, %+v", key, c.api, c.fields, c.opts)
	fields := strings.NewReplacer("$ID", public.KeyID, "$KEY", key).Replace(c.fields)
	e, message, input := c.expected(public.Algorithm), []byte("message"), []byte("message")
	if e.prehashed {
		input = digestWith(e.hash, message)
	}
	var header string
	var signature []byte
	if c.api == "sdk" {
		signature, _ = signer.Sign(nil, input, c.opts) // an error leaves no signature
	} else {
		header, signature = f.signAndVerify(c.api, key, input, fields)
	}
	accepted := matchesAlgorithm(c.accepted, public.Algorithm)
	if !accepted && c.api == "rest" && !strings.Contains(fields, withJWS) { // see TestVerifyOptions for JWS
		if _, ok := f.postSigning(c.api, "verify", key, input, fields+`,"signature":"AA=="`); ok {
			f.tb.Errorf("%s: verification accepts the options", what)
		}
	}
	if strings.HasPrefix(key, "hsm") && e.pss && strings.Contains(fields, "SHA3") {
		accepted = false // PKCS#11 2.40 has no parameters for it
	}
	if accepted != (signature != nil) {
		f.tb.Errorf("%s: signed = %t, want %t", what, !accepted, accepted)
	}
	if header != "" {
		message = []byte(header + "." + base64.RawURLEncoding.EncodeToString(message))
		text, err := base64.RawURLEncoding.DecodeString(header)
		if err != nil || !bytes.Contains(text, []byte(`"alg":"`+e.jwsAlgorithm(public.Algorithm)+`"`)) {
			f.tb.Errorf("%s: wrong header %s (%v)", what, text, err)
		}
	}
	if signature != nil && !e.verify(public, message, signature) {
		f.tb.Errorf("%s: invalid signature", what)
	}
}

// TestSignOptions checks that each API either rejects a request or returns a signature with the requested options.
func TestSignOptions(t *testing.T) {
	t.Parallel()
	f := newSigningFixture(t)
	app := f.openSDK()
	names := []string{f.addSigningKey(algs.RSA2048, keys.HSM), f.addSigningKey(algs.ECDSAP384, keys.HSM)}
	for _, row := range algs.Rows() {
		// The other SLH-DSA parameter sets are slow, and share the code for options.
		slow := strings.HasPrefix(string(row.Name), "SLH-DSA") && row.Name != algs.SLHDSASHA2128f
		if row.Class == algs.ClassSignature && !slow {
			names = append(names, f.addSigningKey(row.Name, keys.Host))
		}
	}
	for _, key := range names {
		public, err := app.Client().PublicKey(t.Context(), key, 0)
		f.Check(err)
		signer, err := app.Signer(t.Context(), key)
		if (err != nil) != matchesAlgorithm(postQuantumKeys, public.Algorithm) {
			t.Fatalf("Signer for %s: %v", key, err)
		}
		for _, c := range signingCases {
			if c.api != "sdk" || signer != nil {
				f.checkSigningCase(c, key, &public, signer)
			}
		}
	}
}

func TestSigningCasesCoverEveryField(t *testing.T) {
	t.Parallel()
	covered := []string{`"key":"message":"signature":"jws":`} // postSigning and signAndVerify send these
	for _, c := range signingCases {
		if c.api == "rest" && c.accepted != noKeys {
			covered = append(covered, c.fields)
		}
	}
	for _, request := range []reflect.Type{reflect.TypeFor[wire.SignRequest](), reflect.TypeFor[wire.VerifyRequest]()} {
		for _, field := range reflect.VisibleFields(request) {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if !field.Anonymous && !strings.Contains(strings.Join(covered, ""), `"`+name+`":`) {
				t.Errorf("signingCases has no case for %s.%s", request.Name(), field.Name)
			}
		}
	}
}

// TestVerifyOptions checks that a signature is valid only with the options that created it.
func TestVerifyOptions(t *testing.T) {
	t.Parallel()
	f := newSigningFixture(t)
	key, ec := f.addSigningKey(algs.RSA2048, keys.Host), f.addSigningKey(algs.ECDSAP256, keys.Host)
	mac, digest := f.addSigningKey(algs.HMACSHA256, keys.Host), make([]byte, 32)
	salted := func(salt int) string {
		options := &rsa.PSSOptions{SaltLength: salt}
		signature, err := rsa.SignPSS(rand.Reader, testkeys.RSA(2048, 0), crypto.SHA256, digest, options)
		f.Check(err)
		return withPrehashed + `,"signature":"vault:v1:` + b64(string(signature)) + `"`
	}
	proof := func(api, operation, key, fields, name string) string {
		signed, _ := f.postSigning(api, operation, key, digest, fields)
		return fmt.Sprintf(`,%q:%q`, name, signed.Signature+signed.JWS+signed.HMAC)
	}
	rs384 := proof("rest", "sign", key, withJWS+`,"hash":"SHA-384","padding":"pkcs1"`, "jws")
	pkcs1 := proof("rest", "sign", key, `,"padding":"pkcs1"`, "signature")
	const badSalt = `,"salt_length":"much"`
	salt20, salt32 := salted(20), salted(32)
	for i, c := range []struct{ api, key, fields, want string }{
		{"rest", key, pkcs1, "false"},
		{"rest", key, pkcs1 + `,"padding":"pss"`, "false"},
		{"rest", key, rs384 + withJWS, "true"},
		{"rest", key, rs384 + withJWS + `,"hash":"SHA-256"`, "false"},
		{"rest", key, rs384 + withJWS + `,"padding":"pss"`, "false"},
		{"rest", key, rs384 + withJWS + `,"hash":"MD5"`, "rejected"},
		{"rest", key, rs384 + withJWS + `,"version":2`, "rejected"},
		{"rest", key, rs384 + withJWS + withPrehashed, "rejected"},
		{"rest", key, rs384 + withJWS + withContext, "rejected"},
		{"rest", key, rs384 + withJWS + pkcs1, "rejected"},
		{"rest", key, rs384 + pkcs1 + `,"padding":"pkcs1"`, "rejected"},
		{"rest", ec, proof("rest", "sign", ec, withJWS, "jws") + withJWS + `,"padding":"pss"`, "rejected"},
		{"vault", key, salt20, "true"},
		{"vault", key, salt20 + `,"salt_length":"auto"`, "true"},
		{"vault", key, salt20 + `,"salt_length":20`, "true"},
		{"vault", key, salt20 + `,"salt_length":"hash"`, "false"},
		{"vault", key, salt32 + `,"salt_length":-1`, "true"},
		{"vault", key, salt32 + `,"salt_length":20`, "false"},
		{"vault", key, salt32 + badSalt, "rejected"},
		{"vault", key, proof("vault", "sign", key, vaultPKCS1, "signature") + vaultPKCS1 + badSalt, "true"},
		{"vault", ec, proof("vault", "sign", ec, "", "signature") + badSalt, "true"},
		{"vault", mac, proof("vault", "hmac", mac, "", "hmac") + badSalt, "true"},
	} {
		got := "rejected"
		if result, ok := f.postSigning(c.api, "verify", c.key, digest, c.fields); ok {
			got = fmt.Sprint(result.Valid)
		}
		if got != c.want {
			t.Errorf("case %d: got %s, want %s", i, got, c.want)
		}
	}
}

func TestRotatedVersionDoesNotSign(t *testing.T) {
	t.Parallel()
	f := newSigningFixture(t)
	key := f.addSigningKey(algs.Ed25519, keys.Host)
	signer, err := f.openSDK().Signer(t.Context(), key)
	f.Check(err)
	old, _ := f.postSigning("rest", "sign", key, nil, "")
	_, err = f.Engine.NamedKeys.RotateKey(t.Context(), enginetest.UserCall(alice), key)
	f.Check(err)
	if _, err := signer.Sign(nil, []byte("m"), crypto.Hash(0)); err == nil || !strings.Contains(err.Error(), "rotated") {
		t.Errorf("got %v, want the error for a rotated key", err)
	}
	active, _ := f.postSigning("rest", "sign", key, nil, `,"version":2`)
	for fields, want := range map[string]bool{
		`,"key_id":"` + active.KeyID + `"`:             true,
		`,"key_id":"` + active.KeyID + `","version":1`: false,
		`,"key_id":"` + old.KeyID + `"`:                false,
	} {
		if _, ok := f.postSigning("rest", "sign", key, nil, fields); ok != want {
			t.Errorf("%s: signed = %t, want %t", fields, ok, want)
		}
	}
	if _, ok := f.postSigning("rest", "sign", "invoices", nil, `,"key_id":"`+active.KeyID+`"`); ok {
		t.Error("signed with the key_id of another key")
	}
}

func TestPoliciesSeeAWeakerHash(t *testing.T) {
	t.Parallel()
	f := newSigningFixture(t)
	key := f.addSigningKey(algs.ECDSAP521, keys.Host)
	spec := policies.PolicySpec{Name: "strong", Expression: "algorithm.security_bits >= 192"}
	_, err := f.Engine.Policies.CreatePolicy(t.Context(), enginetest.UserCall(alice), spec)
	f.Check(err)
	for hash, want := range map[string]bool{"": true, "SHA-384": true, "sha256": false} {
		if _, ok := f.postSigning("rest", "sign", key, nil, `,"hash":"`+hash+`"`); ok != want {
			t.Errorf("%q: signed = %t, want %t", hash, ok, want)
		}
	}
}

// Only the RSA keys that the Vault API creates both sign and decrypt.
func TestSigningKeyDoesNotDecrypt(t *testing.T) {
	t.Parallel()
	f := newSigningFixture(t)
	key := f.addSigningKey(algs.RSA2048, keys.Host)
	encrypted, err := rsa.EncryptOAEP(crypto.SHA256.New(), rand.Reader, &testkeys.RSA(2048, 0).PublicKey, nil, nil)
	f.Check(err)
	if _, ok := f.postSigning("vault", "decrypt", key, nil, `,"ciphertext":"vault:v1:`+b64(string(encrypted))+`"`); ok {
		t.Error("the Vault API decrypted")
	}
	request := wire.KeyDecryptRequest{Key: key, Ciphertext: encrypted}
	if _, err := f.openSDK().Client().DecryptWithKey(t.Context(), request); err == nil {
		t.Error("REST decrypted")
	}
}
