package encryption_test

import (
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"math/big"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/transit"
)

// A caller who could decrypt a value under another fingerprint would leave no trace of having read it.

type opener func(ciphertext []byte) (plaintext []byte, err error)

// checkRespellings requires that a respelling that yields the plaintext has the original's fingerprint, and that a
// rejected one has none.
func checkRespellings(w *testbed.Fixture, name string, original []byte, fingerprint []string, open opener, more ...[]byte) {
	w.T.Helper()
	plaintext, err := open(original)
	if err != nil {
		w.T.Fatalf("%s: %v", name, err)
	}

	for i, respelled := range slices.Concat([][]byte{original}, respellings(original), more) {
		var got []byte
		records := w.Records(func() { got, err = open(respelled) })
		recorded := slices.Compact(fingerprintsIn(records...))

		switch {
		case err != nil && recorded != nil:
			w.T.Errorf("%s: respelling %d is rejected, but has the fingerprint %v", name, i, recorded)
		case err == nil && bytes.Equal(got, plaintext) && !slices.Equal(recorded, fingerprint):
			w.T.Errorf("%s: respelling %d has the fingerprint %v, want %v", name, i, recorded, fingerprint)
		}
	}
}

// respellings changes the ends of a value.
func respellings(b []byte) (list [][]byte) {
	for i := 1; i <= envelope.FingerprintBytes; i++ {
		flipped := bytes.Clone(b)
		flipped[len(b)-i] ^= 0x80 // X25519 ignores this bit of a public key's last byte
		list = append(list, flipped)
	}
	for _, n := range []int{1, 16} {
		zeros := make([]byte, n)
		list = append(list, slices.Concat(b, zeros), slices.Concat(b, b[len(b)-n:]), slices.Concat(zeros, b), b[:len(b)-n], b[n:])
	}
	return list
}

// headerRespellings changes the JSON and base64 of a frame's header, but not their meaning.
func headerRespellings(frame []byte) (list [][]byte) {
	end := 2 + int(binary.BigEndian.Uint16(frame))
	header := string(frame[2:end])

	for _, edit := range [][2]string{{"{", "{ "}, {"}", "} "}, {"{", `{"x":0,`}, {"_", `\u005f`}, {`="`, `"`}, {`="`, `=\n"`}} {
		edited := strings.Replace(header, edit[0], edit[1], 1)
		length := binary.BigEndian.AppendUint16(nil, uint16(len(edited))) // #nosec G115 -- a short header
		list = append(list, slices.Concat(length, []byte(edited), frame[end:]))
	}
	return list
}

func checkFrame(w *testbed.Fixture, name, context string, frame, associated []byte) {
	w.T.Helper()
	checkRespellings(w, name, frame, tails(frame), func(b []byte) ([]byte, error) {
		out, err := w.Decrypt(context, b, string(associated))
		return out.Plaintext, err
	}, headerRespellings(frame)...)
}

func TestRespelledFramesKeepTheirFingerprint(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	format3 := []algs.Name{
		algs.AES128GCM, algs.AES192GCM, algs.AES256GCM, algs.ChaCha20Poly1305, algs.AES256CCM, algs.AES256CBC, algs.AES256CTR,
	}

	for _, row := range testbed.Writable() {
		for _, format := range []uint8{3, 4} {
			if format == 3 && !slices.Contains(format3, row.Name) {
				continue
			}
			name := testbed.ContextName(row.Name, format)
			w.NewContext(w.Tenant, contexts.ContextSpec{Name: name, Algorithm: row.Name, Format: format})
			w.App = w.NewApplication(w.Tenant, name, name)
			checkFrame(w, name, name, w.MustEncrypt(name, "a plaintext of several blocks", "").Ciphertext, nil)

			if format == 3 || row.Name != algs.AES256GCM && row.Class != algs.ClassHybrid {
				continue
			}
			stream := w.EncryptStream(name, []byte("p"), "")
			checkRespellings(w, name+" stream", stream, tails(commitmentOf(t, stream)), func(b []byte) ([]byte, error) {
				plaintext, _, err := w.DecryptStream(&encryption.StreamRequest{Context: name}, b)
				return plaintext, err
			}, headerRespellings(stream)...)
		}
	}
}

