package main

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
)

var errTruncated = errors.New("the data is truncated")

// lp prefixes a value with its length; see "Notation" in formats.md.
func lp[T string | []byte](value T) []byte {
	length := uint16(len(value)) // #nosec G115 -- labels, names, salts and KEM ciphertexts are short
	return append(binary.BigEndian.AppendUint16(nil, length), value...)
}

func uint32Bytes(n uint32) []byte { return binary.BigEndian.AppendUint32(nil, n) }

// cutPrefixed splits uint32(length of value) || value || rest.
func cutPrefixed(data []byte) (value, rest []byte, err error) {
	if len(data) < 4 {
		return nil, nil, errTruncated
	}
	return cut(data[4:], int(binary.BigEndian.Uint32(data)))
}

// cut splits data after length bytes.
func cut(data []byte, length int) (value, rest []byte, err error) {
	if length < 0 || length > len(data) {
		return nil, nil, errTruncated
	}
	return data[:length], data[length:], nil
}

// openBlob decrypts 01 || salt (32) || nonce || ciphertext || tag; see "Key storage" in keys.md.
func openBlob(key, blob, aad []byte) ([]byte, error) {
	start, encrypted, err := cut(blob, 1+32)
	if err != nil {
		return nil, err
	}
	version := start[:1]
	salt := start[1:]

	info := slices.Concat(lp("cryptoserve/seal/1"), lp(salt))
	blobKey, err := hkdf.Expand(sha256.New, key, string(info), 32)
	if err != nil {
		return nil, err
	}

	return openGCM(blobKey, encrypted, slices.Concat(version, aad))
}

// openGCM decrypts nonce (12) || ciphertext || tag (16).
func openGCM(key, encrypted, aad []byte) ([]byte, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}

	gcm, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil, err
	}
	return gcm.Open(nil, nil, encrypted, aad)
}
