package server_test

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/api/server"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/keyimport"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/tools/dev/testkeys"
)

// signingAlgorithms have a verifier in the standard library. Each has a key of the same name in lowercase.
var signingAlgorithms = []string{
	"RSA-2048", "RSA-PSS-2048", "RSA-PKCS1-2048", "ECDSA-P256", "ECDSA-P384", "ECDSA-P521", "Ed25519",
}

func newSigningFixture(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t, func(c *server.Config) { c.Vault = &server.VaultConfig{TransitMounts: []string{"transit"}} })
	f.client = f.rawClient(t, true) // the OpenAPI document does not describe the Vault API
	der, err := x509.MarshalPKCS8PrivateKey(testkeys.RSA(2048, 0))
	f.Check(err)
	for _, algorithm := range signingAlgorithms {
		spec := namedkeys.KeySpec{
			Name: strings.ToLower(algorithm), Context: "user-pii", Algorithm: algorithm, Protection: keys.Host,
		}
		if !strings.HasPrefix(algorithm, "RSA") {
			_, err = f.Engine.NamedKeys.CreateKey(t.Context(), enginetest.UserCall(alice), spec)
			f.Check(err)
			continue
		}
		in := keyimport.ImportRequest{Import: enginetest.HostImportID, Wrapped: f.AddHostImport()(der)}
		_, err = f.Engine.Imports.ImportKey(t.Context(), enginetest.UserCall(alice), spec, in)
		f.Check(err)
	}
	return f
}

// signingResult has the members of the sign and verify responses of REST and the Vault API.
type signingResult struct {
	Signature string
	Valid     bool
	Data      *signingResult
}

// postSigning sends a request of REST or the Vault API. It returns false if the request is rejected.
func (f *fixture) postSigning(api, operation, key string, input []byte, fields string) (signingResult, bool) {
	f.tb.Helper()
	path, body := "/api/v1/crypto/"+operation, fmt.Sprintf(`{"key":%q,"message":%q`, key, b64(string(input)))
	if api == "vault" {
		path, body = "/v1/transit/"+operation+"/"+key, fmt.Sprintf(`{"input":%q`, b64(string(input)))
	}
	w := f.do(f.tb, http.MethodPost, path, body+fields+"}", withToken(f.token))
	if w.StatusCode == http.StatusBadRequest || w.StatusCode == http.StatusNotFound {
		return signingResult{}, false
	}
	result := decodeResponse[signingResult](f.tb, w, http.StatusOK)
	return *cmp.Or(result.Data, &result), true
}

// verifyWithStandardLibrary verifies a signature. For Ed25519, input is what was sent to the appliance.
func verifyWithStandardLibrary(public crypto.PublicKey, input, digest, signature []byte, opts crypto.SignerOpts) bool {
	switch public := public.(type) {
	case *ecdsa.PublicKey:
		return ecdsa.VerifyASN1(public, digest, signature)
	case *rsa.PublicKey:
		if pss, ok := opts.(*rsa.PSSOptions); ok {
			return rsa.VerifyPSS(public, pss.Hash, digest, signature, pss) == nil
		}
		return rsa.VerifyPKCS1v15(public, opts.HashFunc(), digest, signature) == nil
	case ed25519.PublicKey:
		o, ok := opts.(*ed25519.Options)
		if !ok {
			o = &ed25519.Options{}
		}
		if len(input) == crypto.SHA512.Size() {
			o = &ed25519.Options{Hash: crypto.SHA512, Context: o.Context}
		}
		return ed25519.VerifyWithOptions(public, input, signature, o) == nil
	}
	return false
}

