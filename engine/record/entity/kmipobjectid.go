package entity

import (
	"crypto/sha256"
	"fmt"
)

// A generated ID of a KMIP object has the form of a version 4 UUID (RFC 9562), whose last 32 bits are a checksum of the
// rest and the tenant. A tenant thereby recognizes its own IDs without storing them. The checksum is part of the cluster
// protocol.
const (
	objectIDLength     = 36
	objectIDRandomPart = 28
)

// NewObjectID returns the ID for a tenant's new KMIP object, given random bytes.
func NewObjectID(tenant string, b [12]byte) string {
	b[6] = b[6]&0x0f | 0x40
	b[8] = b[8]&0x3f | 0x80
	return withChecksum(tenant, fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:]))
}

// IsOwnObjectID reports whether NewObjectID can return id for the tenant.
func IsOwnObjectID(tenant, id string) bool {
	return len(id) == objectIDLength && id == withChecksum(tenant, id[:objectIDRandomPart])
}

func withChecksum(tenant, start string) string {
	sum := sha256.Sum256([]byte(start + tenant))
	return fmt.Sprintf("%s%x", start, sum[:4])
}
