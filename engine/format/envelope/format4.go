package envelope

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"cryptoserve/engine/crypto/aead"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/format/lp"
)

// layout4 describes how one algorithm encrypts the body of a format 4 ciphertext.
type layout4 struct {
	body   algs.Name // algorithm passed to package aead
	keys   int       // key size in bytes
	hybrid bool
}

// streams reports whether the algorithm can encrypt streams, whose segments always use AES-256-GCM. l may be nil.
func (l *layout4) streams() bool { return l != nil && l.body == algs.AES256GCM }

var layouts4 = map[algs.Name]*layout4{
	algs.AES128GCM:        plain4(algs.AES128GCM),
	algs.AES192GCM:        plain4(algs.AES192GCM),
	algs.AES256GCM:        plain4(algs.AES256GCM),
	algs.AES128CBC:        plain4(algs.AES128CBC),
	algs.AES192CBC:        plain4(algs.AES192CBC),
	algs.AES256CBC:        plain4(algs.AES256CBC),
	algs.AES128CTR:        plain4(algs.AES128CTR),
	algs.AES192CTR:        plain4(algs.AES192CTR),
	algs.AES256CTR:        plain4(algs.AES256CTR),
	algs.AES128CCM:        plain4(algs.AES128CCM),
	algs.AES192CCM:        plain4(algs.AES192CCM),
	algs.AES256CCM:        plain4(algs.AES256CCM),
	algs.AES256GCMSIV:     plain4(algs.AES256GCMSIV),
	algs.ChaCha20Poly1305: plain4(algs.ChaCha20Poly1305),

	algs.AES256GCMMLKEM768:       hybrid4,
	algs.AES256GCMMLKEM1024:      hybrid4,
	algs.X25519MLKEM768AES256GCM: hybrid4,
	algs.P256MLKEM768AES256GCM:   hybrid4,
}

func plain4(name algs.Name) *layout4 {
	return &layout4{body: name, keys: aead.KeyBytes(name)}
}

var hybrid4 = &layout4{body: algs.AES256GCM, keys: aead.KeyBytes(algs.AES256GCM), hybrid: true}

// unknown4 supplies the key size that OpenDecoy uses when a format 4 header names an unknown algorithm.
var unknown4 = plain4(algs.AES256GCM)

// sealer has the signature of aead.Seal. Tests substitute one with a fixed nonce.
type sealer func(dst []byte, name algs.Name, key, plaintext, associated []byte) ([]byte, error)

// Buffer size estimates in bytes. headerRoom is an upper bound on a format 4 header without its context name, key ID
// and algorithm name. aeadRoom is an upper bound on the nonce, padding and tag.
const (
	headerRoom = 200
	aeadRoom   = 64
)

// seal4 derives a key for this message from dek and salt, and appends header || encapsulated key || AEAD output to dst.
func seal4(
	dst []byte, params *Params, layout *layout4, dek []byte, salt *[SaltBytes]byte, plaintext, associated []byte, seal sealer,
) ([]byte, error) {
	derived, err := messageKeys(dek, params.Algorithm, params.Encapsulated, salt, layout.keys)
	if err != nil {
		return nil, err
	}
	defer clear(derived)
	key, commitment := splitCommitment(derived)

	nameBytes := len(params.Context) + len(params.KeyID) + len(params.Algorithm)
	dst = slices.Grow(dst, headerRoom+nameBytes+len(params.Encapsulated)+len(plaintext)+aeadRoom)

	headerStart := len(dst)
	dst = appendHeader4(dst, params, salt, commitment, false)
	headerEnd := len(dst)
	dst = append(dst, params.Encapsulated...)

	authenticated := concat(dst[headerStart:headerEnd], associated)
	return seal(dst, layout.body, key, plaintext, authenticated)
}

func appendHeader4(dst []byte, p *Params, salt *[SaltBytes]byte, kc []byte, stream bool) []byte {
	start := len(dst)
	dst = beginHeader(dst, p)
	if n := len(p.Encapsulated); n > 0 {
		dst = append(dst, `","kem_ct_len":`...)
		dst = strconv.AppendInt(dst, int64(n), 10)
		dst = append(dst, `,"salt":"`...)
	} else {
		dst = append(dst, `","salt":"`...)
	}
	dst = strictBase64.AppendEncode(dst, salt[:])
	dst = append(dst, `","kc":"`...)
	dst = strictBase64.AppendEncode(dst, kc)
	if stream {
		dst = append(dst, `","seg":65536}`...)
	} else {
		dst = append(dst, `"}`...)
	}
	endHeader(dst, start)
	return dst
}

