package hsmtest

import (
	"bytes"
	"crypto"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"math/big"
	"strings"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/keywrap"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/fault"
	"cryptoserve/hsm"
	"cryptoserve/tools/dev/testkeys"
)

// keySelection selects the algorithms that a suite tests.
type keySelection struct {
	longRSA bool // include RSA keys above 2048 bits, which take seconds to generate
	secrets int  // ECDH runs per curve; 1 result in 256 starts with a zero byte
}

var (
	allKeys = keySelection{longRSA: true, secrets: 600}
	// fewKeys is a reduced selection for modules that forward calls to another module, which is tested separately with
	// allKeys.
	fewKeys = keySelection{secrets: 20}
)

func (e keySelection) skips(name algs.Name) bool {
	return !e.longRSA && strings.HasPrefix(string(name), "RSA") && !strings.HasSuffix(string(name), "2048")
}

// tokenKeys generates and imports keys of every supported algorithm and checks their output against the standard
// library. Unsupported algorithms must be rejected.
func tokenKeys(t *testing.T, c hsm.Config, keys keySelection) {
	token, closeToken := open(t, c)
	var generated []generatedKey
	t.Run("Generate", func(t *testing.T) {
		for _, row := range algs.Rows() {
			if err := token.Supports(row.Name); err != nil {
				if _, _, gerr := token.GenerateKey(t.Context(), "", row.Name); !errors.Is(gerr, fault.AlgorithmDisallowed) {
					t.Errorf("%s is unsupported (%v), but GenerateKey returned: %v", row.Name, err, gerr)
				}
				continue
			}
			if keys.skips(row.Name) {
				continue
			}
			t.Run(string(row.Name), func(t *testing.T) {
				public, blob, err := token.GenerateKey(t.Context(), "", row.Name)
				if err != nil {
					t.Fatal(err)
				}
				useKey(t, token, row, public, blob, keys)
				generated = append(generated, generatedKey{row, public, blob})
			})
		}
		for _, name := range []algs.Name{algs.RSAOAEP2048, algs.AES128CMAC, algs.ECDHP384} {
			t.Logf("%s: %v", name, token.Supports(name))
		}
	})
	i := newImporter(t, token)
	t.Run("Import", func(t *testing.T) { i.imports(t, keys) })
	t.Run("Legacy", i.legacy)
	if since, down := token.DownSince(); down {
		t.Fatalf("the HSM has been down since %v", since)
	}
	closeToken()
	t.Run("Restart", func(t *testing.T) {
		token := loadExisting(t, c)
		for _, k := range generated {
			t.Run(string(k.row.Name), func(t *testing.T) {
				useKey(t, token, k.row, k.public, k.blob, keySelection{secrets: 2})
			})
		}
	})
}

// blobs checks that wrapped keys cannot be extracted.
func blobs(t *testing.T, c hsm.Config) {
	token, closeToken := open(t, c)
	var all [][]byte
	for _, name := range []algs.Name{algs.ECDSAP256, algs.ECDHP384, algs.RSAPSS2048, algs.AES256GCM, algs.HMACSHA512} {
		_, blob, err := token.GenerateKey(t.Context(), "", name)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, blob)
	}
	i := newImporter(t, token)
	i.legacy(t)
	closeToken()
	onlyWrapped(t, openRaw(t, c), append(all, i.pair))
}

