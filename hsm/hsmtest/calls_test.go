package hsmtest

import (
	"bytes"
	"crypto"
	"crypto/ecdh"
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/hsm"
	"cryptoserve/tools/dev/testenv"
)

// callCounts lists the PKCS#11 calls of each operation once its key is cached, by the way in which the key is stored.
// Zero means that the operation does not apply. The manual's performance page has the same figures.
var callCounts = []struct {
	name                       string
	algorithm                  algs.Name
	run                        func(*countedKey) error
	wrapped, resident, adopted int
}{
	{"derive", "", (*countedKey).derive, 2, 2, 0},
	{"random", "", (*countedKey).random, 1, 1, 0},
	{"sign as node", "", (*countedKey).signAsNode, 2, 2, 0},
	{"sign", algs.ECDSAP256, (*countedKey).signDigest, 2, 2, 2},
	{"sign", algs.ECDSAP521, (*countedKey).signDigest, 2, 2, 2},
	{"sign", algs.RSAPSS2048, (*countedKey).signDigest, 2, 2, 2},
	{"sign", algs.RSAPKCS12048, (*countedKey).signDigest, 2, 2, 2},
	{"sign", algs.Ed25519, (*countedKey).signMessage, 0, 2, 0}, // SoftHSM2 cannot wrap it
	{"MAC", algs.HMACSHA512, (*countedKey).mac, 2, 4, 0},
	{"MAC", algs.AES256CMAC, (*countedKey).mac, 2, 4, 0},
	{"encrypt", algs.AES256GCM, (*countedKey).encrypt, 3, 5, 0},
	{"decrypt", algs.AES256GCM, (*countedKey).decrypt, 2, 4, 0},
	{"agree", algs.ECDHP256, (*countedKey).agree, 3, 6, 0},
	{"generate", algs.AES256GCM, (*countedKey).generate, 15, 22, 0},
	{"generate", algs.ECDSAP256, (*countedKey).generate, 14, 14, 0},
}

// TestCallCounts counts the C calls that reach the module. Each can be a round trip to a network HSM.
func TestCallCounts(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()

	log := filepath.Join(t.TempDir(), "calls")
	logged := func(c hsm.Config) hsm.Config {
		c.Module = Shim(t, c.Module, LogsCalls(log))
		c.Sessions = 1
		return c
	}
	wrapping, _ := open(t, logged(SoftHSM(t)))

	minimal := SoftHSM(t)
	minimal.Profile = Vendor{Name: "minimal"}.Profile(t)
	deriveOnly, _ := open(t, logged(minimal))

	foreign := SoftHSM(t)
	raw := openRaw(t, foreign)
	for name, size := range map[algs.Name]any{
		algs.ECDSAP256: curveP256, algs.ECDSAP521: curveP521, algs.RSAPSS2048: 2048, algs.RSAPKCS12048: 2048,
	} {
		raw.foreignPair(string(name), string(name), size)
	}
	store := openStore(t, logged(foreign), nil)

	for _, row := range callCounts {
		t.Run(strings.TrimSpace(row.name+" "+string(row.algorithm)), func(t *testing.T) {
			check := func(storage string, want int, run func() error) {
				calls := fewestCalls(t, log, run)
				t.Logf("%s: %d calls %v", storage, len(calls), calls)
				if len(calls) != want {
					t.Errorf("%s: got %d calls, want %d", storage, len(calls), want)
				}
			}

			if row.wrapped > 0 {
				wrapped := newCountedKey(t, wrapping, row.algorithm)
				check("wrapped", row.wrapped, func() error { return row.run(wrapped) })
			}

			resident := newCountedKey(t, deriveOnly, row.algorithm)
			check("resident", row.resident, func() error { return row.run(resident) })

			if row.adopted > 0 {
				key := findStored(t, store, string(row.algorithm))
				check("adopted", row.adopted, func() error { return signStored(t, store, key, row.algorithm) })
			}
		})
	}
}

// fewestCalls returns the shortest call sequence of several runs, because the first run loads the key and another may
// coincide with a store's periodic check.
func fewestCalls(t *testing.T, log string, run func() error) (fewest []string) {
	t.Helper()
	for i := range 5 {
		if err := os.Truncate(log, 0); err != nil {
			t.Fatal(err)
		}
		if err := run(); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(log)
		if err != nil {
			t.Fatal(err)
		}

		calls := strings.Fields(string(text))
		if i == 0 || len(calls) < len(fewest) {
			fewest = calls
		}
	}
	return fewest
}

