package aead

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/subtle"
	"slices"

	"cryptoserve/engine/fault"
)

// This file has AES-GCM and AES-CBC with the separate IVs, tags and paddings that KMIP clients use. The appliance's own
// formats must use Seal and Open.

// StandardGCM reports whether a nonce and a tag have the lengths that Seal and Open use. Other lengths fail under
// GODEBUG=fips140=only.
func StandardGCM(nonce, tag int) bool { return nonce == nonceBytes && tag == tagBytes }

// GCMNonceBytes and GCMTagBytes are the standard lengths.
const (
	GCMNonceBytes = nonceBytes
	GCMTagBytes   = tagBytes
)

// maxNonceBytes bounds a caller's GCM nonce, and minTagBytes is the shortest tag for general use (SP 800-38D section
// 5.2.1.2).
const (
	maxNonceBytes = 128
	minTagBytes   = 12
)

// CheckGCM returns fault.Malformed unless SealDetached and OpenDetached support the lengths of the nonce and the tag.
func CheckGCM(nonce, tag int) error {
	if nonce < 1 || nonce > maxNonceBytes || tag < minTagBytes || tag > tagBytes || nonce != nonceBytes && tag != tagBytes {
		return fault.New(fault.Malformed, "aead.gcm",
			"AES-GCM requires a 12-byte IV with a tag of 12 to 16 bytes, or an IV of 1 to 128 bytes with a 16-byte tag")
	}
	return nil
}

func newDetachedGCM(key []byte, nonce, tag int) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	switch {
	case err != nil:
		return nil, err
	case tag != tagBytes:
		return cipher.NewGCMWithTagSize(block, tag)
	default:
		return cipher.NewGCMWithNonceSize(block, nonce)
	}
}

// SealDetached encrypts with AES-GCM and returns the nonce, the ciphertext and the tag separately. If the nonce is
// empty, it generates one. Otherwise the caller must never repeat it, and the call fails under GODEBUG=fips140=only.
func SealDetached(key, nonce, plaintext, associated []byte, tagLength int) (usedNonce, ciphertext, tag []byte, err error) {
	if len(nonce) == 0 {
		if err := CheckGCM(nonceBytes, tagLength); err != nil {
			return nil, nil, nil, err
		}
		sealed, err := sealGCM(nil, key, plaintext, associated)
		if err != nil {
			return nil, nil, nil, err
		}
		end := nonceBytes + len(plaintext)
		return sealed[:nonceBytes], sealed[nonceBytes:end], sealed[end:][:tagLength], nil // a short tag is a prefix
	}
	if err := CheckGCM(len(nonce), tagLength); err != nil {
		return nil, nil, nil, err
	}
	gcm, err := newDetachedGCM(key, len(nonce), tagLength)
	if err != nil {
		return nil, nil, nil, err
	}
	sealed := gcm.Seal(nil, nonce, plaintext, associated)
	return nonce, sealed[:len(plaintext)], sealed[len(plaintext):], nil
}

// OpenDetached decrypts the result of SealDetached. It returns ErrOpen if authentication fails.
func OpenDetached(key, nonce, ciphertext, tag, associated []byte) ([]byte, error) {
	if StandardGCM(len(nonce), len(tag)) {
		return openGCM(nil, key, slices.Concat(nonce, ciphertext, tag), associated)
	}
	if err := CheckGCM(len(nonce), len(tag)); err != nil {
		return nil, err
	}
	gcm, err := newDetachedGCM(key, len(nonce), len(tag))
	if err != nil {
		return nil, err
	}
	plaintext, err := gcm.Open(nil, nonce, slices.Concat(ciphertext, tag), associated)
	if err != nil {
		return nil, ErrOpen
	}
	return plaintext, nil
}

// Padding extends a plaintext to whole blocks.
type Padding uint8

// Paddings. The last byte of both kinds is the length. PKCS #5 repeats it, and ANSI X9.23 fills with zeros.
const (
	PadNone Padding = iota
	PadPKCS5
	PadX923
)

// filler returns the value of the bytes that precede the last one in a padding of n bytes.
func (p Padding) filler(n byte) byte {
	if p == PadX923 {
		return 0
	}
	return n
}

var errCBCIV = fault.New(fault.Malformed, "aead.cbc", "AES-CBC requires a 16-byte IV")

// EncryptCBC encrypts with AES-CBC, which provides no integrity.
func EncryptCBC(key, iv, plaintext []byte, padding Padding) ([]byte, error) {
	switch {
	case len(iv) != blockBytes:
		return nil, errCBCIV
	case padding == PadNone && len(plaintext)%blockBytes != 0:
		return nil, fault.New(fault.Malformed, "aead.cbc", "the data is not a multiple of 16 bytes; select a padding method")
	}
	return appendCBC(make([]byte, 0, len(plaintext)+blockBytes), key, iv, plaintext, padding)
}

// DecryptCBC decrypts the result of EncryptCBC. It returns ErrOpen if the length or the padding is invalid. That is a
// padding oracle, so the result must reach only callers who may decrypt any message under the key.
func DecryptCBC(key, iv, ciphertext []byte, padding Padding) ([]byte, error) {
	if len(iv) != blockBytes {
		return nil, errCBCIV
	}
	return appendCBCPlaintext(nil, key, iv, ciphertext, padding)
}

func appendCBC(dst, key, iv, plaintext []byte, padding Padding) ([]byte, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	start := len(dst)
	dst = append(dst, plaintext...)
	if padding != PadNone {
		n := byte(blockBytes - len(plaintext)%blockBytes) // #nosec G115 -- 1 to 16
		for range n - 1 {
			dst = append(dst, padding.filler(n))
		}
		dst = append(dst, n)
	}
	cipher.NewCBCEncrypter(block, iv).CryptBlocks(dst[start:], dst[start:])
	return dst, nil
}

func appendCBCPlaintext(dst, key, iv, ciphertext []byte, padding Padding) ([]byte, error) {
	if len(ciphertext)%blockBytes != 0 || len(ciphertext) == 0 && padding != PadNone {
		return nil, ErrOpen
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	start := len(dst)
	dst = append(dst, ciphertext...)
	plaintext := dst[start:]
	cipher.NewCBCDecrypter(block, iv).CryptBlocks(plaintext, plaintext)
	if padding == PadNone {
		return dst, nil
	}
	last := plaintext[len(plaintext)-blockBytes:]
	n := last[blockBytes-1]
	valid := subtle.ConstantTimeLessOrEq(1, int(n)) & subtle.ConstantTimeLessOrEq(int(n), blockBytes)
	for i, b := range last[:blockBytes-1] {
		isData := subtle.ConstantTimeLessOrEq(i+int(n), blockBytes-1)
		valid &= isData | subtle.ConstantTimeByteEq(b, padding.filler(n))
	}
	if valid != 1 {
		clear(plaintext)
		return nil, ErrOpen
	}
	return dst[:len(dst)-int(n)], nil
}
