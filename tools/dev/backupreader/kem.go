package main

import (
	"crypto/hpke"

	"github.com/cloudflare/circl/kem/xwing"
)

const (
	hybridP256   = "P256MLKEM768+AES-256-GCM"
	hybridX25519 = "X25519MLKEM768+AES-256-GCM"
)

// kems lists the KEMs of the supported hybrid algorithms; see "Key encapsulation" in algorithms.md.
var kems = map[string]struct {
	ciphertextBytes int
	decapsulate     func(ciphertext, seed []byte) ([]byte, error)
}{
	hybridP256:   {1153, decapsulateP256},
	hybridX25519: {xwing.CiphertextSize, decapsulateXWing},
}

func decapsulateP256(ciphertext, seed []byte) ([]byte, error) {
	key, err := hpke.MLKEM768P256().NewPrivateKey(seed)
	if err != nil {
		return nil, err
	}

	recipient, err := hpke.NewRecipient(ciphertext, key, hpke.HKDFSHA256(), hpke.ExportOnly(), nil)
	if err != nil {
		return nil, err
	}
	return recipient.Export("cryptoserve/1/hybrid-context", 32)
}

func decapsulateXWing(ciphertext, seed []byte) ([]byte, error) {
	return xwing.Decapsulate(ciphertext, seed), nil
}
