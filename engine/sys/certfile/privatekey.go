package certfile

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"strings"

	"cryptoserve/engine/sys/userfile"
)

var (
	errKeyFormat   = errors.New("the file contains no private key in PKCS#8, PKCS#1, SEC 1, PKCS#12 or OpenSSH format")
	errSeveralKeys = errors.New("the file contains several private keys; put each in its own file")
)

// PKCS8 returns the only private key in data as unencrypted PKCS#8, in a new slice. A key that is already PKCS#8 is
// changed only by UncompressPoint, so it can have any algorithm and keeps its restrictions. password may be nil.
func PKCS8(data []byte, password Password) ([]byte, error) {
	der, err := onlyKey(data, password)
	defer clear(der)

	switch {
	case errors.Is(err, errKeyFormat):
		return nil, Explain(err, data, PrivateKeyContent)
	case err != nil:
		return nil, err
	}
	return UncompressPoint(der), nil
}

func onlyKey(data []byte, password Password) ([]byte, error) {
	text := userfile.PEM(data)
	if !boundary.Match(text) {
		if der, err := decodeBase64(asText(data)); err == nil {
			defer clear(der)
			return keyFromDER(der, password)
		}
		return keyFromDER(data, password)
	}

	var bodies [][]byte
	err := eachBlock(text, func(label string) bool {
		return strings.HasSuffix(label, "PRIVATE KEY") || strings.HasSuffix(label, "12")
	}, func(_ string, body []byte) error {
		bodies = append(bodies, body)
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case len(bodies) == 0:
		return nil, errKeyFormat
	case len(bodies) > 1:
		return nil, errSeveralKeys
	}
	var dekInfo []byte
	body := bodies[0]
	if m := legacyHeader.FindSubmatch(body); m != nil {
		dekInfo, body = m[1], body[len(m[0]):]
	}
	der, err := decodeBase64(body)
	if err != nil {
		return nil, errors.New("the private key is not valid base64; copy the file again")
	}
	defer clear(der)
	if dekInfo != nil {
		return decryptKey(password, func(attempt string) ([]byte, error) {
			return decryptLegacyPEM(string(dekInfo), der, attempt)
		})
	}
	return keyFromDER(der, password)
}

func keyFromDER(der []byte, password Password) ([]byte, error) {
	switch detectBinary(der) {
	case formatOpenSSH:
		key, err := openSSHKey(der, password)
		return key, subject("the OpenSSH private key", err)
	case formatPKCS12:
		return decryptKey(password, func(attempt string) ([]byte, error) { return decryptPKCS12(der, attempt) })
	}
	var encrypted encryptedKey
	if unmarshal(der, &encrypted) {
		return decryptKey(password, encrypted.decrypt)
	}
	return plainPKCS8(der)
}

// plainPKCS8 converts an unencrypted key to PKCS#8, without any bytes that follow it.
func plainPKCS8(der []byte) ([]byte, error) {
	var info struct { // RFC 5958 section 2
		Version   int
		Algorithm struct{ ID asn1.ObjectIdentifier }
		Key       asn1.RawValue
	}
	if rest, err := asn1.Unmarshal(der, &info); err == nil && info.Key.Tag == asn1.TagOctetString {
		return bytes.Clone(der[:len(der)-len(rest)]), nil
	}
	if key := parseKey(der); key != nil {
		return x509.MarshalPKCS8PrivateKey(key)
	}
	return nil, errKeyFormat
}

func unmarshal(der []byte, into any) bool {
	_, err := asn1.Unmarshal(der, into)
	return err == nil
}
