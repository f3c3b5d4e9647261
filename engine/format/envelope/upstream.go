package envelope

import (
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"

	"cryptoserve/engine/crypto/aead"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

// scheme is a valid combination of algorithm and cipher mode in ciphertext formats 1 to 3.
type scheme struct {
	algorithm    algs.Name
	mode         string
	construction aead.Construction
	dek          int  // data key size in bytes
	nonce        int  // size of the header's nonce in bytes
	writable     bool // Seal can write it in format 3; if false, only upstream did
}

// schemes lists every valid combination of algorithm and mode in formats 1 to 3. OpenDecoy uses the first entry when a
// header names an unknown algorithm.
var schemes = []scheme{
	{algs.AES256GCM, "gcm", aead.UpstreamGCM, 32, 12, true},
	{algs.AES128GCM, "gcm", aead.UpstreamGCM, 16, 12, true},
	{algs.AES192GCM, "gcm", aead.UpstreamGCM, 24, 12, true},
	{algs.ChaCha20Poly1305, "gcm", aead.UpstreamChaCha, 32, 12, true},
	{algs.AES256CCM, "ccm", aead.UpstreamCCM, 32, 12, true},
	{algs.AES256CBC, "cbc", aead.UpstreamCBC, 32, 16, true},
	{algs.AES256CTR, "ctr", aead.UpstreamCTR, 32, 12, true},

	{algs.AES256GCMSIV, "gcm-siv", aead.UpstreamGCM, 32, 12, false},
	{algs.ChaCha20Poly1305, "ctr", aead.UpstreamChaCha, 32, 16, false},
	{algs.AES128GCM, "cbc", aead.UpstreamCBC, 16, 16, false},
	{algs.AES128GCM, "ccm", aead.UpstreamCCM, 16, 12, false},
	{algs.AES128GCM, "gcm-siv", aead.UpstreamGCM, 16, 12, false},
	{algs.AES256XTS, "xts", aead.UpstreamXTS, 64, 12, false},
}

// upstreamKEM lists the upstream hybrid algorithms with their KEM ciphertext lengths (FIPS 203 table 3) and body
// constructions.
var upstreamKEM = map[algs.Name]struct {
	bytes        int
	construction aead.Construction
}{
	algs.AES256GCMMLKEM768:        {1088, aead.UpstreamGCM},
	algs.AES256GCMMLKEM1024:       {1568, aead.UpstreamGCM},
	algs.ChaCha20Poly1305MLKEM768: {1088, aead.UpstreamChaCha},
}

// schemeOf returns the scheme for a header, or nil if the combination is invalid in that format. The boolean result
// reports whether any scheme uses the algorithm.
func schemeOf(format int, alg algs.Name, mode string) (found *scheme, known bool) {
	for i := range schemes {
		s := &schemes[i]
		if s.algorithm != alg {
			continue
		}
		known = true
		// Format 1 has no mode field, so use the algorithm's first GCM or ChaCha20-Poly1305 scheme.
		if s.mode == mode || format == 1 && (s.construction == aead.UpstreamGCM || s.construction == aead.UpstreamChaCha) {
			return s, true
		}
	}
	return nil, known
}

// format3Scheme returns the scheme that Seal uses for alg in format 3, or nil if there is none.
func format3Scheme(alg algs.Name) *scheme {
	for i := range schemes {
		if s := &schemes[i]; s.writable && s.algorithm == alg {
			return s
		}
	}
	return nil
}

// bodyKey returns the key that encrypts the ciphertext body. For AEAD ciphers this is the data key dek itself. For CBC,
// CTR and XTS it is a cipher key followed by a MAC key, both obtained from dek. The caller must pass the result to
// s.zeroize.
func (s *scheme) bodyKey(dek []byte) ([]byte, error) {
	if !s.splits() {
		return dek, nil
	}
	key := make([]byte, 0, 96)
	if s.construction == aead.UpstreamXTS {
		// The whole data key is the XTS key, and the MAC key is derived from its first half.
		key, dek = append(key, dek...), dek[:32]
	} else {
		enc, err := hkdf.Key(sha256.New, dek, []byte("crypto-serve-v1"), "encryption", len(dek))
		if err != nil {
			return nil, err
		}
		key = append(key, enc...)
		clear(enc)
	}
	mac, err := hkdf.Key(sha256.New, dek, []byte("crypto-serve-v1"), "authentication", 32)
	if err != nil {
		return nil, err
	}
	key = append(key, mac...)
	clear(mac)
	return key, nil
}

// splits reports whether the construction needs separate encryption and MAC keys.
func (s *scheme) splits() bool { return !s.construction.Authenticates() }

// zeroize clears a key from bodyKey, unless it is the data key itself.
func (s *scheme) zeroize(key []byte) {
	if s.splits() {
		clear(key)
	}
}

// upstreamSealer has the signature of aead.SealUpstream. Tests substitute one with a fixed nonce.
type upstreamSealer func(c aead.Construction, key, plaintext, associated []byte) ([]byte, error)

func seal3(dst []byte, p *Params, s *scheme, dek, plaintext, associated []byte, seal upstreamSealer) ([]byte, error) {
	if len(associated) > 0 && !s.construction.Authenticates() {
		return nil, &fault.Error{
			Kind: fault.Malformed, Op: "envelope.seal", Detail: "the algorithm does not authenticate associated data in format 3",
			Fields: []fault.Field{{Name: "associated_data", Detail: "must be empty for this algorithm in format 3"}},
		}
	}
	key, err := s.bodyKey(dek)
	if err != nil {
		return nil, err
	}
	defer s.zeroize(key)
	// The AEAD generates the nonce, which the header needs, so encrypt before writing the header.
	sealed, err := seal(s.construction, key, plaintext, associated)
	if err != nil {
		return nil, err
	}
	start := len(dst)
	dst = beginHeader(dst, p)
	dst = append(dst, `","mode":"`...)
	dst = append(dst, s.mode...)
	dst = append(dst, `","nonce":"`...)
	dst = strictBase64.AppendEncode(dst, sealed[:s.nonce])
	dst = append(dst, `","kc":"`...)
	dst = strictBase64.AppendEncode(dst, commitment3(dek))
	if len(associated) > 0 {
		dst = append(dst, `","aad":true}`...)
	} else {
		dst = append(dst, `","aad":false}`...)
	}
	endHeader(dst, start)
	return append(dst, sealed[s.nonce:]...), nil
}

func (f *Frame) open3(dst []byte, s *scheme, dek, associated []byte) ([]byte, error) {
	if !f.committed(commitment3(dek)) {
		return nil, ErrCommitment
	}
	if f.HasAAD != (len(associated) > 0) || f.HasAAD && !s.construction.Authenticates() {
		return nil, ErrTag
	}
	return f.openBody(dst, s, dek, associated)
}

// OpenImported decrypts a format 1 to 3 ciphertext written by upstream CryptoServe and appends the plaintext to dst.
// key is the imported data key of LegacyKeyBytes bytes, or the KEM shared secret for hybrid encryption. See the package
// documentation for the handling of associated data.
//
// It returns ErrCommitment or ErrTag on failure. For a ciphertext in any other format, or a key of the wrong length, it
// returns ErrCommitment after doing the same work as for a wrong key.
func (f *Frame) OpenImported(dst, key, associated []byte) ([]byte, error) {
	if f.OriginalHybrid && len(key) == KeyBytes {
		return f.openHybrid1(dst, key, associated)
	}
	s := f.scheme
	if s == nil || len(key) != s.dek {
		f.OpenDecoy(associated)
		return nil, ErrCommitment
	}
	if f.Format == 3 && !f.committed(commitment3(key)) {
		return nil, ErrCommitment
	}
	given := len(associated) > 0
	switch s.construction {
	case aead.UpstreamCBC, aead.UpstreamCTR:
		if f.HasAAD || given {
			return nil, ErrTag
		}
	case aead.UpstreamXTS:
		if f.Format == 3 && f.HasAAD != given {
			return nil, ErrTag
		}
	default:
		if f.HasAAD && !given {
			return nil, ErrTag
		}
	}
	return f.openBody(dst, s, key, associated)
}

func (f *Frame) openBody(dst []byte, s *scheme, dek, associated []byte) ([]byte, error) {
	key, err := s.bodyKey(dek)
	if err != nil {
		return nil, err
	}
	defer s.zeroize(key)
	// Upstream stores a 16-byte nonce for ChaCha20-Poly1305 when the header's mode is "ctr", but uses only the first 12
	// bytes.
	out, err := aead.OpenUpstream(dst, s.construction, key, f.nonceBuf[:s.construction.NonceBytes()], f.body, associated)
	return out, tagError(err)
}

// openHybrid1 decrypts a format 1 hybrid ciphertext from upstream CryptoServe, given the KEM shared secret.
func (f *Frame) openHybrid1(dst, secret, associated []byte) ([]byte, error) {
	key, err := hkdf.Key(sha256.New, secret, nil, "cryptoserve-hybrid-v1"+f.KeyID, 32)
	if err != nil {
		return nil, err
	}
	defer clear(key)
	out, err := aead.OpenUpstream(dst, upstreamKEM[f.Algorithm].construction, key, f.nonce(), f.body, associated)
	return out, tagError(err)
}

// commitment3 is the key commitment of format 3.
func commitment3(dek []byte) []byte {
	h := hmac.New(sha256.New, dek)
	h.Write([]byte("key-commitment-v1"))
	return h.Sum(nil)
}
