package keys

import "encoding/binary"

// What is sealed or wrapped under a later master key than the first begins with a mark: 0xFF || uint32(generation), big-endian. A sealed blob
// without one begins with another byte (package seal), and a wrapped one is a multiple of 8 bytes long (RFC 5649).
const (
	markFirst = 0xFF
	markBytes = 1 + 4
	wrapBlock = 8
)

// Mark returns the mark of a generation; the first has none.
func Mark(generation uint32) []byte {
	if generation <= 1 {
		return nil
	}
	return binary.BigEndian.AppendUint32([]byte{markFirst}, generation)
}

// SealedUnder returns the generation of the master key that a sealed blob belongs to, and the blob without its mark.
func SealedUnder(blob []byte) (generation uint32, rest []byte) {
	if len(blob) < markBytes || blob[0] != markFirst {
		return 1, blob
	}
	return binary.BigEndian.Uint32(blob[1:]), blob[markBytes:]
}

// WrappedUnder is SealedUnder for a wrapped blob.
func WrappedUnder(blob []byte) (generation uint32, rest []byte) {
	if len(blob)%wrapBlock != markBytes {
		return 1, blob
	}
	return SealedUnder(blob)
}

// AuthorityUnder is SealedUnder for the key of a CA, which is wrapped or sealed.
func AuthorityUnder(blob []byte) (generation uint32) {
	if len(blob)%wrapBlock == 0 {
		return 1 // wrapped, without a mark
	}
	generation, _ = SealedUnder(blob)
	return generation
}

// MasterKey returns the generation of the master key that the version's key needs.
func (v *Version) MasterKey() (generation uint32) {
	switch {
	case len(v.Sealed) > 0:
		generation, _ = SealedUnder(v.Sealed)
	case len(v.Wrapped) > 0:
		generation, _ = WrappedUnder(v.Wrapped)
	default:
		generation = v.Generation
	}
	return max(1, generation)
}

// Creator says which cluster created the HSM objects of a generation. For several objects, the highest value applies.
type Creator uint8

const (
	// NoObjects means that the HSM has no object of the generation.
	NoObjects Creator = iota
	// ThisCluster means that the objects carry this cluster's ID.
	ThisCluster
	// UnknownCreator means that they carry no cluster ID: they come from a vendor utility, from a cluster before
	// protocol version 4, or from an HSM without CKA_ID.
	UnknownCreator
	// OtherCluster means that they carry another cluster's ID.
	OtherCluster
)
