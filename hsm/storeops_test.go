package hsm

import (
	"bytes"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"os"
	"os/exec"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/sensitive"
	"cryptoserve/softhsm/softhsmtest"
	"cryptoserve/tools/dev/testenv"
)

// TestStoreOAEP uses a key that OpenSC's pkcs11-tool generated. It decrypts with SHA-1, the only OAEP hash that
// SoftHSM2 supports.
func TestStoreOAEP(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	_, err := exec.LookPath("pkcs11-tool")
	testenv.Require(t, err)
	module, files := softhsmtest.New(t)
	c := Config{Module: module, Env: files.Env(), TokenLabel: "pki"}
	tool := func(args ...string) {
		t.Helper()
		cmd := exec.Command("pkcs11-tool", append([]string{"--module", module, "--pin", "1234", "--id", "01"}, args...)...)
		cmd.Env = append(os.Environ(), c.Env...)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("pkcs11-tool: %v\n%s", err, out)
		}
	}
	readPIN := func() (sensitive.Bytes, error) { return sensitive.Copy([]byte("1234")), nil }
	initial := c
	initial.PIN, _ = readPIN()
	if err := InitTokenWith(initial, sensitive.New([]byte("87654321"))); err != nil {
		t.Fatal(err)
	}
	generate := []string{"--token-label", "pki", "--keypairgen", "--key-type", "rsa:2048", "--label", "inbox"}
	tool(generate...)
	s := OpenStore(StoreConfig{Name: "pki", HSM: c, ReadPIN: readPIN})
	defer s.Close()
	for _, attribute := range []string{"token", "serial", "manufacturer", "model"} {
		if _, err := s.Find(t.Context(), "pkcs11:object=inbox;"+attribute+"=other"); !errors.Is(err, fault.NotFound) {
			t.Errorf("a URI with another %s: got %v", attribute, err)
		}
	}
	found, err := s.Find(t.Context(), "pkcs11:model=SoftHSM%20v2;manufacturer=SoftHSM%20project;token=pki;object=inbox;type=private")
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Check(t.Context(), found.URI, algs.RSAOAEP2048, found.Public); !errors.Is(err, fault.AlgorithmDisallowed) {
		t.Errorf("OAEP with SHA-256: got %v", err)
	}
	kind := *keyKindsByName[algs.RSAOAEP2048]
	withLabels := *importOAEP[1]
	withLabels.labels = true
	kind.oaep = &withLabels
	key := adopted{found.URI, found.Public, &kind}
	if err := s.check(t.Context(), "test", key); !errors.Is(err, ErrKeyUnsupported) {
		t.Errorf("an HSM that ignores labels: got %v", err)
	}

	public, err := x509.ParsePKIXPublicKey(found.Public)
	if err != nil {
		t.Fatal(err)
	}
	ciphertext, err := kind.oaep.encrypt(public.(*rsa.PublicKey), []byte("hello"), nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := s.decryptOAEP(t.Context(), "test", key, ciphertext, nil); err != nil || string(got) != "hello" {
		t.Fatalf("decryptOAEP: got %q, %v, want \"hello\"", got, err)
	}
	messages := map[string]bool{}
	for _, bad := range [][]byte{nil, ciphertext[1:], make([]byte, 256), bytes.Repeat([]byte{0xff}, 256)} {
		_, err := s.decryptOAEP(t.Context(), "test", key, bad, nil)
		if !errors.Is(err, fault.DecryptFailed) {
			t.Fatalf("invalid ciphertext: got %v", err)
		}
		messages[err.Error()] = true
	}
	if len(messages) != 1 {
		t.Errorf("invalid ciphertexts can be told apart: %v", messages)
	}

	tool("--token-label", "pki", "--delete-object", "--type", "privkey")
	tool("--token-label", "pki", "--delete-object", "--type", "pubkey")
	tool(generate...)
	s.refresh(t.Context())
	if _, err := s.decryptOAEP(t.Context(), "test", key, ciphertext, nil); !errors.Is(err, ErrKeyReplaced) {
		t.Errorf("a replaced key: got %v", err)
	}
}