// useKey performs the operation that the key's algorithm supports.
func useKey(t *testing.T, token *hsm.Token, row algs.Row, public, blob []byte, keys keySelection) {
	t.Helper()
	if hasRawPublicKey(row.Name) {
		useRawKey(t, token, row.Name, public, blob)
		return
	}
	var pub crypto.PublicKey
	if public != nil {
		var err error
		if pub, err = x509.ParsePKIXPublicKey(public); err != nil {
			t.Fatal(err)
		}
	}
	switch {
	case row.Class == algs.ClassSignature:
		signsWith(t, token, row.Name, pub, public, blob)
	case row.Class == algs.ClassMAC:
		a, err := token.MAC(t.Context(), row.Name, blob, []byte("a"))
		b, berr := token.MAC(t.Context(), row.Name, blob, []byte("b"))
		if err != nil || berr != nil || bytes.Equal(a, b) {
			t.Errorf("MACs of two messages: %v, %v", err, berr)
		}
	case row.Class == algs.ClassAEAD:
		sealed, err := token.EncryptGCM(t.Context(), blob, []byte("plaintext"), []byte("aad"))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := token.DecryptGCM(t.Context(), blob, sealed, []byte("aad")); err != nil || string(got) != "plaintext" {
			t.Errorf("decrypted to %d bytes: %v", len(got), err)
		}
		for i := range sealed {
			bad := bytes.Clone(sealed)
			bad[i] ^= 1
			if _, err := token.DecryptGCM(t.Context(), blob, bad, []byte("aad")); !errors.Is(err, hsm.ErrTag) {
				t.Errorf("byte %d changed: %v", i, err)
			}
		}
	case strings.HasPrefix(string(row.Name), "RSA-OAEP"):
		for _, label := range [][]byte{nil, []byte("label")} {
			ciphertext, err := rsa.EncryptOAEP(sha256.New(), rand.Reader, pub.(*rsa.PublicKey), []byte("plaintext"), label)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := token.DecryptOAEP(t.Context(), row.Name, blob, ciphertext, label); err != nil || string(got) != "plaintext" {
				t.Errorf("decrypted to %d bytes: %v", len(got), err)
			}
		}
	default:
		checkAgreement(t, token, row.Name, pub.(*ecdsa.PublicKey), blob, keys.secrets)
	}
}

// paddings returns the paddings with which an algorithm signs.
func paddings(name algs.Name) []signature.Padding {
	switch s := string(name); {
	case strings.HasPrefix(s, "RSA-PSS"):
		return []signature.Padding{signature.PaddingPSS}
	case strings.HasPrefix(s, "RSA-PKCS1"):
		return []signature.Padding{signature.PaddingPKCS1}
	case strings.HasPrefix(s, "RSA"):
		return []signature.Padding{signature.PaddingPSS, signature.PaddingPKCS1}
	default:
		return []signature.Padding{signature.PaddingDefault}
	}
}

// verifiesDigest verifies a result of SignDigest with the standard library.
func verifiesDigest(pub crypto.PublicKey, h crypto.Hash, padding signature.Padding, digest, signed []byte) bool {
	switch pub := pub.(type) {
	case *ecdsa.PublicKey:
		n := (pub.Params().BitSize + 7) / 8
		return len(signed) == 2*n &&
			ecdsa.Verify(pub, digest, new(big.Int).SetBytes(signed[:n]), new(big.Int).SetBytes(signed[n:]))
	case *rsa.PublicKey:
		if padding == signature.PaddingPSS {
			return rsa.VerifyPSS(pub, h, digest, signed, &rsa.PSSOptions{SaltLength: h.Size()}) == nil
		}
		return rsa.VerifyPKCS1v15(pub, h, digest, signed) == nil
	default:
		return false
	}
}

func signsWith(t *testing.T, token *hsm.Token, name algs.Name, pub crypto.PublicKey, public, blob []byte) {
	t.Helper()
	for hash, h := range map[algs.Name]crypto.Hash{algs.SHA256: crypto.SHA256, algs.SHA384: crypto.SHA384, algs.SHA512: crypto.SHA512} {
		digest := digestOf(h)
		for _, padding := range paddings(name) {
			signed, err := token.SignDigest(t.Context(), name, blob, public, hash, padding, digest)
			if err != nil {
				t.Fatalf("%s, padding %d: %v", hash, padding, err)
			}
			if !verifiesDigest(pub, h, padding, digest, signed) {
				t.Errorf("%s, padding %d: the signature does not verify", hash, padding)
			}
		}
	}
}

// checkAgreement compares the HSM's ECDH results with the standard library's. The "secrets" parameter is the number of
// agreements to run. A large number also covers shared secrets that start with a zero byte.
func checkAgreement(t *testing.T, token *hsm.Token, name algs.Name, pub *ecdsa.PublicKey, blob []byte, secrets int) {
	t.Helper()
	ours, err := pub.ECDH()
	if err != nil {
		t.Fatal(err)
	}
	for range secrets {
		var peer *ecdh.PrivateKey
		if peer, err = ours.Curve().GenerateKey(rand.Reader); err != nil {
			t.Fatal(err)
		}
		want, err := peer.ECDH(ours)
		if err != nil {
			t.Fatal(err)
		}
		got, err := token.Agree(t.Context(), name, blob, peer.PublicKey().Bytes())
		if err != nil || !bytes.Equal(got.Reveal(), want) {
			t.Fatalf("shared secret mismatch: %v", err)
		}
	}
}

