package checkpoint

import (
	"crypto/sha256"
	"errors"

	"golang.org/x/mod/sumdb/note"
)

// HSMKey returns the verifier for a log's HSM-protected key (type 0x02) and the SHA-256 of its SubjectPublicKeyInfo,
// which identifies the node in the cluster.
func HSMKey(keys []string) (v note.Verifier, node [sha256.Size]byte, err error) {
	for _, key := range keys {
		_, _, material, err := splitKey(key)
		if err != nil || material[0] != typeECDSA {
			continue
		}
		if v != nil {
			return nil, node, errors.New("the log has more than one HSM key")
		}
		if v, err = NewVerifier(key); err != nil {
			return nil, node, err
		}
		node = sha256.Sum256(material[1:])
	}
	if v == nil {
		err = errors.New("the log has no HSM key")
	}
	return v, node, err
}
