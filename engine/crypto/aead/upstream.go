package aead

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"

	"golang.org/x/crypto/chacha20poly1305"
	"golang.org/x/crypto/xts"

	"cryptoserve/engine/crypto/algs"
)

// Construction identifies an encryption scheme of upstream CryptoServe, as used in ciphertext formats 1 to 3. The zero
// value is invalid.
type Construction uint8

// Encryption schemes of upstream CryptoServe. Nonces are 12 bytes, or 16 for CBC. An AES key is 16, 24 or 32 bytes
// unless stated otherwise. In CBC, CTR and XTS, the cipher key is followed by a 32-byte HMAC-SHA256 key, and the tag
// does not cover associated data.
const (
	ConstructionUnknown Construction = iota
	UpstreamGCM                      // compatible with AES-GCM
	UpstreamCCM                      // compatible with AES-256-CCM
	UpstreamChaCha                   // 32-byte key; compatible with ChaCha20-Poly1305
	UpstreamCBC                      // tag = HMAC(IV || ciphertext)
	UpstreamCTR                      // 32-byte AES key; tag = HMAC(nonce || ciphertext)
	UpstreamXTS                      // decrypt only; 64-byte key; tag = HMAC(tweak || ciphertext), tweak = nonce || 4 zero bytes
)

// NonceBytes returns the length of the nonce, 0 for an unknown construction.
func (c Construction) NonceBytes() int {
	switch c {
	case UpstreamGCM, UpstreamCCM, UpstreamChaCha, UpstreamCTR, UpstreamXTS:
		return nonceBytes
	case UpstreamCBC:
		return blockBytes
	default:
		return 0
	}
}

// Authenticates reports whether the construction authenticates associated data.
func (c Construction) Authenticates() bool {
	return c == UpstreamGCM || c == UpstreamCCM || c == UpstreamChaCha
}

// SealUpstream encrypts with a random nonce and returns nonce || ciphertext || tag. It returns fault.TooLarge if
// plaintext exceeds the limit, and does not support XTS. Passing associated data to a construction that cannot
// authenticate it is an error; the caller must reject such requests first.
func SealUpstream(c Construction, key, plaintext, associated []byte) ([]byte, error) {
	if len(associated) > 0 && !c.Authenticates() {
		return nil, fmt.Errorf("aead: construction %d does not authenticate associated data", c)
	}
	if !c.validKey(key) {
		return nil, fmt.Errorf("aead: construction %d does not support a %d-byte key", c, len(key))
	}
	if s := c.limit(); s != nil && uint64(len(plaintext)) > s.max {
		return nil, tooLarge(s.tooLarge)
	}
	if c == UpstreamGCM {
		return sealGCM(make([]byte, 0, nonceBytes+len(plaintext)+tagBytes), key, plaintext, associated)
	}
	dst := make([]byte, 0, c.NonceBytes()+len(plaintext)+blockBytes+macBytes)
	var nonce [blockBytes]byte
	n := c.NonceBytes()
	_, _ = rand.Read(nonce[:n]) // crypto/rand.Read never returns an error

	return sealUpstream(dst, c, key, nonce[:n], plaintext, associated) // #nosec G407 -- the nonce is random
}

// limit returns the suite whose plaintext size limit applies to c, or nil for CBC, which has no limit.
func (c Construction) limit() *suite {
	switch c {
	case UpstreamGCM:
		return aes256GCM
	case UpstreamCCM:
		return suites[algs.AES256CCM]
	case UpstreamChaCha:
		return suites[algs.ChaCha20Poly1305]
	case UpstreamCTR:
		return suites[algs.AES256CTR]
	default:
		return nil
	}
}

func sealUpstream(dst []byte, c Construction, key, nonce, plaintext, associated []byte) ([]byte, error) {
	switch c {
	case UpstreamCCM:
		return sealCCM(dst, key, nonce, plaintext, associated)
	case UpstreamChaCha:
		return sealChaCha(dst, key, nonce, plaintext, associated)
	case UpstreamCBC:
		return sealMAC(dst, key, nonce, plaintext, hmac.New(sha256.New, macKey(key)), encryptCBC)
	case UpstreamCTR:
		return sealMAC(dst, key, nonce, plaintext, hmac.New(sha256.New, macKey(key)), cryptCTR)
	default:
		return nil, fmt.Errorf("aead: construction %d does not support encryption", c)
	}
}

