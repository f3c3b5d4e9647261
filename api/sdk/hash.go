package sdk

import (
	"crypto"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha3"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"

	"cryptoserve/engine/crypto/algs"
)

var hashes = map[algs.Name]func() hash.Hash{
	algs.SHA224:     sha256.New224,
	algs.SHA256:     sha256.New,
	algs.SHA384:     sha512.New384,
	algs.SHA512:     sha512.New,
	algs.SHA512_256: sha512.New512_256,
	algs.SHA3_256:   func() hash.Hash { return sha3.New256() },
	algs.SHA3_384:   func() hash.Hash { return sha3.New384() },
	algs.SHA3_512:   func() hash.Hash { return sha3.New512() },
}

// linkedHashes lists the hash functions that are not in the standard library. To keep the SDK free of dependencies,
// they are available only if the application imports golang.org/x/crypto/blake2b.
var linkedHashes = map[algs.Name]crypto.Hash{algs.BLAKE2b256: crypto.BLAKE2b_256, algs.BLAKE2b512: crypto.BLAKE2b_512}

var errNotLinked = errors.New(`sdk: BLAKE2b is not linked; add import _ "golang.org/x/crypto/blake2b" to the application`)

var macs = map[algs.Name]algs.Name{
	algs.HMACSHA256: algs.SHA256, algs.HMACSHA384: algs.SHA384, algs.HMACSHA512: algs.SHA512, algs.HMACSHA3_256: algs.SHA3_256,
	algs.HMACSHA3_384: algs.SHA3_384, algs.HMACSHA3_512: algs.SHA3_512,
}

// NewHash returns a hash that is computed locally. The algorithm is case-insensitive: "sha256", "sha384", "sha512",
// "sha3-256", "blake2b" (512 bits) or another hash that the appliance lists. BLAKE2b requires importing
// golang.org/x/crypto/blake2b.
func NewHash(algorithm string) (hash.Hash, error) {
	name := algs.Canonical(algorithm)
	if make := hashes[name]; make != nil {
		return make(), nil
	}
	if h, known := linkedHashes[name]; known {
		if !h.Available() {
			return nil, errNotLinked
		}
		return h.New(), nil
	}
	return nil, fmt.Errorf("sdk: unsupported hash function %q; use sha256, sha384, sha512, sha3-256 or blake2b", algorithm)
}

// NewMAC returns an HMAC that is computed locally with the caller's key. The algorithm is "hmac-sha256", "hmac-sha512"
// or another HMAC that the appliance lists. To use a key stored in the appliance, call Client().MAC.
func NewMAC(algorithm string, key []byte) (hash.Hash, error) {
	of, known := macs[algs.Canonical(algorithm)]
	switch {
	case !known:
		return nil, fmt.Errorf("sdk: unsupported MAC %q; use hmac-sha256 or hmac-sha512", algorithm)
	case len(key) == 0:
		return nil, errors.New("sdk: the MAC key is empty")
	}
	return hmac.New(hashes[of], key), nil
}

// Hash returns the digest of data in hex, computed by NewHash.
func Hash(data []byte, algorithm string) (string, error) {
	h, err := NewHash(algorithm)
	return finish(h, data, err)
}

// MAC returns the MAC of data in hex, computed by NewMAC. Check it with VerifyMAC.
func MAC(data, key []byte, algorithm string) (string, error) {
	h, err := NewMAC(algorithm, key)
	return finish(h, data, err)
}

func finish(h hash.Hash, data []byte, err error) (string, error) {
	if err != nil {
		return "", err
	}
	_, _ = h.Write(data) // hash.Hash.Write never fails
	return hex.EncodeToString(h.Sum(nil)), nil
}

// VerifyMAC reports whether the given MAC is valid for data. The comparison runs in constant time.
func VerifyMAC(data, key []byte, code, algorithm string) (bool, error) {
	want, err := MAC(data, key, algorithm)
	return err == nil && hmac.Equal([]byte(want), []byte(code)), err
}
