package certfile

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"

	"golang.org/x/crypto/ssh"
	"software.sslmate.com/src/go-pkcs12"
)

// These errors replace those of package ssh, which can quote the file.
var (
	errOpenSSHKey = fmt.Errorf("%w: it is damaged, or is not an RSA, ECDSA or Ed25519 key that is stored in the file",
		ErrMalformed)
	errOpenSSHCipher = errors.New("the OpenSSH private key is damaged, or its type or encryption is not supported; " +
		"convert a copy of an RSA, ECDSA or Ed25519 key with 'ssh-keygen -p -Z aes256-ctr -f COPY'")
)

func (p *parser) parseOpenSSH(content []byte) error {
	if p.public {
		return fmt.Errorf("%w%s", ErrNotPublic, formatOpenSSH.hint(""))
	}

	der, err := openSSHKey(content, nil)
	defer clear(der)

	switch {
	case errors.Is(err, ErrKeyPassword):
		p.encryptedKey = true
		return nil
	case err != nil:
		return err
	}
	return p.parseDER(der)
}

// openSSHKey converts the content of an OPENSSH PRIVATE KEY block to PKCS#8. password may be nil.
func openSSHKey(content []byte, password Password) ([]byte, error) {
	text := pem.EncodeToMemory(&pem.Block{Type: "OPENSSH PRIVATE KEY", Bytes: content})
	defer clear(text)

	key, err := ssh.ParseRawPrivateKey(text)
	switch _, encrypted := errors.AsType[*ssh.PassphraseMissingError](err); {
	case err == nil:
		return marshalOpenSSHKey(key)
	case !encrypted:
		return nil, errOpenSSHKey
	case password == nil:
		return nil, ErrKeyPassword
	}

	return decryptKey(password, func(attempt string) ([]byte, error) {
		key, err := ssh.ParseRawPrivateKeyWithPassphrase(text, []byte(attempt))
		switch {
		case attempt == "", errors.Is(err, x509.IncorrectPasswordError):
			return nil, pkcs12.ErrIncorrectPassword
		case err != nil:
			return nil, errOpenSSHCipher
		}
		return marshalOpenSSHKey(key)
	})
}

func marshalOpenSSHKey(key any) ([]byte, error) {
	if private, ok := key.(*ed25519.PrivateKey); ok {
		defer clear(*private)

		// Package ssh does not compare the seed with the public key, so a damaged file would yield another key.
		derived := ed25519.NewKeyFromSeed((*private)[:ed25519.SeedSize])
		defer clear(derived)
		if !derived.Equal(*private) {
			return nil, errOpenSSHKey
		}
		key = derived
	}

	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, errOpenSSHKey
	}
	return der, nil
}

// rfc4716Body matches the base64 of a key. It follows the headers, whose lines may continue after a backslash.
var rfc4716Body = regexp.MustCompile(`BEGIN SSH2 PUBLIC KEY ----\s*(?:[^:\n]+:(?:.*\\\n)*.*\n\s*)*([^-]+)---- END`)

// sshPublicKeys returns the SubjectPublicKeyInfo of each SSH public key in text, or nil for an unreadable one.
func sshPublicKeys(text []byte) (keys [][]byte) {
	for _, pattern := range []*regexp.Regexp{rfc4716Body, sshPublicLine} {
		for _, match := range pattern.FindAllSubmatch(text, -1) {
			keys = append(keys, sshPublicKey(match[1]))
		}
	}
	return keys
}

func sshPublicKey(encoded []byte) []byte {
	blob, err := decodeBase64(encoded)
	if err != nil {
		return nil
	}
	key, err := ssh.ParsePublicKey(blob)
	if err != nil {
		return nil
	}

	// A FIDO authenticator signs only messages in its own format.
	isFIDO := key.Type() == ssh.KeyAlgoSKED25519 || key.Type() == ssh.KeyAlgoSKECDSA256
	plain, ok := key.(ssh.CryptoPublicKey)
	if !ok || isFIDO {
		return nil
	}

	spki, _ := x509.MarshalPKIXPublicKey(plain.CryptoPublicKey()) // nil for DSA
	return spki
}