// TestSignOptions checks that each API either rejects a request or returns a signature with the requested options.
func TestSignOptions(t *testing.T) {
	t.Parallel()
	f := newSigningFixture(t)
	app := f.openSDK()
	pss := func(hash crypto.Hash, salt int) crypto.SignerOpts {
		return &rsa.PSSOptions{Hash: hash, SaltLength: salt}
	}
	const prehashed, anyPSS, none = `,"prehashed":true`, "RSA-2048|PSS", "^$"
	const withPSS, withPKCS1 = `,"signature_algorithm":"pss"`, `,"signature_algorithm":"pkcs1v15"`
	cases := []struct {
		api, fields string
		opts        crypto.SignerOpts // for the SDK and the verifier; on REST, the key determines the padding
		accepted    string            // matches the algorithms that sign
	}{
		{"sdk", "", crypto.Hash(0), "Ed"},
		{"sdk", "", crypto.SHA1, none},
		{"sdk", "", crypto.SHA256, "PKCS1|P256"},
		{"sdk", "", crypto.SHA384, "PKCS1|P256|P384"},
		{"sdk", "", crypto.SHA512, "PKCS1|EC|Ed"},
		{"sdk", "", pss(crypto.SHA256, rsa.PSSSaltLengthAuto), anyPSS + "|P256"},
		{"sdk", "", pss(crypto.SHA256, rsa.PSSSaltLengthEqualsHash), anyPSS + "|P256"},
		{"sdk", "", pss(crypto.SHA384, 48), anyPSS + "|P256|P384"},
		{"sdk", "", pss(crypto.SHA256, 20), "P256"},
		{"sdk", "", &ed25519.Options{}, "Ed"},
		{"sdk", "", &ed25519.Options{Context: "c"}, none},
		{"sdk", "", &ed25519.Options{Hash: crypto.SHA512, Context: "c"}, none},
		{"rest", `,"hash":"SHA-1"`, crypto.SHA1, none},
		{"rest", `,"hash":"SHA-256"`, crypto.SHA256, "RSA|P256"},
		{"rest", `,"hash":"SHA3-384"`, crypto.SHA3_384, "RSA|P256|P384"},
		{"rest", `,"hash":"SHA-512"` + prehashed, crypto.SHA512, "."},
		{"rest", `,"hash":"SHA-512","signature_format":"der"`, crypto.SHA512, "EC"},
		{"rest", `,"signature_context":"Yw=="`, crypto.SHA256, none},
		{"vault", withPSS, pss(crypto.SHA256, 32), anyPSS + "|EC|Ed"},
		{"vault", withPKCS1 + `,"hash_algorithm":"sha2-384"`, crypto.SHA384, "RSA-2048|PKCS1|EC|Ed"},
		{"vault", withPKCS1 + prehashed + `,"salt_length":20`, crypto.SHA256, "RSA-2048|PKCS1|EC"},
		{"vault", withPSS + `,"salt_length":"hash"`, pss(crypto.SHA256, 32), anyPSS + "|EC|Ed"},
		{"vault", withPSS + `,"salt_length":20`, pss(crypto.SHA256, 20), "EC|Ed"},
		{"vault", withPKCS1 + `,"signature_context":"Yw=="`, crypto.SHA256, "RSA-2048|PKCS1|EC"},
	}
	for _, algorithm := range signingAlgorithms {
		key := strings.ToLower(algorithm)
		signer, err := app.Signer(t.Context(), key)
		f.Check(err)
		for _, c := range cases {
			what := fmt.Sprintf("%s, %s%s, %+v", algorithm, c.api, c.fields, c.opts)
			input, digest, opts := []byte("message"), []byte("message"), c.opts
			if hash := opts.HashFunc(); hash != 0 {
				h := hash.New()
				h.Write(input)
				digest = h.Sum(nil)
			}
			if c.api == "sdk" || strings.Contains(c.fields, prehashed) {
				input = digest
			}
			if c.api == "rest" && regexp.MustCompile(anyPSS).MatchString(algorithm) {
				opts = pss(opts.HashFunc(), rsa.PSSSaltLengthEqualsHash)
			}
			var signature []byte
			if c.api == "sdk" {
				signature, _ = signer.Sign(nil, input, opts) // an error leaves no signature
			} else if signed, ok := f.postSigning(c.api, "sign", key, input, c.fields); ok {
				signature, err = base64.StdEncoding.DecodeString(strings.TrimPrefix(signed.Signature, "vault:v1:"))
				f.Check(err)
				fields := fmt.Sprintf(`%s,"signature":%q`, c.fields, signed.Signature)
				if got, _ := f.postSigning(c.api, "verify", key, input, fields); !got.Valid {
					t.Errorf("%s: the appliance does not verify its signature", what)
				}
			}
			if want := regexp.MustCompile(c.accepted).MatchString(algorithm); want != (signature != nil) {
				t.Errorf("%s: signed = %t, want %t", what, !want, want)
			}
			if signature != nil && !verifyWithStandardLibrary(signer.Public(), input, digest, signature, opts) {
				t.Errorf("%s: invalid signature", what)
			}
		}
	}
}