func TestRespelledUpstreamFramesKeepTheirFingerprint(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "general"})
	w.App = w.NewApplication(w.Tenant, "all", "general", pii, "payment-data")

	sample := testbed.ReadUpstreamSample(t)
	pair, err := w.Engine.Imports.CreateImport(t.Context(), w.Owner(), keys.HSM)
	w.Check(err)
	request := sample.Request()
	request.Import, request.Wrapped = pair.ID, testbed.WrapFor(t, pair, sample.PRK())
	w.Check(testbed.Second(w.Engine.Imports.ImportLegacy(t.Context(), w.Owner(), &request)))

	for _, c := range sample.Ciphertexts {
		checkFrame(w, c.ID, c.Context, c.Packed, c.AAD)
	}
	for _, c := range sample.Hybrid {
		checkFrame(w, c.ID, pii, c.Packed, c.AAD)
	}
}

func TestRespelledTransitCiphertextsKeepTheirFingerprint(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.App = w.NewTransitUser()

	for name, key := range map[string]entity.TransitKey{
		"t-aes": testbed.PlainAES, "t-convergent": testbed.ConvergentAES, "t-chacha": {Type: entity.TransitChaCha20},
	} {
		w.StoreTransitKey(name, key, testbed.KnownSecret(1))
		in := w.TransitSealed(transit.Request{Key: name, Context: []byte("c")})
		text, body := string(in.Data), transitBodies(w, in.Data)[0]

		strayBits := []byte(text)
		strayBits[len(text)-2]++ // the character before the padding has unused bits
		more := [][]byte{
			strayBits, []byte(text + "\n"), []byte(strings.TrimRight(text, "=")),
			[]byte(strings.Replace(text, ":v1:", ":v0:", 1)), []byte(strings.Replace(text, ":v1:", ":v01:\r\n", 1)),
		}
		for _, respelled := range respellings(body) {
			more = append(more, base64.StdEncoding.AppendEncode([]byte("vault:v1:"), respelled))
		}

		checkRespellings(w, name, in.Data, tails(body), func(b []byte) ([]byte, error) {
			out, err := w.TransitDecrypt(transit.Request{Key: name, Context: in.Context, Data: b})
			return out.Data, err
		}, more...)
	}
}

func TestRespelledNamedKeyCiphertextsKeepTheirFingerprint(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)

	checkKeyCiphertext(w, w.NewKey(algs.AES256GCM, keys.HSM), algs.AES256GCM)
	for _, row := range algs.Rows() {
		for _, protection := range []keys.Protection{keys.Host, keys.HSM} {
			unsupported := protection == keys.HSM && w.HSM.Supports(row.Name) != nil
			switch {
			case unsupported, testbed.SlowToGenerate(row.Name):
			case row.Class == algs.ClassPublicEncryption:
				checkKeyCiphertext(w, w.NewKey(row.Name, protection), row.Name)
			case row.Class == algs.ClassKEM:
				checkEncapsulation(w, w.NewKey(row.Name, protection))
			}
		}
	}
}

func checkKeyCiphertext(w *testbed.Fixture, key string, algorithm algs.Name) {
	w.T.Helper()
	ctx, e := w.T.Context(), w.Engine.KeyOps
	encrypt := func() keyops.KeyEncryptResult {
		out, err := e.KeyEncrypt(ctx, w.Call(), &keyops.KeyEncryptRequest{Key: key, Plaintext: []byte("p")})
		w.Check(err)
		return out
	}
	sealed := encrypt()

	var congruent [][]byte
	if algorithm == algs.RSAOAEP2048 {
		public, err := x509.ParsePKCS1PublicKey(w.Version(sealed.KeyID).Public)
		w.Check(err)
		plusModulus := func() []byte { return new(big.Int).Add(new(big.Int).SetBytes(sealed.Ciphertext), public.N).Bytes() }

		for attempt := 0; attempt < 100 && len(plusModulus()) > public.Size(); attempt++ { // prefer a sum of the same length
			sealed = encrypt()
		}
		congruent = append(congruent, plusModulus())
	}

	checkRespellings(w, key, sealed.Ciphertext, tails(sealed.Ciphertext), func(b []byte) ([]byte, error) {
		out, err := e.KeyDecrypt(ctx, w.Call(), &keyops.KeyDecryptRequest{Key: key, Ciphertext: b})
		return out.Secret, err
	}, congruent...)
}

func checkEncapsulation(w *testbed.Fixture, key string) {
	w.T.Helper()
	ctx, e := w.T.Context(), w.Engine.KeyOps
	shared, err := e.Encapsulate(ctx, w.Call(), key)
	w.Check(err)

	checkRespellings(w, key, shared.Ciphertext, tails(shared.Ciphertext), func(b []byte) ([]byte, error) {
		out, err := e.Decapsulate(ctx, w.Call(), keyuse.VersionRef{Key: key}, b)
		return out.Secret, err
	})
}
