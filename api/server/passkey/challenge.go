package passkey

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"

	"github.com/go-webauthn/webauthn/protocol"
)

// nonceBytes is the length of a challenge's random part. Up to release 1.4.0, that was the whole challenge.
const nonceBytes = 32

// newLoginChallenge returns nonce(32) || issuedAt(8). The authenticator signs the challenge, so even an attacker who
// can forge the ceremony's state cannot move a recorded response to a later time.
func newLoginChallenge(issuedAt int64) protocol.URLEncodedBase64 {
	var nonce [nonceBytes]byte
	rand.Read(nonce[:])
	return append(nonce[:], encodeTime(issuedAt)...)
}

func encodeTime(unixMilli int64) []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(unixMilli)) //nolint:gosec // G115: the bytes are only compared
}

// checkLoginChallenge rejects a challenge whose issue time differs from the state's, and reports whether it has none.
func (c *ceremonyState) checkLoginChallenge() (undated bool, err error) {
	challenge, err := base64.RawURLEncoding.DecodeString(c.Challenge)
	switch {
	case err != nil || len(challenge) < nonceBytes:
		return false, denied(CauseState)
	case len(challenge) == nonceBytes:
		return true, nil
	case !bytes.Equal(challenge[nonceBytes:], encodeTime(c.IssuedAt)):
		return false, denied(CauseState)
	default:
		return false, nil
	}
}