func (f *Frame) open4(dst, dek, associated []byte) ([]byte, error) {
	okm, err := messageKeys(dek, f.Algorithm, f.Encapsulated, &f.Salt, f.layout.keys)
	if err != nil {
		return nil, err
	}
	defer clear(okm)
	if !f.committed(okm) {
		return nil, ErrCommitment
	}
	key, _ := splitCommitment(okm)
	out, err := aead.Open(dst, f.layout.body, key, f.body, concat(f.prefix, associated))
	return out, tagError(err)
}

// messageKeys derives the keys of one format 4 message from the data key. It returns keyBytes bytes of key material
// followed by the 32-byte key commitment.
func messageKeys(dek []byte, alg algs.Name, encapsulated []byte, salt *[SaltBytes]byte, keyBytes int) ([]byte, error) {
	var buf [96]byte
	info := lp.Append(buf[:0], "cryptoserve/4")
	info = lp.Append(info, string(alg))
	info = lp.Append(info, salt[:])
	if len(encapsulated) > 0 {
		info = lp.Append(info, encapsulated)
	}
	return hkdf.Expand(sha256.New, dek, string(info), keyBytes+CommitmentBytes)
}

// splitCommitment splits the output of messageKeys into the message key and the key commitment.
func splitCommitment(okm []byte) (key, commitment []byte) {
	n := len(okm) - CommitmentBytes
	return okm[:n:n], okm[n:]
}

// committed reports, in constant time, whether the last 32 bytes of the derived key material okm equal the key
// commitment in the ciphertext's header.
func (f *Frame) committed(okm []byte) bool {
	_, kc := splitCommitment(okm)
	return subtle.ConstantTimeCompare(kc, f.Commitment[:]) == 1
}

// tagError maps aead.ErrOpen to ErrTag.
func tagError(err error) error {
	if errors.Is(err, aead.ErrOpen) {
		return ErrTag
	}
	return err
}

// StreamHeader starts a new streaming ciphertext. It returns the ciphertext's head (header length || header || KEM
// ciphertext, if any) and the 32-byte key for package stream. The stream's associated data must be that head followed
// by the caller's own associated data. Streams require format 4 and either AES-256-GCM or a hybrid algorithm. dek is
// the data key or the KEM shared secret, and is KeyBytes long.
func StreamHeader(p Params, dek []byte) (head, key []byte, err error) {
	l := layouts4[p.Algorithm]
	if p.Format != 4 || !l.streams() {
		return nil, nil, fmt.Errorf("envelope: streaming is not supported for %q in format %d", p.Algorithm, p.Format)
	}
	if err := p.checkEncapsulated(l); err != nil {
		return nil, nil, err
	}
	if err := p.check(dek, KeyBytes); err != nil {
		return nil, nil, err
	}
	var salt [SaltBytes]byte
	_, _ = rand.Read(salt[:]) // crypto/rand.Read never returns an error
	return streamHeader(&p, dek, &salt)
}

func streamHeader(p *Params, dek []byte, salt *[SaltBytes]byte) (head, key []byte, err error) {
	okm, err := messageKeys(dek, p.Algorithm, p.Encapsulated, salt, KeyBytes)
	if err != nil {
		return nil, nil, err
	}
	key, kc := splitCommitment(okm)
	return append(appendHeader4(nil, p, salt, kc, true), p.Encapsulated...), key, nil
}

// ReadStreamHead continues after ReadHeader for a streaming ciphertext. It reads the KEM ciphertext, if there is one,
// into f.Encapsulated and leaves r at the start of the data for package stream. It returns the same head as
// StreamHeader, or ErrFrame for truncated input.
func (f *Frame) ReadStreamHead(r io.Reader) ([]byte, error) {
	if f.encapsulated == 0 {
		return f.prefix, nil
	}
	head := make([]byte, len(f.prefix)+f.encapsulated)
	encapsulated := head[copy(head, f.prefix):]
	if err := readFull(r, encapsulated); err != nil {
		return nil, err
	}
	f.Encapsulated = encapsulated
	return head, nil
}

// StreamKey verifies the key commitment in constant time and returns the 32-byte key that decrypts the stream. If the
// ciphertext is not a stream or the data key (dek) has the wrong length, it returns ErrCommitment after doing the same
// work as for a wrong key, so that timing does not reveal the cause.
func (f *Frame) StreamKey(dek []byte) ([]byte, error) {
	if !f.Stream || len(dek) != KeyBytes {
		f.OpenDecoy(nil)
		return nil, ErrCommitment
	}
	okm, err := messageKeys(dek, f.Algorithm, f.Encapsulated, &f.Salt, KeyBytes)
	if err != nil {
		return nil, err
	}
	if !f.committed(okm) {
		clear(okm)
		return nil, ErrCommitment
	}
	key, _ := splitCommitment(okm)
	return key, nil
}
