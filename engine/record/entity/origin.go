package entity

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
)

// MaxImportSource is the maximum number of characters in each field of an ImportSource.
const MaxImportSource = 1024

// ImportSource identifies the original of an imported secret or transit key. It is zero if that is unknown.
type ImportSource struct {
	// Mount names a server and one of its mounts, in a form that the client chooses.
	Mount string `cbor:"1,keyasint,omitempty"`
	Name  string `cbor:"2,keyasint,omitempty"`
}

// SecretOrigin relates an imported secret to its original.
type SecretOrigin struct {
	Source ImportSource `cbor:"1,keyasint"`
	// CreatedAt is the original's creation time, which changes if the source re-creates it.
	CreatedAt int64 `cbor:"2,keyasint,omitempty"`
	// Offset is added to the original's version numbers. A KV version 1 store does not use it.
	Offset uint32 `cbor:"3,keyasint,omitempty"`
	// Labels is the LabelDigest of the labels that were last imported, if known. Any other labels were edited here.
	Labels string `cbor:"4,keyasint,omitempty"`
}

// KeyOrigin relates an imported transit key to its original.
type KeyOrigin struct {
	Source ImportSource `cbor:"1,keyasint"`
	// MinEncryption is the value that was last imported. Any other value of TransitKey.MinEncryption was set here.
	MinEncryption uint32 `cbor:"2,keyasint,omitempty"`
}

// LabelDigest returns a hash of a secret's labels. The result is persisted.
func LabelDigest(labels map[string]string) string {
	var encoded []byte
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		encoded = fmt.Appendf(encoded, "%x=%x,", name, labels[name])
	}

	sum := sha256.Sum256(encoded)
	return hex.EncodeToString(sum[:16])
}

// NewestDeleted reports whether the secret's newest version, whose record may be nil, was deleted or destroyed here.
// A version that has expired, or that an import has left out, was not.
func (s *Secret) NewestDeleted(newest *SecretVersion) bool {
	if newest == nil {
		return s.ErasedNumbers().Contains(s.Versions)
	}
	return newest.DeletedAt != 0 || newest.DestroyAt != 0
}
