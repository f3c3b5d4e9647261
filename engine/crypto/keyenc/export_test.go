package keyenc

import (
	"crypto/sha256"
	"encoding/base64"

	"cryptoserve/engine/crypto/algs"
)

// Thumbprint returns the SHA-256 thumbprint of a key in base64url: RFC 7638, RFC 8037 section 2, RFC 9964 for AKP.
// Errors are those of JWK.
func Thumbprint(name algs.Name, public []byte) (string, error) {
	const op = "keyenc.Thumbprint"
	m, err := requiredMembers(op, name, public)
	if err != nil {
		return "", err
	}
	text, err := encode(op, m)
	if err != nil {
		return "", err
	}
	digest := sha256.Sum256(text)
	return base64.RawURLEncoding.EncodeToString(digest[:]), nil
}
