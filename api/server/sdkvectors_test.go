package server_test

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/sdk"
	"cryptoserve/api/wire"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/hash"
	"cryptoserve/engine/crypto/kem"
	"cryptoserve/engine/crypto/mac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/envelope"
)

var update = flag.Bool("update", false, "write the test vectors of all SDKs anew")

const vectorsFile = "../testdata/vectors.json"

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

var aboutVectors = []string{
	"Test vectors for the SDKs, made by the code of the server: go test ./api/server -run Vectors -args -update. Bytes are in standard base64.",
	"message_keys: key and head are what POST /api/v1/crypto/message-key answers. ciphertext = head || nonce || AES-GCM(key, nonce, plaintext, prefix || associated_data), " +
		"where prefix is the length (2 bytes, big-endian) and the header at the beginning of head. data_key never leaves a node; the key is derived from it.",
	"refused: frames that must not open with the key.",
	"hashes and macs: hex is the result for data, for macs under key.",
}

func readVectors(t *testing.T) vectors {
	t.Helper()
	text, err := os.ReadFile(vectorsFile)
	if err != nil {
		t.Fatal(err)
	}
	var v vectors
	if err := json.Unmarshal(text, &v); err != nil || len(v.MessageKeys) < 4 || len(v.Hashes) == 0 || len(v.MACs) == 0 || len(v.Refused) == 0 {
		t.Fatalf("%d message keys, %v", len(v.MessageKeys), err)
	}
	return v
}

// TestVectorsOfTheServer checks the server's key derivation, decryption and digests against the vector file.
func TestVectorsOfTheServer(t *testing.T) {
	if *update {
		writeVectors(t)
	}
	v := readVectors(t)
	for _, k := range v.MessageKeys {
		f, err := envelope.ParseHead(k.Head)
		if err != nil {
			t.Fatal(err)
		}
		if key, err := f.MessageKey(k.DataKey); err != nil || !bytes.Equal(key, k.Key) || f.Context != k.Context || f.KeyID != k.KeyID || f.Algorithm != k.Algorithm {
			t.Errorf("%s: another key, or %v", k.Algorithm, err)
		}
		for _, m := range k.Messages {
			whole, err := envelope.Parse(m.Ciphertext)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := whole.Open(nil, k.DataKey, m.AssociatedData); err != nil || !bytes.Equal(got, m.Plaintext) {
				t.Errorf("%s: opens to %q, %v", k.Algorithm, got, err)
			}
			made, err := envelope.Parse(sealedBySDK(t, &k, &m))
			if err != nil {
				t.Fatal(err)
			}
			if got, err := made.Open(nil, k.DataKey, m.AssociatedData); err != nil || !bytes.Equal(got, m.Plaintext) {
				t.Errorf("%s: what the SDK seals opens to %q, %v", k.Algorithm, got, err)
			}
		}
	}
	for _, h := range v.Hashes {
		if got, err := hash.Sum(algs.Canonical(h.Algorithm), h.Data, 0); err != nil || hex.EncodeToString(got) != h.Hex {
			t.Errorf("%s: got %x, %v, want %s", h.Algorithm, got, err, h.Hex)
		}
		if got, err := sdk.Hash(h.Data, h.Algorithm); err != nil || got != h.Hex { // BLAKE2b is linked here
			t.Errorf("%s in the SDK: %s, %v", h.Algorithm, got, err)
		}
	}
	for _, h := range v.MACs {
		if got, err := mac.Sum(algs.Canonical(h.Algorithm), h.Key, h.Data, mac.Options{}); err != nil || hex.EncodeToString(got) != h.Hex {
			t.Errorf("%s: got %x, %v, want %s", h.Algorithm, got, err, h.Hex)
		}
	}
}

// sealedBySDK encrypts a message with the SDK, using a message key from a fake node.
func sealedBySDK(t *testing.T, k *keyVector, m *messageVector) []byte {
	t.Helper()
	answer, err := json.Marshal(wire.MessageKeyResponse{Head: k.Head, Key: k.Key, Messages: 1, Seconds: 60})
	if err != nil {
		t.Fatal(err)
	}
	app, err := sdk.Open(t.Context(), sdk.Config{Client: client.Config{
		Server: "https://node.example", Token: client.StaticToken("a"),
		Transport: roundTripFunc(func(r *http.Request) (*http.Response, error) {
			return &http.Response{
				StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(bytes.NewReader(answer)), Request: r,
			}, nil
		}),
	}})
	if err != nil {
		t.Fatal(err)
	}
	frame, err := app.Seal(t.Context(), k.Context, m.Plaintext, sdk.Bind(m.AssociatedData))
	if err != nil {
		t.Fatal(err)
	}
	return frame
}

