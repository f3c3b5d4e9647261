package evidence

import (
	"bytes"
	"strings"

	"cryptoserve/api/cipherform"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
)

// This file finds the keys for which anyone can encrypt without a record, so that their values cannot be dated.

var algorithmMember = []byte(`,"algorithm":"`)

// addRecordAlgorithm notes the algorithm of a record of the context or of the subject.
func (k *knownNames) addRecordAlgorithm(line *audit.Line, text []byte, inContext bool) {
	if !tookEffect(line) {
		return
	}
	if inContext && returnsPublicKey(line) {
		k.gavePublicKey = true
	}

	// Decoding every record would be slow. No string contains the pattern, because its quotation marks would be escaped.
	_, rest, _ := bytes.Cut(text, algorithmMember)
	algorithm, _, _ := bytes.Cut(rest, []byte(`"`))

	isCommon := string(algorithm) == string(algs.AES256GCM)
	if !isCommon {
		k.addAlgorithm(string(algorithm), usesNamedKey(line), inContext)
	}
}

// returnsPublicKey reports whether a record's action returns the public keys of a hybrid context. Every request for a
// single transit key responds with its description, unless it deletes the key.
func returnsPublicKey(line *audit.Line) bool {
	switch actions[string(line.Action)] {
	case rbac.ReadTransitKey, rbac.CreateTransitKey, rbac.RotateTransitKey, rbac.ConfigureTransitKey, rbac.TrimTransitKey:
		return true
	default:
		return false
	}
}

// addAlgorithm notes the algorithm of a key. Many records, such as a batch's, do not show that the key is a named key.
func (k *knownNames) addAlgorithm(algorithm string, isNamedKey, inContext bool) {
	row, known := algs.LookupLabel(algorithm)
	isSymmetric := row.Class == algs.ClassAEAD || row.Class == algs.ClassMAC

	switch {
	case row.Class == algs.ClassPublicEncryption:
		k.hasPublicKey = true
	case row.Class == algs.ClassSignature:
		mayBeTransitKey := inContext && strings.HasPrefix(algorithm, "RSA") // which both signs and decrypts
		k.hasPublicKey = k.hasPublicKey || mayBeTransitKey
	case isNamedKey: // assume the worst of an algorithm that only a later release knows
		k.hasPublicKey = k.hasPublicKey || !known || !isSymmetric
	case row.Class == algs.ClassHybrid:
		k.isHybrid = k.isHybrid || inContext
	}
}

// namesHybrid reports whether a ciphertext's header shows that it was encrypted for a public key.
func namesHybrid(id cipherform.Identity) bool {
	row, _ := algs.LookupLabel(id.Algorithm)
	isUpstreamHybrid := id.KeyID != "" && id.Context == ""
	return row.Class == algs.ClassHybrid || isUpstreamHybrid
}