// importer imports test keys through an RSA key pair from Token.ImportPair.
type importer struct {
	token *hsm.Token
	pub   *rsa.PublicKey
	pair  []byte
	hash  algs.Name
}

func newImporter(t *testing.T, token *hsm.Token) importer {
	t.Helper()
	public, pair, hash, err := token.ImportPair(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := x509.ParsePKIXPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	pub := parsed.(*rsa.PublicKey)
	if pub.N.BitLen() != 4096 {
		t.Errorf("the import key has %d bits", pub.N.BitLen())
	}
	t.Logf("keys are wrapped by RSA-OAEP with %s", hash)
	return importer{token, pub, pair, hash}
}

func (i importer) wrap(t *testing.T, key []byte) []byte {
	t.Helper()
	wrapped, err := keywrap.Wrap(i.pub, i.hash, key)
	if err != nil {
		t.Fatal(err)
	}
	return wrapped
}

// imports loads keys with known values into the HSM and checks that the HSM computes the expected results with them.
func (i importer) imports(t *testing.T, keys keySelection) {
	token := i.token
	bring := func(t *testing.T, name algs.Name, key []byte) (spki, blob []byte) {
		t.Helper()
		spki, blob, err := token.ImportWrapped(t.Context(), "", i.pair, name, i.wrap(t, key), nil)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(blob, key) || len(key) > 64 && bytes.Contains(blob, key[len(key)-32:]) {
			t.Error("the blob contains the plaintext key")
		}
		return spki, blob
	}
	for name, generate := range map[algs.Name]func() (crypto.Signer, error){
		algs.ECDSAP256:    func() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) },
		algs.ECDSAP521:    func() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P521(), rand.Reader) },
		algs.ECDHP384:     func() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P384(), rand.Reader) },
		algs.RSAPSS2048:   func() (crypto.Signer, error) { return testkeys.RSA(2048, 0), nil },
		algs.RSA2048:      func() (crypto.Signer, error) { return testkeys.RSA(2048, 1), nil },
		algs.RSAPKCS14096: func() (crypto.Signer, error) { return testkeys.RSA(4096, 0), nil },
	} {
		if err := token.Supports(name); err != nil {
			t.Logf("%s: %v", name, err)
			continue
		}
		if readable := token.Profile().ReadableSecrets; readable != nil && !*readable && strings.HasPrefix(string(name), "EC") {
			if _, _, err := token.ImportWrapped(t.Context(), "", i.pair, name, i.wrap(t, make([]byte, 32)), nil); !errors.Is(err, fault.AlgorithmDisallowed) {
				t.Errorf("%s: the HSM cannot compute the public key, but ImportWrapped returned: %v", name, err)
			}
			continue
		}
		if keys.skips(name) {
			continue
		}
		t.Run(string(name), func(t *testing.T) {
			key, err := generate()
			if err != nil {
				t.Fatal(err)
			}
			der, err := x509.MarshalPKCS8PrivateKey(key)
			if err != nil {
				t.Fatal(err)
			}
			want, err := x509.MarshalPKIXPublicKey(key.Public())
			if err != nil {
				t.Fatal(err)
			}
			spki, blob := bring(t, name, der)
			if !bytes.Equal(spki, want) {
				t.Fatal("public key mismatch")
			}
			row, _ := algs.Lookup(name)
			useKey(t, token, row, spki, blob, keys)
		})
	}
	t.Run("secrets", func(t *testing.T) {
		for _, n := range []int{32, 45, 64, 128} { // RFC 2104 allows any length; SoftHSM2 keeps the padding of longer keys, which are then rejected
			key := make([]byte, n)
			_, _ = rand.Read(key)
			_, blob := bring(t, algs.HMACSHA256, key)
			mac := hmac.New(sha256.New, key)
			mac.Write([]byte("message"))
			if got, err := token.MAC(t.Context(), algs.HMACSHA256, blob, []byte("message")); err != nil || !hmac.Equal(got, mac.Sum(nil)) {
				t.Errorf("MAC mismatch with a %d-byte key: %v", n, err)
			}
		}
		key := make([]byte, 32)
		_, _ = rand.Read(key)
		_, blob := bring(t, algs.AES256GCM, key)
		sealed, err := token.EncryptGCM(t.Context(), blob, []byte("message"), []byte("aad"))
		if err != nil {
			t.Fatal(err)
		}
		block, err := aes.NewCipher(key)
		if err != nil {
			t.Fatal(err)
		}
		gcm, err := cipher.NewGCM(block)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := gcm.Open(nil, sealed[:12], sealed[12:], []byte("aad")); err != nil || string(got) != "message" {
			t.Errorf("failed to decrypt: %v", err)
		}
	})
}

