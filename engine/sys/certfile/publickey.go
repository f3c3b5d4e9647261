package certfile

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"strings"
)

var (
	errNoPublicKey       = errors.New("the file contains no usable public key")
	errSeveralPublicKeys = errors.New("the file contains more than a public key; supply only one public key")
)

// PublicKey returns the public key in data as a DER SubjectPublicKeyInfo, which the caller must validate. It rejects a
// file that also holds another key or a certificate, and is safe for input from the network.
func PublicKey(data []byte) ([]byte, error) {
	// Unlike eachBlock, package pem skips PEM headers.
	if block, rest := pem.Decode(data); block != nil && len(bytes.TrimSpace(rest)) == 0 {
		f := detectBinary(block.Bytes)
		unknownStructure := f == nil && block.Type == "PUBLIC KEY"
		if f == formatSPKI || unknownStructure {
			return block.Bytes, nil
		}
	}

	var keys [][]byte
	others := 0
	eachContainer(data, func(f *Format, der []byte) {
		switch f {
		case formatSPKI:
			keys = append(keys, bytes.Clone(der))
		case formatPKCS1Public:
			keys = append(keys, rsaPublicKey(der))
		case formatSSHPublic, formatRFC4716:
			keys = sshPublicKeys(asText(data))
		default:
			others++
		}
	})

	switch {
	case len(keys) == 0 || keys[0] == nil:
		return nil, Explain(errNoPublicKey, data, PublicKeyContent)
	case len(keys)+others > 1, bytes.Count(asText(data), []byte("-----BEGIN ")) > 1:
		return nil, errSeveralPublicKeys
	}
	return keys[0], nil
}

// rsaPublicKey converts PKCS#1 to a SubjectPublicKeyInfo, or returns nil.
func rsaPublicKey(der []byte) []byte {
	key, err := x509.ParsePKCS1PublicKey(der)
	if err != nil {
		return nil
	}

	spki, _ := x509.MarshalPKIXPublicKey(key) // nil after an error
	return spki
}

// PublicKeyPEM is like PublicKey, but returns PEM.
func PublicKeyPEM(data []byte) (string, error) {
	spki, err := PublicKey(data)
	if err != nil {
		return "", err
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: spki})), nil
}

// Ed25519PublicKey reads a key in a format of PublicKey, or its 32 bytes in standard base64 (RFC 8032). The error
// completes a sentence about the input.
func Ed25519PublicKey(text string) (ed25519.PublicKey, error) {
	raw, err := base64.StdEncoding.Strict().DecodeString(strings.TrimSpace(text))
	if err == nil && len(raw) == ed25519.PublicKeySize {
		return raw, nil
	}

	if spki, err := PublicKey([]byte(text)); err == nil {
		parsed, _ := x509.ParsePKIXPublicKey(spki) // nil after an error
		if public, ok := parsed.(ed25519.PublicKey); ok {
			return public, nil
		}
	}
	return nil, errors.New("must be an Ed25519 public key, as PEM (PUBLIC KEY), in OpenSSH format or as 32 bytes in base64" +
		Hint([]byte(text), PublicKeyContent))
}
