package main

import (
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// messageKeyBytes lists the supported algorithms; see "Format 4" in formats.md.
var messageKeyBytes = map[string]int{"AES-128-GCM": 16, "AES-192-GCM": 24, "AES-256-GCM": 32, hybridP256: 32, hybridX25519: 32}

type header struct {
	Format      int    `json:"v"`
	KeyID       string `json:"kid"`
	Algorithm   string `json:"alg"`
	Salt        []byte `json:"salt"`
	Commitment  []byte `json:"kc"`
	SegmentSize int    `json:"seg"`
}

// decrypt decrypts a ciphertext with its key version from the items of a backup.
func decrypt(device *hsm, items, ciphertext, associatedData []byte) ([]byte, error) {
	h, body, err := readHeader(ciphertext)
	if err != nil {
		return nil, err
	}
	aad := slices.Concat(ciphertext[:len(ciphertext)-len(body)], associatedData)

	version, err := findVersion(items, h.KeyID)
	if err != nil {
		return nil, err
	}

	secret, err := version.key(device)
	if err != nil {
		return nil, err
	}

	info := slices.Concat(lp("cryptoserve/4"), lp(h.Algorithm), lp(h.Salt))
	if kem, isHybrid := kems[h.Algorithm]; isHybrid {
		var encapsulated []byte
		encapsulated, body, err = cut(body, kem.ciphertextBytes)
		if err != nil {
			return nil, err
		}

		secret, err = kem.decapsulate(encapsulated, secret)
		if err != nil {
			return nil, err
		}
		info = append(info, lp(encapsulated)...)
	}

	n := messageKeyBytes[h.Algorithm]
	okm, err := hkdf.Expand(sha256.New, secret, string(info), n+32)
	if err != nil {
		return nil, err
	}
	if subtle.ConstantTimeCompare(okm[n:], h.Commitment) != 1 {
		return nil, errors.New("the key does not match the ciphertext's commitment")
	}

	return openGCM(okm[:n], body, aad)
}

func readHeader(ciphertext []byte) (h header, body []byte, err error) {
	length, rest, err := cut(ciphertext, 2)
	if err != nil {
		return h, nil, err
	}

	text, body, err := cut(rest, int(binary.BigEndian.Uint16(length)))
	if err != nil {
		return h, nil, err
	}
	if err := json.Unmarshal(text, &h); err != nil {
		return h, nil, fmt.Errorf("header: %w", err)
	}

	supported := h.Format == 4 && h.SegmentSize == 0 && messageKeyBytes[h.Algorithm] != 0
	if !supported {
		return h, nil, errors.New("only format 4 messages with AES-GCM, " + hybridP256 + " or " + hybridX25519 + " are supported")
	}
	return h, body, nil
}
