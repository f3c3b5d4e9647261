package kem

import (
	"bytes"
	"fmt"
	"sync/atomic"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

// Input size limits for public-key encryption, in bytes. Use hybrid encryption for larger data.
const (
	MaxPlaintext = 16 << 20
	MaxInfo      = 1<<16 - 1
	MaxAAD       = 1 << 20
)

// Size holds an algorithm's sizes in bytes. A field is zero if it does not apply to the algorithm. Public and Private
// are also zero for RSA, whose encoded key size varies.
type Size struct {
	Public       int
	Private      int
	Ciphertext   int // KEM or RSA-OAEP ciphertext
	Secret       int // shared secret
	Overhead     int // HPKE or ECIES ciphertext length minus plaintext length
	MaxPlaintext int // per message
}

// scheme implements one algorithm. Its methods report an invalid key with an error of type reason.
type scheme interface {
	size() Size
	generate() (public, private []byte, err error)
	parsePrivate(b []byte) (privateKey, error)
	parsePublic(b []byte) (publicKey, error)
	// fromPKCS8 returns the canonical private key.
	fromPKCS8(k pkcs8Key) ([]byte, error)
}

// expander is a scheme whose private keys also have the expanded form of FIPS 203.
type expander interface {
	parseExpanded(b []byte) (privateKey, error)
}

// privateKey is a parsed private key. Each implementation also implements decapsulator, agreer or decrypter.
type privateKey interface {
	public() []byte
}

type decapsulator interface {
	decapsulate(ciphertext []byte) (secret []byte, err error)
}

type agreer interface {
	agree(peerPublic []byte) (secret []byte, err error)
}

type decrypter interface {
	decrypt(ciphertext, info, aad []byte) ([]byte, error)
}

// A publicKey also implements encapsulator or encrypter. Key agreement public keys implement neither, because they are
// parsed only to validate them.
type publicKey any

type encapsulator interface {
	encapsulate() (ciphertext, secret []byte, err error)
}

type encrypter interface {
	encrypt(plaintext, info, aad []byte) ([]byte, error)
}

// Generate returns a new key pair in canonical form. RSA generation can take several seconds. It returns
// fault.AlgorithmDisallowed for an algorithm that may only decrypt imported data.
func Generate(name algs.Name) (public, private []byte, err error) {
	const op = "kem.Generate"
	s, err := lookupProtect(op, name)
	if err != nil {
		return nil, nil, err
	}
	if public, private, err = s.generate(); err != nil {
		return nil, nil, fault.Wrap(fault.Internal, op, "failed to generate the key pair", err)
	}
	return public, private, nil
}

// CheckPublic returns fault.Malformed if public is not a valid public key for the algorithm.
func CheckPublic(name algs.Name, public []byte) error {
	s, err := lookup("kem.CheckPublic", name)
	if err != nil {
		return err
	}
	_, err = parsePublic("kem.CheckPublic", s, public)
	return err
}

// PublicKey is a validated public key. It is safe for concurrent use.
type PublicKey struct {
	name    algs.Name
	size    Size
	key     publicKey
	encoded []byte
}

// ParsePublic parses and validates a public key. It returns fault.AlgorithmDisallowed for an algorithm that may only
// decrypt imported data.
func ParsePublic(name algs.Name, public []byte) (*PublicKey, error) {
	const op = "kem.ParsePublic"
	s, err := lookupProtect(op, name)
	if err != nil {
		return nil, err
	}
	key, err := parsePublic(op, s, public)
	if err != nil {
		return nil, err
	}
	return &PublicKey{name: name, size: s.size(), key: key, encoded: bytes.Clone(public)}, nil
}

// Bytes returns a copy of the encoded public key.
func (p *PublicKey) Bytes() []byte { return bytes.Clone(p.encoded) }

// Encapsulate generates a shared secret and the ciphertext that encapsulates it. It returns fault.Malformed if the
// algorithm is not a KEM.
func (p *PublicKey) Encapsulate() (ciphertext, secret []byte, err error) {
	const op = "kem.Encapsulate"
	key, ok := p.key.(encapsulator)
	if !ok {
		return nil, nil, wrongAlgorithm(op, "does not support key encapsulation")
	}
	if ciphertext, secret, err = key.encapsulate(); err != nil {
		return nil, nil, fault.Wrap(fault.Internal, op, "", err)
	}
	return ciphertext, secret, nil
}

// Encrypt encrypts plaintext to the public key. info and aad may be empty and must match on decryption. Encrypt returns
// fault.TooLarge if plaintext exceeds the algorithm's MaxPlaintext, and fault.Malformed if the algorithm does not
// support encryption or info is set with RSA-OAEP.
func (p *PublicKey) Encrypt(plaintext, info, aad []byte) ([]byte, error) {
	const op = "kem.Encrypt"
	key, ok := p.key.(encrypter)
	if !ok {
		return nil, wrongAlgorithm(op, "does not support public-key encryption")
	}
	if err := checkBound(op, info, aad); err != nil {
		return nil, err
	}
	if limit := p.size.MaxPlaintext; len(plaintext) > limit {
		return nil, tooLarge(op, "plaintext", limit)
	}
	return key.encrypt(plaintext, info, aad)
}

// Encapsulate is shorthand for ParsePublic followed by PublicKey.Encapsulate. It caches the parsed key.
func Encapsulate(name algs.Name, public []byte) (ciphertext, secret []byte, err error) {
	key, err := encapsulationKeys.parse(name, public)
	if err != nil {
		return nil, nil, err
	}
	return key.Encapsulate()
}

// Encrypt is shorthand for ParsePublic followed by PublicKey.Encrypt.
func Encrypt(name algs.Name, public, plaintext, info, aad []byte) ([]byte, error) {
	key, err := ParsePublic(name, public)
	if err != nil {
		return nil, err
	}
	return key.Encrypt(plaintext, info, aad)
}

// PrivateKey is a parsed private key. All methods, including Destroy, are safe for concurrent use.
type PrivateKey struct {
	name   algs.Name
	size   Size
	public []byte
	key    atomic.Pointer[privateKey] // nil once destroyed
}

// ParsePrivate reads a private key in canonical form. It keeps no reference to the bytes.
func ParsePrivate(name algs.Name, private []byte) (*PrivateKey, error) {
	const op = "kem.ParsePrivate"
	s, err := lookup(op, name)
	if err != nil {
		return nil, err
	}
	if n := s.size().Private; n != 0 && len(private) != n {
		return nil, wrongLength(op, "private_key", n)
	}
	key, err := s.parsePrivate(private)
	if err != nil {
		return nil, badKey(op, "private_key", err)
	}
	return newPrivateKey(name, s, key), nil
}

// ParseExpanded parses an ML-KEM decapsulation key in the expanded form of FIPS 203 section 6.1: s || ek || H(ek) || z,
// of 1632, 2400 or 3168 bytes. The algorithm must be ML-KEM or a hybrid algorithm whose only KEM is ML-KEM.
//
// To reject corrupt keys, ParseExpanded runs the length and hash checks of section 7.3, the encapsulation key checks of
// section 7.2 and a pairwise consistency test.
func ParseExpanded(name algs.Name, expanded []byte) (*PrivateKey, error) {
	const op = "kem.ParseExpanded"
	s, err := lookup(op, name)
	if err != nil {
		return nil, err
	}
	e, ok := s.(expander)
	if !ok {
		return nil, wrongAlgorithm(op, "does not support expanded private keys")
	}
	key, err := e.parseExpanded(expanded)
	if err != nil {
		return nil, badKey(op, "private_key", err)
	}
	return newPrivateKey(name, s, key), nil
}

func newPrivateKey(name algs.Name, s scheme, key privateKey) *PrivateKey {
	k := &PrivateKey{name: name, size: s.size(), public: key.public()}
	k.key.Store(&key)
	return k
}

// Destroy makes the key unusable; running operations still complete. The underlying libraries cannot zeroize a parsed
// key, so its memory is left to the garbage collector.
func (k *PrivateKey) Destroy() { k.key.Store(nil) }

// use returns the parsed private key as the operation interface T, such as decrypter. If the key's algorithm does not
// support that operation, it returns an error with the text in detail.
func use[T any](k *PrivateKey, op, detail string) (T, error) {
	var none T
	p := k.key.Load()
	if p == nil {
		return none, fault.New(fault.KeyState, op, "the key was destroyed")
	}
	key, ok := (*p).(T)
	if !ok {
		return none, wrongAlgorithm(op, detail)
	}
	return key, nil
}

// Public returns a copy of the canonical public key. It works after Destroy.
func (k *PrivateKey) Public() []byte { return bytes.Clone(k.public) }

// Format implements fmt.Formatter. It prints the algorithm and never the key.
func (k *PrivateKey) Format(f fmt.State, _ rune) {
	_, _ = f.Write([]byte("private key of " + string(k.name)))
}

// Decapsulate returns the shared secret in ciphertext. It returns fault.Malformed if the length is wrong. An invalid
// ciphertext of the correct length yields an unrelated secret and no error, except that P256MLKEM768 returns
// fault.DecryptFailed for a point that is not on the curve.
func (k *PrivateKey) Decapsulate(ciphertext []byte) ([]byte, error) {
	const op = "kem.Decapsulate"
	key, err := use[decapsulator](k, op, "does not support key encapsulation")
	if err != nil {
		return nil, err
	}
	if len(ciphertext) != k.size.Ciphertext {
		return nil, wrongLength(op, "ciphertext", k.size.Ciphertext)
	}
	secret, err := key.decapsulate(ciphertext)
	if err != nil {
		return nil, decryptFailed(op, causePoint)
	}
	return secret, nil
}

// Agree returns the raw shared secret, which must be passed through a KDF before use as a key. It returns
// fault.Malformed if the peer's public key is malformed, not on the curve or of low order.
func (k *PrivateKey) Agree(peerPublic []byte) ([]byte, error) {
	const op = "kem.Agree"
	key, err := use[agreer](k, op, "does not support key agreement")
	if err != nil {
		return nil, err
	}
	if len(peerPublic) != k.size.Public {
		return nil, wrongLength(op, "peer_public_key", k.size.Public)
	}
	secret, err := key.agree(peerPublic)
	if err != nil {
		return nil, unusablePublic(op, "peer_public_key")
	}
	return secret, nil
}

// Decrypt decrypts the output of Encrypt, given the same info and aad. It returns fault.DecryptFailed for every failure
// that depends on the ciphertext or key.
func (k *PrivateKey) Decrypt(ciphertext, info, aad []byte) ([]byte, error) {
	const op = "kem.Decrypt"
	key, err := use[decrypter](k, op, "does not support public-key encryption")
	if err != nil {
		return nil, err
	}
	if err := checkBound(op, info, aad); err != nil {
		return nil, err
	}
	if len(ciphertext) > k.size.Overhead+MaxPlaintext {
		return nil, decryptFailed(op, causeFrame)
	}
	return key.decrypt(ciphertext, info, aad)
}

func parsePublic(op string, s scheme, public []byte) (publicKey, error) {
	if n := s.size().Public; n != 0 && len(public) != n {
		return nil, wrongLength(op, "public_key", n)
	}
	key, err := s.parsePublic(public)
	if err != nil {
		return nil, badKey(op, "public_key", err)
	}
	return key, nil
}

func checkBound(op string, info, aad []byte) error {
	if len(info) > MaxInfo {
		return tooLarge(op, "info", MaxInfo)
	}
	if len(aad) > MaxAAD {
		return tooLarge(op, "associated_data", MaxAAD)
	}
	return nil
}