// OpenUpstream decrypts body, which is ciphertext || tag, appends the plaintext to dst and returns the result. It
// returns ErrOpen if authentication fails. Constructions that cannot authenticate associated data ignore it, so the
// caller must decide whether that is acceptable.
func OpenUpstream(dst []byte, c Construction, key, nonce, body, associated []byte) ([]byte, error) {
	if !c.validKey(key) || len(nonce) != c.NonceBytes() {
		return nil, fmt.Errorf("aead: construction %d does not support a %d-byte key with a %d-byte nonce", c, len(key), len(nonce))
	}
	switch c {
	case UpstreamGCM:
		return openGCM(dst, key, slices.Concat(nonce, body), associated)
	case UpstreamCCM:
		return openCCM(dst, key, slices.Concat(nonce, body), associated)
	case UpstreamChaCha:
		return openChaCha(dst, key, slices.Concat(nonce, body), associated)
	case UpstreamCBC:
		return openMAC(dst, key, slices.Concat(nonce, body), blockBytes, hmac.New(sha256.New, macKey(key)), decryptCBC)
	case UpstreamCTR:
		return openMAC(dst, key, slices.Concat(nonce, body), nonceBytes, hmac.New(sha256.New, macKey(key)), cryptCTR)
	default:
		tweak := append(slices.Clone(nonce), 0, 0, 0, 0)
		return openMAC(dst, key, slices.Concat(tweak, body), blockBytes, hmac.New(sha256.New, macKey(key)), decryptXTS)
	}
}

// validKey reports whether key has a valid length for c.
func (c Construction) validKey(key []byte) bool {
	switch c {
	case UpstreamGCM, UpstreamCCM:
		return len(key) == 16 || len(key) == 24 || len(key) == 32
	case UpstreamChaCha:
		return len(key) == chacha20poly1305.KeySize
	case UpstreamCBC:
		n := len(key) - macBytes
		return n == 16 || n == 24 || n == 32
	case UpstreamCTR:
		return len(key) == 32+macBytes
	case UpstreamXTS:
		return len(key) == 64+macBytes
	default:
		return false
	}
}

// xtsMaxBytes is the maximum size of an XTS data unit: 2^20 blocks (SP 800-38E section 4).
const xtsMaxBytes = 1 << 20 * blockBytes

// decryptXTS decrypts one XTS data unit of at least 16 bytes (IEEE 1619-2018 section 5.4) and appends the plaintext to
// dst.
//
// It works around two limitations of x/crypto/xts. First, that package does not accept a 16-byte tweak, so tweakBlock
// supplies the tweak. Second, it lacks ciphertext stealing, in which the last full block is decrypted with the next
// block's tweak. To obtain that tweak, decryptXTS places the block at the end of a data unit that is one block longer.
func decryptXTS(dst, key, tweak, ciphertext []byte) ([]byte, error) {
	if len(ciphertext) < blockBytes || len(ciphertext) > xtsMaxBytes {
		return nil, ErrOpen
	}
	c, err := newXTS(key, tweak)
	if err != nil {
		return nil, err
	}
	start, whole := len(dst), len(ciphertext)/blockBytes*blockBytes
	dst = append(dst, ciphertext...)
	out := dst[start:]
	if partial := len(out) - whole; partial > 0 {
		last := whole - blockBytes
		unit := make([]byte, whole+blockBytes)
		copy(unit[whole:], ciphertext[last:whole])
		c.Decrypt(unit, unit, 0)
		copy(out[last:], ciphertext[whole:])
		copy(out[last+partial:], unit[whole+partial:])
		copy(out[whole:], unit[whole:whole+partial])
		clear(unit)
	}
	c.Decrypt(out[:whole], out[:whole], 0)
	return dst, nil
}

func newXTS(key, tweak []byte) (*xts.Cipher, error) {
	made := 0
	return xts.NewCipher(func(half []byte) (cipher.Block, error) {
		block, err := aes.NewCipher(half)
		if made++; made == 1 || err != nil { // the data cipher is created first, then the tweak cipher
			return block, err
		}
		return tweakBlock{Block: block, tweak: tweak}, nil
	}, key)
}

// tweakBlock is a cipher.Block that ignores the sector number and always encrypts a fixed tweak.
type tweakBlock struct {
	cipher.Block
	tweak []byte
}

func (b tweakBlock) Encrypt(dst, _ []byte) { b.Block.Encrypt(dst, b.tweak) }
