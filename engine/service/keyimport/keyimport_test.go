package keyimport_test

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/keyimport"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/tools/dev/testenv"
	"cryptoserve/tools/dev/testkeys"
)

// importKey imports a key as a caller would, and returns the error.
func importKey(w *testbed.Fixture, spec namedkeys.KeySpec, key []byte, public string) error {
	w.T.Helper()
	pair := pendingImport(w, spec.Protection)
	_, err := w.Engine.Imports.ImportKey(w.T.Context(), w.Owner(), spec, keyimport.ImportRequest{Import: pair.ID, Wrapped: testbed.WrapFor(w.T, pair, key), Public: public})
	return err
}

// pendingImport returns an import to wrap a key for. With host protection, it has a fixed RSA key, because CreateImport
// would generate one on each call.
func pendingImport(w *testbed.Fixture, p keys.Protection) *keys.Import {
	w.T.Helper()
	if p == keys.HSM {
		pair, err := w.Engine.Imports.CreateImport(w.T.Context(), w.Owner(), p)
		w.Check(err)
		return pair
	}
	create, _ := enginetest.HostImport(w.T, testbed.SharedHSM, w.Tenant, w.Now())
	if w.Store.View().Tenant(w.Tenant).Import(create.Import.ID) == nil { // a rejected key leaves the import pending
		w.Propose(create)
	}
	return &create.Import
}

// A signature from another system can have any key ID or none, so the request selects the key.
func TestForeignKeyID(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w := testbed.New(t)
	der, _ := testbed.NewP256(t)
	spec := namedkeys.KeySpec{Name: "elsewhere", Context: "user-pii", Algorithm: string(algs.ECDSAP256), Protection: keys.Host}
	if err := importKey(w, spec, der, ""); err != nil {
		t.Fatal(err)
	}
	_, private, err := signature.ImportPKCS8(algs.ECDSAP256, der)
	if err != nil {
		t.Fatal(err)
	}
	key, err := signature.ParsePrivate(algs.ECDSAP256, private)
	if err != nil {
		t.Fatal(err)
	}
	for _, kid := range []string{"", "2019-signing", "key_user-pii_0000000000000000"} {
		input, options, err := signature.JWSInput(algs.ECDSAP256, signature.Options{}, kid, []byte("paid"))
		if err != nil {
			t.Fatal(err)
		}
		signed, err := key.Sign(input, options)
		if err != nil {
			t.Fatal(err)
		}
		jws := signature.AssembleJWS(input, signed)

		for message, want := range map[string]bool{"paid": true, "unpaid": false} {
			got, err := w.Engine.KeyOps.Verify(t.Context(), w.Call(), &keyops.VerifyRequest{
				SignRequest: keyops.SignRequest{Key: spec.Name, Message: []byte(message), Format: "jws"}, JWS: jws,
			})
			if err != nil || got.Valid != want {
				t.Errorf("kid %q, message %q: %+v, %v", kid, message, got, err)
			}
		}
	}
}

// Imported HMAC keys can vary in length. Other software often uses the block size of the hash.
func TestImportMACKeys(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	w := testbed.New(t)
	for _, p := range []keys.Protection{keys.Host, keys.HSM} {
		for n, taken := range map[int]bool{31: false, 32: true, 50: true, 64: true, 128: true, 513: false} {
			key := bytes.Repeat([]byte{9}, n)
			spec := namedkeys.KeySpec{Name: fmt.Sprintf("mac-%s-%d", p, n), Context: "user-pii", Algorithm: string(algs.HMACSHA256), Protection: p}
			if err := importKey(w, spec, key, ""); (err == nil) != taken || err != nil && !errors.Is(err, fault.Malformed) {
				t.Errorf("%s, %d bytes: %v", p, n, err)
				continue
			}
			if !taken {
				continue
			}
			want := hmac.New(sha256.New, key)
			want.Write([]byte("m"))
			got, err := w.Engine.KeyOps.MAC(t.Context(), w.Call(), &keyops.MACRequest{Key: spec.Name, Message: []byte("m")})
			if err != nil || !hmac.Equal(got.MAC, want.Sum(nil)) {
				t.Errorf("%s, %d bytes: another code, %v", p, n, err)
			}
		}
	}
}

// restrictedKey is an RSA key as openssl genpkey -algorithm RSA-PSS -pkeyopt rsa_pss_keygen_md:sha384 makes it, with its public half.
func restrictedKey(t *testing.T) (private []byte, public string) {
	t.Helper()
	key := testkeys.RSA(2048, 0)
	encode := func(v any) []byte {
		b, err := asn1.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	tagged := func(tag int, content []byte) asn1.RawValue {
		return asn1.RawValue{Class: asn1.ClassContextSpecific, Tag: tag, IsCompound: true, Bytes: content}
	}
	sha384 := encode(pkix.AlgorithmIdentifier{Algorithm: asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 2, 2}})
	mgf1 := encode(pkix.AlgorithmIdentifier{Algorithm: asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 1, 8}, Parameters: asn1.RawValue{FullBytes: sha384}})
	algorithm := pkix.AlgorithmIdentifier{Algorithm: asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 1, 10}, Parameters: asn1.RawValue{
		FullBytes: encode([]asn1.RawValue{tagged(0, sha384), tagged(1, mgf1), tagged(2, encode(48))}),
	}}
	half := x509.MarshalPKCS1PublicKey(&key.PublicKey)
	spki := encode(struct {
		Algorithm pkix.AlgorithmIdentifier
		Key       asn1.BitString
	}{algorithm, asn1.BitString{Bytes: half, BitLength: 8 * len(half)}})
	return encode(struct {
		Version   int
		Algorithm pkix.AlgorithmIdentifier
		Key       []byte
	}{0, algorithm, x509.MarshalPKCS1PrivateKey(key)}), string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: spki}))
}

// A key restricted to one hash function signs with that function, including in the HSM.
func TestRestrictedKey(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w := testbed.New(t)
	private, public := restrictedKey(t)
	for _, p := range []keys.Protection{keys.Host, keys.HSM} {
		t.Run(p.String(), func(t *testing.T) {
			spec := namedkeys.KeySpec{Name: "pss-" + p.String(), Context: "user-pii", Algorithm: string(algs.RSAPSS2048), Protection: p}
			if err := importKey(w, spec, private, public); err != nil {
				t.Fatal(err)
			}
			for hash, want := range map[string]error{"": nil, "SHA-384": nil, "SHA-256": fault.Malformed} {
				in := keyops.SignRequest{Key: spec.Name, Message: []byte("m"), Hash: hash}
				signed, err := w.Engine.KeyOps.Sign(t.Context(), w.Call(), &in)
				if !errors.Is(err, want) {
					t.Fatalf("%q: got %v, want %v", hash, err, want)
				}
				if err != nil {
					continue
				}
				in.Hash = ""
				if got, err := w.Engine.KeyOps.Verify(t.Context(), w.Call(), &keyops.VerifyRequest{SignRequest: in, Signature: signed.Signature}); err != nil || !got.Valid {
					t.Errorf("%q: got %+v, %v, want a valid signature", hash, got, err)
				}
			}
		})
	}
}