func TestModuleWantsLargerBuffers(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()

	for name, ends := range map[string]bool{"operation stays active": false, "operation ends": true} {
		t.Run(name, func(t *testing.T) {
			c := SoftHSM(t)
			token, closeToken := open(t, c)
			want := token.MasterKCV()
			closeToken()

			c.Module = Shim(t, c.Module, WantsBuffer(8192, ends))
			token = loadExisting(t, c)
			if !bytes.Equal(token.MasterKCV(), want) {
				t.Error("the master key computes a different HMAC")
			}

			for _, row := range callCounts {
				if row.wrapped == 0 {
					continue
				}
				if err := row.run(newCountedKey(t, token, row.algorithm)); err != nil {
					t.Errorf("%s %s: %v", row.name, row.algorithm, err)
				}
			}
		})
	}
}

// A store opens two sessions more than its setting, even if the HSM reports no limit.
func TestStoreStaysWithinSessionLimit(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()

	const limit = 3
	log := filepath.Join(t.TempDir(), "calls")
	c := SoftHSM(t)
	openRaw(t, c).foreignPair("ca", "1", curveP256)
	c.Module = Shim(t, c.Module, LogsCalls(log))
	c.Sessions = 1
	store := openStore(t, c, nil)
	key := findStored(t, store, "ca")

	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			if err := store.Check(t.Context(), key.URI, algs.ECDSAP256, key.Public); err != nil {
				t.Error(err)
			}
		})
	}
	callers.Wait()

	calls, err := os.ReadFile(log)
	opened := bytes.Count(calls, []byte("C_OpenSession"))
	if err != nil || opened != limit {
		t.Errorf("the store opened %d sessions, want %d: %v", opened, limit, err)
	}
}

// countedKey runs the operations of callCounts.
type countedKey struct {
	t                        *testing.T
	token                    *hsm.Token
	name                     algs.Name
	input                    []byte
	public, blob, ciphertext []byte
}

// newCountedKey generates a key, unless name is empty.
func newCountedKey(t *testing.T, token *hsm.Token, name algs.Name) *countedKey {
	t.Helper()
	k := &countedKey{t: t, token: token, name: name, input: digestOf(crypto.SHA256)}
	if name == "" {
		return k
	}

	if err := k.generate(); err != nil {
		t.Fatalf("generate %s: %v", name, err)
	}
	return k
}

func (k *countedKey) generate() (err error) {
	k.public, k.blob, err = k.token.GenerateKey(k.t.Context(), "", k.name)
	return err
}

func (k *countedKey) derive() error {
	_, err := k.token.Expand(k.t.Context(), k.input, 32)
	return err
}

func (k *countedKey) random() error {
	_, err := k.token.Random(k.t.Context(), 1024)
	return err
}

func (k *countedKey) signAsNode() error {
	_, err := k.token.NodeSigner().Sign(nil, k.input, crypto.SHA256)
	return err
}

func (k *countedKey) signDigest() error {
	_, err := k.token.SignDigest(k.t.Context(), k.name, k.blob, k.public, algs.SHA256, 0, k.input)
	return err
}

func (k *countedKey) signMessage() error {
	_, err := k.token.SignMessage(k.t.Context(), k.name, k.blob, k.public, k.input, signature.Options{})
	return err
}

func (k *countedKey) mac() error {
	_, err := k.token.MAC(k.t.Context(), k.name, k.blob, k.input)
	return err
}

func (k *countedKey) encrypt() (err error) {
	k.ciphertext, err = k.token.EncryptGCM(k.t.Context(), k.blob, k.input, nil)
	return err
}

func (k *countedKey) decrypt() error {
	if k.ciphertext == nil {
		if err := k.encrypt(); err != nil {
			return err
		}
	}

	plaintext, err := k.token.DecryptGCM(k.t.Context(), k.blob, k.ciphertext, nil)
	if err == nil && !bytes.Equal(plaintext, k.input) {
		k.t.Error("decryption returned a different plaintext")
	}
	return err
}

func (k *countedKey) agree() error {
	peer, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		return err
	}

	_, err = k.token.Agree(k.t.Context(), k.name, k.blob, peer.PublicKey().Bytes())
	return err
}
