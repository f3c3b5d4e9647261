package audit

import (
	"crypto/sha256"
	"encoding/hex"
)

// An evidence pack is sealed by a request for the logs' extents whose request ID is the pack's digest. The node records
// the caller's name with it, because the pack's period may not include the creation of that user.

// SealResource precedes the caller's name in the resource of such a request. The resource of no other search starts
// with it.
const SealResource = "extents for "

// IsSealDigest reports whether a request ID can be the digest of an evidence pack.
func IsSealDigest(requestID string) bool {
	digest, err := hex.DecodeString(requestID)
	return err == nil && len(digest) == sha256.Size
}
