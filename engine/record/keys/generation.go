package keys

import "encoding/binary"

// A key that is sealed (encrypted in software) or wrapped (by the HSM) under master key generation 2 or later starts
// with the prefix 0xFF || uint32(generation), big-endian. Keys under generation 1 have no prefix. The two forms cannot
// be confused: an unprefixed sealed key never starts with 0xFF (see package seal), and an unprefixed wrapped key is a
// multiple of 8 bytes long (RFC 5649).
const (
	markFirst = 0xFF
	markBytes = 1 + 4
	wrapBlock = 8
)

// Mark returns the prefix that identifies the master key generation of a sealed or wrapped key, or nil for generation 1.
func Mark(generation uint32) []byte {
	if generation <= 1 {
		return nil
	}
	return binary.BigEndian.AppendUint32([]byte{markFirst}, generation)
}

// SealedUnder returns the master key generation under which a key was sealed (encrypted in software), and the sealed
// key without its generation prefix.
func SealedUnder(blob []byte) (generation uint32, rest []byte) {
	if len(blob) < markBytes || blob[0] != markFirst {
		return 1, blob
	}
	return binary.BigEndian.Uint32(blob[1:]), blob[markBytes:]
}

// WrappedUnder is like SealedUnder for a key that the HSM wrapped.
func WrappedUnder(blob []byte) (generation uint32, rest []byte) {
	if len(blob)%wrapBlock != markBytes {
		return 1, blob
	}
	return SealedUnder(blob)
}

// AuthorityUnder returns the master key generation that protects a CA's private key, which may be wrapped or sealed.
func AuthorityUnder(blob []byte) (generation uint32) {
	if len(blob)%wrapBlock == 0 {
		return 1 // a wrapped key without a generation prefix
	}
	generation, _ = SealedUnder(blob)
	return generation
}

// AuthorityWrapped reports whether a CA's private key was wrapped by an HSM rather than sealed. A sealed P-256 key is
// 199 bytes long, which is not a multiple of the key wrap block size with or without a generation prefix.
func AuthorityWrapped(blob []byte) bool {
	_, rest := WrappedUnder(blob)
	return len(rest)%wrapBlock == 0
}

// MasterKey returns the master key generation that the version depends on.
// It returns 0 for a resident or adopted key, which depends on none.
func (v *Version) MasterKey() (generation uint32) {
	switch {
	case v.HSMOnly():
		return 0
	case len(v.Sealed) > 0:
		generation, _ = SealedUnder(v.Sealed)
	case len(v.Wrapped) > 0:
		generation, _ = WrappedUnder(v.Wrapped)
	default:
		generation = v.Generation
	}
	return max(1, generation)
}

// Creator identifies the cluster that created the HSM objects of a master key generation. If the objects have different
// creators, the highest of the values below applies.
type Creator uint8

const (
	// NoObjects means that the HSM has no object of the generation.
	NoObjects Creator = iota
	// ThisCluster means that the objects carry this cluster's ID.
	ThisCluster
	// UnknownCreator means that the HSM objects carry no cluster ID. They come from a vendor utility, from a cluster
	// before protocol version 4, or from an HSM that does not support CKA_ID.
	UnknownCreator
	// OtherCluster means that the HSM objects carry another cluster's ID.
	OtherCluster
)
