package kmipobjects

import (
	"cmp"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"slices"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/strength"
	"cryptoserve/engine/record/entity"
)

var oaepHashes = []crypto.Hash{crypto.SHA1, crypto.SHA224, crypto.SHA256, crypto.SHA384, crypto.SHA512}

// oaepOptions checks the key and the hashes against the FIPS policy, which also keeps SHA-1 from panicking under
// GODEBUG=fips140=only.
func (s *Service) oaepOptions(key *rsa.PublicKey, p Cipher, u algs.Use) (*rsa.OAEPOptions, error) {
	options := &rsa.OAEPOptions{Hash: p.Hash, MGFHash: cmp.Or(p.MaskHash, p.Hash), Label: p.Label}
	for _, h := range []crypto.Hash{options.Hash, options.MGFHash} {
		if !slices.Contains(oaepHashes, h) || !h.Available() {
			return nil, detailed(ErrUnsupported, "RSA-OAEP requires SHA-1, SHA-224, SHA-256, SHA-384 or SHA-512")
		}
		if err := s.checkFIPS("RSA-OAEP with "+h.String(), h != crypto.SHA1, u); err != nil {
			return nil, err
		}
	}
	bits := key.N.BitLen()
	if bits < 1024 || bits > maxRSABits {
		return nil, detailed(ErrUnsupported, "RSA-OAEP requires a key of 1024 to 8192 bits")
	}
	return options, s.checkFIPS("RSA-OAEP with this modulus or exponent", strength.Key(key) == "", u)
}

func (s *Service) encryptOAEP(o Object, material []byte, p Cipher, plaintext []byte) ([]byte, error) {
	key, ok := ParseKey(o.Type, material).(*rsa.PublicKey)
	if !ok || o.Type != entity.ObjectPublicKey {
		return nil, detailed(ErrUnsupported, "RSA-OAEP encryption requires a public key in PKCS #1 or X.509 format")
	}
	options, err := s.oaepOptions(key, p, algs.Protect)
	if err != nil {
		return nil, err
	}
	ciphertext, err := rsa.EncryptOAEPWithOptions(rand.Reader, key, plaintext, options)
	switch {
	case errors.Is(err, rsa.ErrMessageTooLong):
		return nil, malformed("the data is too long for this RSA key; encrypt it with an AES key")
	case err != nil:
		return nil, detailed(ErrUnsupported, "the RSA public key is not valid; use another key")
	}
	return ciphertext, nil
}

func (s *Service) decryptOAEP(o Object, material []byte, p Cipher, ciphertext []byte) ([]byte, error) {
	key, ok := ParseKey(o.Type, material).(*rsa.PrivateKey)
	if !ok {
		return nil, detailed(ErrUnsupported, "RSA-OAEP decryption requires a private key in PKCS #1 or PKCS #8 format")
	}
	options, err := s.oaepOptions(&key.PublicKey, p, algs.Process)
	if err != nil {
		return nil, err
	}
	plaintext, err := key.Decrypt(nil, ciphertext, options)
	if err != nil {
		return nil, errDecrypt
	}
	return plaintext, nil
}
