package aead

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"math"
)

// CBC and CTR use encrypt-then-MAC, implemented by sealMAC and openMAC. Their key is the AES key followed by a 32-byte
// HMAC key. Ciphertext formats 1 to 3 use the same code but leave the associated data out of the MAC.

func cbcSuite(key int) *suite {
	return &suite{
		key: key + macBytes, nonce: blockBytes, tag: macBytes, padding: blockBytes, max: math.MaxUint64,
		seal: withRandomNonce(blockBytes, sealCBC), open: openCBC,
	}
}

func ctrSuite(key int) *suite {
	return &suite{
		key: key + macBytes, nonce: nonceBytes, tag: macBytes, max: gcmMaxPlaintext,
		tooLarge: "AES-CTR plaintext must be at most 64 GiB", seal: withRandomNonce(nonceBytes, sealCTR), open: openCTR,
	}
}

func sealCBC(dst, key, nonce, plaintext, associated []byte) ([]byte, error) {
	return sealMAC(dst, key, nonce, plaintext, boundMAC(macKey(key), associated), encryptCBC)
}

func openCBC(dst, key, sealed, associated []byte) ([]byte, error) {
	return openMAC(dst, key, sealed, blockBytes, boundMAC(macKey(key), associated), decryptCBC)
}

func sealCTR(dst, key, nonce, plaintext, associated []byte) ([]byte, error) {
	return sealMAC(dst, key, nonce, plaintext, boundMAC(macKey(key), associated), cryptCTR)
}

func openCTR(dst, key, sealed, associated []byte) ([]byte, error) {
	return openMAC(dst, key, sealed, nonceBytes, boundMAC(macKey(key), associated), cryptCTR)
}

func encKey(key []byte) []byte { return key[:len(key)-macBytes] }
func macKey(key []byte) []byte { return key[len(key)-macBytes:] }

// crypt encrypts or decrypts its input and appends the result to dst.
type crypt func(dst, key, nonce, in []byte) ([]byte, error)

// sealMAC appends nonce || ciphertext || tag to dst. The tag covers any data already written to mac, the nonce and the
// ciphertext.
func sealMAC(dst, key, nonce, plaintext []byte, mac hash.Hash, encrypt crypt) ([]byte, error) {
	start := len(dst)
	dst, err := encrypt(append(dst, nonce...), encKey(key), nonce, plaintext)
	if err != nil {
		return nil, err
	}
	mac.Write(dst[start:])
	return mac.Sum(dst), nil
}

// openMAC checks the MAC in constant time, then decrypts.
func openMAC(dst, key, sealed []byte, nonce int, mac hash.Hash, decrypt crypt) ([]byte, error) {
	if len(sealed) < nonce+macBytes {
		return nil, ErrOpen
	}
	message, tag := sealed[:len(sealed)-macBytes], sealed[len(sealed)-macBytes:]
	mac.Write(message)
	if !hmac.Equal(mac.Sum(nil), tag) {
		return nil, ErrOpen
	}
	return decrypt(dst, encKey(key), message[:nonce], message[nonce:])
}

// boundMAC returns an HMAC-SHA256 to which the length of the associated data (a big-endian uint64) and the associated
// data itself have been written. The length prefix marks where the associated data ends and the nonce begins.
func boundMAC(key, associated []byte) hash.Hash {
	h := hmac.New(sha256.New, key)
	var length [8]byte
	binary.BigEndian.PutUint64(length[:], uint64(len(associated)))
	h.Write(length[:])
	h.Write(associated)
	return h
}

func encryptCBC(dst, key, iv, plaintext []byte) ([]byte, error) {
	return appendCBC(dst, key, iv, plaintext, PadPKCS5)
}

// decryptCBC decrypts and removes the padding. To avoid a padding oracle, it must be called only on authenticated
// ciphertext.
func decryptCBC(dst, key, iv, ciphertext []byte) ([]byte, error) {
	return appendCBCPlaintext(dst, key, iv, ciphertext, PadPKCS5)
}

// cryptCTR encrypts or decrypts with AES-CTR. For a 12-byte nonce, the initial counter block is nonce || uint32(0). A
// 16-byte nonce is itself the initial counter block. The message size limit keeps the counter within 32 bits.
func cryptCTR(dst, key, nonce, in []byte) ([]byte, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	var counter [blockBytes]byte
	copy(counter[:], nonce)
	start := len(dst)
	dst = append(dst, in...)
	cipher.NewCTR(block, counter[:]).XORKeyStream(dst[start:], dst[start:])
	return dst, nil
}
