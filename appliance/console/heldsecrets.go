package console

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/base64"
	"sync"
)

// A form that is shown again never contains a secret that was typed into it. So that the user can save what they have
// tested, it holds the secret encrypted under a key that lasts as long as the process.
var heldSecrets = sync.OnceValue(func() cipher.AEAD {
	key := make([]byte, 32)
	rand.Read(key)
	block, _ := aes.NewCipher(key)                 // the key size is valid
	aead, _ := cipher.NewGCMWithRandomNonce(block) // the block cipher is AES
	return aead
})

// secretScope binds a held secret to its session, form and field.
func (v *request) secretScope(name string) []byte {
	session := v.sessionHash()
	return append(session[:], v.r.URL.Path+" "+v.r.URL.Query().Encode()+" "+name...)
}

func (v *request) holdSecret(name, secret string) string {
	// #nosec G407 -- the AEAD generates a random nonce, and takes none
	return base64.RawURLEncoding.EncodeToString(heldSecrets().Seal(nil, nil, []byte(secret), v.secretScope(name)))
}

// heldSecret decrypts the result of holdSecret. It returns "" if it cannot.
func (v *request) heldSecret(name, held string) string {
	ciphertext, _ := base64.RawURLEncoding.DecodeString(held) // Open rejects damaged input
	secret, _ := heldSecrets().Open(nil, nil, ciphertext, v.secretScope(name))
	return string(secret)
}