// TestKindsOfTheSDK checks that every server error kind has an SDK error kind with advice.
func TestKindsOfTheSDK(t *testing.T) {
	for _, kind := range fault.Kinds() {
		e := &client.Error{Code: kind.Code()}
		if k := e.Kind(); k == nil || k.Advice() == "" || !errors.Is(e, k) {
			t.Errorf("%s has no kind", kind.Code())
		}
	}
}

func writeVectors(t *testing.T) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	random := func(n int) []byte {
		b := make([]byte, n)
		_, _ = rand.Read(b) // never fails
		return b
	}
	v := vectors{About: aboutVectors}
	for _, name := range []algs.Name{algs.AES256GCM, algs.AES128GCM, algs.AES192GCM, algs.X25519MLKEM768AES256GCM} {
		k := keyVector{Context: "user-pii", KeyID: "key_user-pii_0123456789abcdef", Algorithm: name, DataKey: random(envelope.KeyBytes)}
		p := envelope.Params{Format: 4, Context: k.Context, KeyID: k.KeyID, Algorithm: name}
		var err error
		if name == algs.X25519MLKEM768AES256GCM {
			public, _, err := kem.Generate(name)
			must(err)
			p.Encapsulated, k.DataKey, err = kem.Encapsulate(name, public)
			must(err)
		}
		k.Head, k.Key, err = envelope.NewMessageKey(p, k.DataKey)
		must(err)
		block, err := aes.NewCipher(k.Key)
		must(err)
		gcm, err := cipher.NewGCM(block)
		must(err)
		prefix := 2 + int(binary.BigEndian.Uint16(k.Head))
		for _, text := range [][2]string{{"", ""}, {"hello", ""}, {"Grüße, 世界", "row 17"}, {strings.Repeat("0123456789", 10), "\x00\xff"}} {
			m := messageVector{Nonce: random(envelope.NonceBytes), Plaintext: []byte(text[0]), AssociatedData: []byte(text[1])}
			aad := append(bytes.Clone(k.Head[:prefix]), m.AssociatedData...)
			m.Ciphertext = gcm.Seal(append(bytes.Clone(k.Head), m.Nonce...), m.Nonce, m.Plaintext, aad)
			k.Messages = append(k.Messages, m)
		}
		v.MessageKeys = append(v.MessageKeys, k)
	}
	first := v.MessageKeys[0]
	frame := first.Messages[2]
	flipped := func(at int) []byte {
		b := bytes.Clone(frame.Ciphertext)
		b[(at+len(b))%len(b)] ^= 1
		return b
	}
	stream, _, err := envelope.StreamHeader(envelope.Params{Format: 4, Context: first.Context, KeyID: first.KeyID, Algorithm: algs.AES256GCM}, first.DataKey)
	must(err)
	v.Refused = []frameVector{
		{"other associated data", first.Key, []byte("row 18"), frame.Ciphertext},
		{"no associated data", first.Key, nil, frame.Ciphertext},
		{"a changed tag", first.Key, frame.AssociatedData, flipped(-1)},
		{"a changed nonce", first.Key, frame.AssociatedData, flipped(len(first.Head))},
		{"a changed name of the context in the header", first.Key, frame.AssociatedData, bytes.Replace(frame.Ciphertext, []byte("user-pii"), []byte("user-pij"), 1)},
		{"the key of another head", v.MessageKeys[3].Key, frame.AssociatedData, frame.Ciphertext},
		{"cut in the tag", first.Key, frame.AssociatedData, frame.Ciphertext[:len(frame.Ciphertext)-1]},
		{"cut in the header", first.Key, frame.AssociatedData, frame.Ciphertext[:100]},
		{"a stream, which has no message key", first.Key, nil, append(stream, make([]byte, 64)...)},
	}
	for _, data := range []string{"", "hello", strings.Repeat("a", 200)} {
		for _, name := range []string{"sha256", "sha384", "sha512", "sha3-256", "blake2b"} {
			sum, err := hash.Sum(algs.Canonical(name), []byte(data), 0)
			must(err)
			v.Hashes = append(v.Hashes, hashVector{Algorithm: name, Data: []byte(data), Hex: hex.EncodeToString(sum)})
		}
		for _, name := range []string{"hmac-sha256", "hmac-sha512"} {
			key := random(64)
			sum, err := mac.Sum(algs.Canonical(name), key, []byte(data), mac.Options{})
			must(err)
			v.MACs = append(v.MACs, hashVector{Algorithm: name, Key: key, Data: []byte(data), Hex: hex.EncodeToString(sum)})
		}
	}
	text, err := json.MarshalIndent(v, "", "  ")
	must(err)
	must(os.WriteFile(vectorsFile, append(text, '\n'), 0o600))
}