func (i importer) legacy(t *testing.T) {
	key := make([]byte, 32)
	_, _ = rand.Read(key)
	wrapped := i.wrap(t, key)
	blob, kcv, err := i.token.UnwrapLegacy(t.Context(), "", i.pair, wrapped)
	if err == nil {
		err = i.token.KeepLegacy(t.Context(), 1, kcv, i.pair, wrapped)
	}
	if err != nil {
		t.Fatal(err)
	}
	want, err := hkdf.Expand(sha256.New, key, "info", 64)
	if err != nil {
		t.Fatal(err)
	}
	const gone = 3
	if err := i.token.KeepLegacy(t.Context(), gone, kcv, i.pair, wrapped); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second call must succeed with nothing to delete
		if err := i.token.DropLegacy(t.Context(), gone, kcv); err != nil {
			t.Errorf("remove the object: %v", err)
		}
	}
	other := i.wrap(t, make([]byte, 32))
	_, otherKCV, err := i.token.UnwrapLegacy(t.Context(), "", i.pair, other)
	if err != nil {
		t.Fatal(err)
	}
	if err := i.token.KeepLegacy(t.Context(), gone, otherKCV, i.pair, other); err != nil { // fails if the first key still exists
		t.Errorf("the object was not deleted: %v", err)
	}
	for _, n := range []uint32{1, 2} { // key 1 has an HSM object; key 2 must be unwrapped from blob
		got, err := i.token.LegacyExpand(t.Context(), n, blob, kcv, []byte("info"), 64)
		if err != nil || !bytes.Equal(got.Reveal(), want) {
			t.Errorf("legacy key %d: derived key mismatch: %v", n, err)
		}
	}
}

// onlyWrapped checks that the wrapped keys in blobs cannot be unwrapped into extractable, readable or persistent keys.
func onlyWrapped(t *testing.T, r *rawSession, blobs [][]byte) {
	kwp := mechanism(pkcs11.CKM_AES_KEY_WRAP_PAD)
	for _, blob := range blobs {
		for _, wrapping := range []string{hsm.LabelWrapPrivate, hsm.LabelWrapSecret} {
			for class, types := range map[uint][]uint{
				pkcs11.CKO_PRIVATE_KEY: {pkcs11.CKK_EC, pkcs11.CKK_RSA}, pkcs11.CKO_SECRET_KEY: {pkcs11.CKK_AES, pkcs11.CKK_GENERIC_SECRET},
			} {
				for _, typ := range types {
					for what, loose := range map[string][3]bool{
						"extractable": {false, true, true}, "readable": {false, false, false}, "permanent": {true, true, false},
					} {
						template := ecTemplate(class, loose[0], loose[1], loose[2])
						template[1] = attr(pkcs11.CKA_KEY_TYPE, typ)
						if _, err := r.m.UnwrapKey(r.s, kwp, r.key(wrapping), blob, template); err == nil {
							t.Errorf("a %d-byte blob was unwrapped as %s", len(blob), what)
						}
					}
				}
			}
		}
	}
	h := r.key(hsm.LabelLegacy(1))
	requireRejected(t, "an imported master key is read", func() error { _, err := r.value(h, pkcs11.CKA_VALUE); return err })
	requireRejected(t, "an imported master key is wrapped", func() error { _, err := r.m.WrapKey(r.s, kwp, aesKey(t, r), h); return err })
	requireRejected(t, "an imported master key signs with another mechanism", func() error {
		_, err := r.m.Sign(r.s, mechanism(pkcs11.CKM_SHA512_HMAC), h, []byte("x"))
		return err
	})
}
