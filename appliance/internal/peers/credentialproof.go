package peers

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding"
	"errors"
)

// The replicated state holds only SHA-256(credential), and the force-new credential is exactly one SHA-256 block long.
// The proof that an operator had the credential is the intermediate hash value H(1) after that block (FIPS 180-4,
// section 6.2.2). A verifier hashes the padding block on top of it and compares the result with the stored hash.
//
// Computing the proof from the stored hash, or the credential from the proof, means inverting the compression function.
// The proof therefore cannot be used to force a cluster. It can be replayed by a node that has seen it.

// hashValueOffset is the position of the hash value in a marshaled SHA-256 state, whose layout Go keeps stable:
//
//	"sha\x03" || hash value (32 bytes) || partial block (64 bytes) || uint64(length)
const hashValueOffset = 4

// proveCredential returns the proof for a force-new credential.
func proveCredential(credential []byte) ([]byte, error) {
	if len(credential) != sha256.BlockSize {
		return nil, errors.New("the force-new credential does not have 64 characters")
	}
	state, err := hashState(credential)
	if err != nil {
		return nil, err
	}
	return state[hashValueOffset:][:sha256.Size], nil
}

// verifyCredentialProof reports whether proof belongs to the credential with the given SHA-256.
func verifyCredentialProof(proof, hash []byte) bool {
	state, err := hashState(make([]byte, sha256.BlockSize))
	if err != nil || len(proof) != sha256.Size {
		return false
	}
	copy(state[hashValueOffset:], proof)
	h := sha256.New()
	resumable, ok := h.(encoding.BinaryUnmarshaler)
	return ok && resumable.UnmarshalBinary(state) == nil && subtle.ConstantTimeCompare(h.Sum(nil), hash) == 1
}

// hashState returns the marshaled state of SHA-256 after one block.
func hashState(block []byte) ([]byte, error) {
	h := sha256.New()
	h.Write(block)
	resumable, ok := h.(encoding.BinaryMarshaler)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	return resumable.MarshalBinary()
}
