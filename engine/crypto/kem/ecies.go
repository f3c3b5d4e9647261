package kem

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/lp"
)

const (
	eciesLabel    = "cryptoserve/1/ecies"
	eciesKeyBytes = 32
	gcmOverhead   = 12 + 16 // nonce and tag
)

// ecies implements ECIES; the package documentation describes the format.
type ecies struct {
	curve
	name algs.Name
}

func (s ecies) size() Size {
	return Size{
		Public: s.public, Private: s.private,
		Overhead: s.public + gcmOverhead, MaxPlaintext: MaxPlaintext,
	}
}

func (s ecies) parsePrivate(b []byte) (privateKey, error) {
	key, err := s.parse(b)
	if err != nil {
		return nil, err
	}
	return eciesPrivate{s, key}, nil
}

func (s ecies) parsePublic(b []byte) (publicKey, error) {
	key, err := s.point(b)
	if err != nil {
		return nil, err
	}
	return eciesPublic{s, key}, nil
}

// aead derives the message key from the shared secret and zeroizes the secret.
func (s ecies) aead(secret, ephemeral, recipient, info []byte) (cipher.AEAD, error) {
	defer clear(secret)
	bound := make([]byte, 0, 5*2+len(eciesLabel)+len(s.name)+len(ephemeral)+len(recipient)+len(info))
	bound = lp.Append(bound, eciesLabel)
	bound = lp.Append(bound, string(s.name))
	bound = lp.Append(bound, ephemeral)
	bound = lp.Append(bound, recipient)
	bound = lp.Append(bound, info)
	key, err := hkdf.Key(sha256.New, secret, nil, string(bound), eciesKeyBytes)
	if err != nil {
		return nil, err
	}
	defer clear(key)
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// open decrypts an ECIES ciphertext, given the ECDH shared secret. The "ephemeral" argument is the sender's ephemeral
// public key, taken from the start of the ciphertext. The caller must have checked the ciphertext's length.
func (s ecies) open(op string, secret, ephemeral, recipient, ciphertext, info, aad []byte) ([]byte, error) {
	aead, err := s.aead(secret, ephemeral, recipient, info)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, op, "", err)
	}
	plaintext, err := aead.Open(nil, nil, ciphertext[len(ephemeral):], aad)
	if err != nil {
		return nil, decryptFailed(op, causeTag)
	}
	return plaintext, nil
}

// ephemeral parses the sender's ephemeral public key from a ciphertext.
func (s ecies) ephemeral(op string, ciphertext []byte) (*ecdh.PublicKey, error) {
	if len(ciphertext) < s.size().Overhead || len(ciphertext) > s.size().Overhead+MaxPlaintext {
		return nil, decryptFailed(op, causeFrame)
	}
	key, err := s.point(ciphertext[:s.public])
	if err != nil {
		return nil, decryptFailed(op, causePoint)
	}
	return key, nil
}

type eciesPublic struct {
	scheme ecies
	key    *ecdh.PublicKey
}

func (p eciesPublic) encrypt(plaintext, info, aad []byte) ([]byte, error) {
	const op = "kem.Encrypt"
	private, err := p.scheme.ecdh.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, op, "", err)
	}
	secret, err := private.ECDH(p.key)
	if err != nil {
		return nil, unusablePublic(op, "public_key")
	}
	ephemeral := private.PublicKey().Bytes()
	aead, err := p.scheme.aead(secret, ephemeral, p.key.Bytes(), info)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, op, "", err)
	}
	out := make([]byte, 0, len(ephemeral)+gcmOverhead+len(plaintext))
	return aead.Seal(append(out, ephemeral...), nil, plaintext, aad), nil //nolint:gosec // the AEAD generates a random nonce
}

type eciesPrivate struct {
	scheme ecies
	key    *ecdh.PrivateKey
}

func (k eciesPrivate) public() []byte { return k.key.PublicKey().Bytes() }

func (k eciesPrivate) decrypt(ciphertext, info, aad []byte) ([]byte, error) {
	const op = "kem.Decrypt"
	ephemeral, err := k.scheme.ephemeral(op, ciphertext)
	if err != nil {
		return nil, err
	}
	secret, err := k.key.ECDH(ephemeral)
	if err != nil {
		return nil, decryptFailed(op, causePoint)
	}
	return k.scheme.open(op, secret, ephemeral.Bytes(), k.public(), ciphertext, info, aad)
}

// ECIESEphemeral returns the ephemeral public key in an ECIES ciphertext, so that an HSM can compute the shared secret.
// It returns fault.DecryptFailed unless the key is a point on the curve.
func ECIESEphemeral(name algs.Name, ciphertext []byte) ([]byte, error) {
	const op = "kem.ECIESEphemeral"
	s, err := lookupECIES(op, name)
	if err != nil {
		return nil, err
	}
	key, err := s.ephemeral(op, ciphertext)
	if err != nil {
		return nil, err
	}
	return key.Bytes(), nil
}

// ECIESOpen decrypts a ciphertext given the raw shared secret that an HSM computed from the private key and the result
// of ECIESEphemeral. The secret is 32 bytes, or 48 for P-384, and is zeroized. ECIESOpen returns fault.Internal for a
// secret of another length, and fault.DecryptFailed for every failure that depends on the ciphertext or key.
func ECIESOpen(name algs.Name, sharedSecret, recipientPublic, ciphertext, info, aad []byte) ([]byte, error) {
	const op = "kem.ECIESOpen"
	s, err := lookupECIES(op, name)
	if err != nil {
		return nil, err
	}
	if err := checkBound(op, info, aad); err != nil {
		return nil, err
	}
	recipient, err := s.point(recipientPublic)
	if err != nil {
		return nil, badKey(op, "public_key", err)
	}
	if len(sharedSecret) != s.secret {
		return nil, fault.New(fault.Internal, op, "the shared secret has the wrong length")
	}
	ephemeral, err := s.ephemeral(op, ciphertext)
	if err != nil {
		return nil, err
	}
	if allZero(sharedSecret) { // result of a low-order X25519 key, which an HSM might not reject
		return nil, decryptFailed(op, causePoint)
	}
	return s.open(op, sharedSecret, ephemeral.Bytes(), recipient.Bytes(), ciphertext, info, aad)
}

func lookupECIES(op string, name algs.Name) (ecies, error) {
	s, ok := schemes[name].(ecies)
	if !ok {
		return ecies{}, wrongAlgorithm(op, "is not ECIES")
	}
	return s, nil
}

// allZero reports in constant time whether all bytes are zero.
func allZero(b []byte) bool {
	var all byte
	for _, x := range b {
		all |= x
	}
	return all == 0
}
