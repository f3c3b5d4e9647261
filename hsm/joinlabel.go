package hsm

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// joinPrefix starts the label of a join key: the recipient's public key in the sending HSM. The label is
//
//	cs-join-FINGERPRINT-SENDER-NONCE
//
// with 8, 8 and 6 hex digits. Releases up to 1.4.0 end it after the fingerprint.
const joinPrefix = LabelJoin + "-"

// JoinFingerprint returns the SHA-256 hash of JoinKeys.Join.
func JoinFingerprint(public []byte) [sha256.Size]byte { return sha256.Sum256(public) }

// JoinLabel returns the part of a join key's label that its fingerprint determines.
func JoinLabel(fingerprint [sha256.Size]byte) string {
	return joinPrefix + hex.EncodeToString(fingerprint[:4])
}

// newJoinLabel returns a label for one transfer. The nonce distinguishes repeated transfers to one recipient, so that
// another node does not mistake them for a single key that stays.
func (t *Token) newJoinLabel(fingerprint [sha256.Size]byte) string {
	var nonce [3]byte
	rand.Read(nonce[:])

	return JoinLabel(fingerprint) + "-" + t.senderID() + "-" + hex.EncodeToString(nonce[:])
}

// senderID identifies this node in the labels of its join keys.
func (t *Token) senderID() string {
	node := cmp.Or(t.cfg.NodeID, t.cfg.NodeLabel+tagSeparator+t.cfg.cluster().ID)
	digest := sha256.Sum256([]byte(node))

	return hex.EncodeToString(digest[:4])
}

// splitJoinLabel returns the JoinLabel and the senderID in a label. A label without a sender is returned whole.
func splitJoinLabel(label string) (base, sender string) {
	parts := strings.Split(label, "-")
	if len(parts) != 5 {
		return label, ""
	}

	return strings.Join(parts[:3], "-"), parts[3]
}
