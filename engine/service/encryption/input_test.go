package encryption_test

import (
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/service/encryption"
)

// wipedBytes is a request buffer that the engine can wipe.
type wipedBytes []byte

func (b wipedBytes) Wipe() { clear(b) }

func TestInputIsWipedAfterUse(t *testing.T) {
	w := testbed.New(t)
	plaintext := wipedBytes("secret")
	encrypted, err := w.Engine.Encryption.Encrypt(t.Context(), w.Call(),
		&encryption.EncryptRequest{Context: "user-pii", Plaintext: plaintext, Input: plaintext})
	if err != nil || plaintext[0] != 0 {
		t.Fatalf("Encrypt left %q, %v", plaintext, err)
	}
	ciphertext := wipedBytes(encrypted.Ciphertext)
	decrypted, err := w.Engine.Encryption.Decrypt(t.Context(), w.Call(),
		&encryption.DecryptRequest{Context: "user-pii", Ciphertext: ciphertext, Input: ciphertext})
	if err != nil || string(decrypted.Plaintext) != "secret" || ciphertext[len(ciphertext)/4] != 0 {
		t.Fatalf("Decrypt returned %q, %v and left %q", decrypted.Plaintext, err, ciphertext)
	}
}
