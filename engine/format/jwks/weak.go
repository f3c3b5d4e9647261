package jwks

import (
	"crypto"
	"crypto/fips140"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/go-jose/go-jose/v4"

	"cryptoserve/engine/crypto/strength"
)

// WeakKey is a key that FIPS mode does not accept.
type WeakKey struct {
	Key crypto.PublicKey
	// Problem names the key and its weakness, for a message about the set's publisher.
	Problem string
	// Signs is false if the set declares that the key is for encryption.
	Signs bool
}

// RemoveWeakKeys returns a JWK Set without the keys that are below the minimums of package strength, and those keys.
//
// It serves single sign-on, which accepts more keys than Parse does. It reads the set with the same decoders as the
// OpenID Connect library, so that both see the same keys.
func RemoveWeakKeys(document []byte) (rest []byte, weak []WeakKey, err error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.Unmarshal(document, &set); err != nil {
		return nil, nil, errors.New("the document is not a JWK Set")
	}

	var kept []json.RawMessage
	for _, element := range set.Keys {
		var jwk jose.JSONWebKey
		// Parsing an x5c certificate computes its SHA-1 thumbprint, on which Go panics under fips140=only.
		fips140.WithoutEnforcement(func() { err = jwk.UnmarshalJSON(element) })

		weakness := strength.Key(jwk.Key)
		if err != nil || weakness == "" { // the library cannot use an invalid key either
			kept = append(kept, element)
			continue
		}
		weak = append(weak, WeakKey{Key: jwk.Key, Problem: DescribeWeakKey(jwk.KeyID, weakness), Signs: jwk.Use != "enc"})
	}

	set.Keys = kept
	rest, err = json.Marshal(set)
	return rest, weak, err
}

// DescribeWeakKey adds a key's ID, if it has one, to its weakness.
func DescribeWeakKey(id, weakness string) string {
	if id == "" {
		return weakness
	}
	return fmt.Sprintf("%s (kid %.100q)", weakness, id)
}
