package passkey

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"

	"github.com/go-webauthn/webauthn/protocol"
)

// nonceBytes is the length of a challenge's random part.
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

// checkLoginChallenge rejects a challenge that lacks the state's issue time.
func (c *ceremonyState) checkLoginChallenge() error {
	challenge, err := base64.RawURLEncoding.DecodeString(c.Challenge)
	if err != nil || len(challenge) < nonceBytes {
		return denied(CauseState)
	}
	if !bytes.Equal(challenge[nonceBytes:], encodeTime(c.IssuedAt)) {
		return denied(CauseState)
	}
	return nil
}
