package auth

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"strings"
)

// A prefix starts every session token, invitation code, device code, opaque token and secret ID, so that leaked
// credentials are recognizable.
const (
	SessionPrefix  = "cs_session_"
	InvitePrefix   = "cs_invite_"
	DevicePrefix   = "cs_device_"
	OpaquePrefix   = "cs_token_"
	SecretIDPrefix = "cs_secretid_" // #nosec G101 -- a prefix
)

const codeBytes = 32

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

// HashOpaqueToken is like HashSession for an opaque token.
func HashOpaqueToken(token string) (hash [32]byte, ok bool) { return hashCode(OpaquePrefix, token) }

// NewSecretID is like NewOpaqueToken for the secret ID of an AppRole login.
func NewSecretID() (secretID string, hash [32]byte) { return newCode(SecretIDPrefix) }

func newCode(prefix string) (code string, hash [32]byte) {
	var raw [codeBytes]byte
	rand.Read(raw[:])
	return prefix + base64.RawURLEncoding.EncodeToString(raw[:]), sha256.Sum256(raw[:])
}

func hashCode(prefix, code string) (hash [32]byte, ok bool) {
	text, found := strings.CutPrefix(code, prefix)
	if !found || len(text) != base64.RawURLEncoding.EncodedLen(codeBytes) {
		return hash, false
	}
	var raw [codeBytes]byte
	n, err := base64.RawURLEncoding.Strict().Decode(raw[:], []byte(text))
	if err != nil || n != codeBytes {
		return hash, false
	}
	return sha256.Sum256(raw[:]), true
}
