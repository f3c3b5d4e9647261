package sdk

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/crypto/algs"
)

// vectors holds the test vectors shared by the server and all SDKs. The server code generates them.
type vectors struct {
	About       []string      `json:"about"`
	MessageKeys []keyVector   `json:"message_keys"`
	Hashes      []hashVector  `json:"hashes"`
	MACs        []hashVector  `json:"macs"`
	Refused     []frameVector `json:"refused"`
}

type keyVector struct {
	Context   string          `json:"context"`
	KeyID     string          `json:"key_id"`
	Algorithm algs.Name       `json:"algorithm"`
	DataKey   []byte          `json:"data_key"`
	Head      []byte          `json:"head"`
	Key       []byte          `json:"key"`
	Messages  []messageVector `json:"messages"`
}

type messageVector struct {
	Nonce          []byte `json:"nonce"`
	Plaintext      []byte `json:"plaintext"`
	AssociatedData []byte `json:"associated_data"`
	Ciphertext     []byte `json:"ciphertext"`
}

type frameVector struct {
	Why            string `json:"why"`
	Key            []byte `json:"key"`
	AssociatedData []byte `json:"associated_data"`
	Ciphertext     []byte `json:"ciphertext"`
}

type hashVector struct {
	Algorithm string `json:"algorithm"`
	Key       []byte `json:"key,omitempty"`
	Data      []byte `json:"data"`
	Hex       string `json:"hex"`
}

func readVectors(t testing.TB) vectors {
	t.Helper()
	text, err := os.ReadFile("../testdata/vectors.json")
	if err != nil {
		t.Fatal(err)
	}
	var v vectors
	if err := json.Unmarshal(text, &v); err != nil || len(v.MessageKeys) < 4 || len(v.Hashes) == 0 || len(v.MACs) == 0 || len(v.Refused) == 0 {
		t.Fatalf("%d message keys, %v", len(v.MessageKeys), err)
	}
	return v
}

// TestVectors checks the SDK's decryption, encryption and digests against the server's vectors. The test that the
// server decrypts SDK output is in package server: tests here may only use the standard library, because 'go mod tidy'
// resolves their imports.
func TestVectors(t *testing.T) {
	v := readVectors(t)
	for _, k := range v.MessageKeys {
		key, err := newMessageKey(k.Head, k.Key, 1, time.Time{})
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range k.Messages {
			head, body, ok := splitFrame(m.Ciphertext)
			if !ok || !bytes.Equal(head, k.Head) {
				t.Fatalf("%s: another head", k.Algorithm)
			}
			if got, err := key.open(body, m.AssociatedData); err != nil || !bytes.Equal(got, m.Plaintext) {
				t.Errorf("%s: opens to %q, %v", k.Algorithm, got, err)
			}
			head, body, ok = splitFrame(key.seal(m.Plaintext, m.AssociatedData))
			if got, err := key.open(body, m.AssociatedData); !ok || !bytes.Equal(head, k.Head) || err != nil || !bytes.Equal(got, m.Plaintext) {
				t.Errorf("%s: what is sealed here opens to %q, %v", k.Algorithm, got, err)
			}
		}
	}
	for _, r := range v.Refused {
		head, body, ok := splitFrame(r.Ciphertext)
		if !ok {
			continue // rejected before a key is requested
		}
		key, err := newMessageKey(head, r.Key, 1, time.Time{})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := key.open(body, r.AssociatedData); err == nil {
			t.Errorf("%s: opens to %q", r.Why, got)
		}
	}
	for _, h := range v.Hashes {
		got, err := Hash(h.Data, strings.ToUpper(h.Algorithm))
		if h.Algorithm == "blake2b" {
			if !errors.Is(err, errNotLinked) { // covered by the test in package server
				t.Errorf("got %s, %v, want errNotLinked", got, err)
			}
			continue
		}
		if err != nil || got != h.Hex {
			t.Errorf("%s: got %s, %v, want %s", h.Algorithm, got, err, h.Hex)
		}
	}
	for _, h := range v.MACs {
		good, err := VerifyMAC(h.Data, h.Key, h.Hex, h.Algorithm)
		if bad, _ := VerifyMAC(append(h.Data, 0), h.Key, h.Hex, h.Algorithm); err != nil || !good || bad {
			t.Errorf("%s: got %v, %v, %v, want true for the original data and false for modified data",
				h.Algorithm, good, bad, err)
		}
	}
}
