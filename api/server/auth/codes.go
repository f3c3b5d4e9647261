package auth

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"strings"
	"unicode"
)

// A prefix starts every session token, invitation code, device code, opaque token and secret ID, so that leaked
// credentials are recognizable.
const (
	SessionPrefix  = "cs_session_"
	InvitePrefix   = "cs_invite_"
	DevicePrefix   = "cs_device_"
	OpaquePrefix   = "cs_token_"
	ShortPrefix    = "cs_pin_"
	SecretIDPrefix = "cs_secretid_" // #nosec G101 -- a prefix
)

const (
	codeBytes = 32
	// shortBytes gives a token of 30 characters. With a newline and a NUL, it fits the 32-byte PIN buffers of libp11 0.4.12
	// and pkcs11-provider 1.0.
	shortBytes = 17
)

// NewSessionToken generates a session token, SessionPrefix || base64url(32 random bytes) without padding, and the hash
// that entity.Session stores.
func NewSessionToken() (token string, hash [32]byte) { return newCode(SessionPrefix) }

// HashSession returns the hash under which a session token is stored: the SHA-256 of its 32 bytes. It returns false if
// the token is malformed.
func HashSession(token string) (hash [32]byte, ok bool) { return hashCode(SessionPrefix, token) }

// NewInviteCode generates an invitation code, InvitePrefix || base64url(32 random bytes) without padding, and the hash
// that entity.Invitation stores.
func NewInviteCode() (code string, hash [32]byte) { return newCode(InvitePrefix) }

// HashInvite is like HashSession for an invitation code.
func HashInvite(code string) (hash [32]byte, ok bool) { return hashCode(InvitePrefix, code) }

// NewDeviceCode generates the secret code of a device login, DevicePrefix || base64url(32 random bytes) without
// padding, and the hash that entity.Device stores.
func NewDeviceCode() (code string, hash [32]byte) { return newCode(DevicePrefix) }

// HashDevice is like HashSession for a device code.
func HashDevice(code string) (hash [32]byte, ok bool) { return hashCode(DevicePrefix, code) }

// NewOpaqueToken generates an opaque token, OpaquePrefix || base64url(32 random bytes) without padding, and the hash
// that entity.OpaqueToken stores.
func NewOpaqueToken() (token string, hash [32]byte) { return newCode(OpaquePrefix) }

// NewShortToken is like NewOpaqueToken for the short format, ShortPrefix || base64url(17 random bytes).
func NewShortToken() (token string, hash [32]byte) {
	// Package redact tells a token from a name by an uppercase letter, which about one in 170,000 would lack.
	for !strings.ContainsFunc(token, unicode.IsUpper) {
		token, hash = newCode(ShortPrefix)
	}
	return token, hash
}

// HashOpaqueToken is like HashSession for an opaque token in either format.
func HashOpaqueToken(token string) (hash [32]byte, ok bool) {
	if strings.HasPrefix(token, ShortPrefix) {
		return hashCode(ShortPrefix, token)
	}
	return hashCode(OpaquePrefix, token)
}

// NewSecretID is like NewOpaqueToken for the secret ID of an AppRole login.
func NewSecretID() (secretID string, hash [32]byte) { return newCode(SecretIDPrefix) }

// codeSize returns the number of random bytes that follow a prefix.
func codeSize(prefix string) int {
	if prefix == ShortPrefix {
		return shortBytes
	}
	return codeBytes
}

func newCode(prefix string) (code string, hash [32]byte) {
	raw := make([]byte, codeSize(prefix))
	rand.Read(raw)
	return prefix + base64.RawURLEncoding.EncodeToString(raw), sha256.Sum256(raw)
}

func hashCode(prefix, code string) (hash [32]byte, ok bool) {
	size := codeSize(prefix)
	text, found := strings.CutPrefix(code, prefix)
	if !found || len(text) != base64.RawURLEncoding.EncodedLen(size) {
		return hash, false
	}

	var raw [codeBytes]byte
	n, err := base64.RawURLEncoding.Strict().Decode(raw[:], []byte(text))
	if err != nil || n != size {
		return hash, false
	}
	return sha256.Sum256(raw[:size]), true
}
