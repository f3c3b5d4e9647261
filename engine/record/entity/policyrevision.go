package entity

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
)

// Revision returns a nonzero digest of the fields that an update replaces. Commands carry it, so the result for an
// existing policy must never change.
func (p *Policy) Revision() uint32 {
	texts := [][]string{{p.Description, p.Expression, p.Message}, p.Contexts, p.Operations}
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %d %x", p.Enforcement, p.Status, texts))
	return max(binary.BigEndian.Uint32(sum[:]), 1)
}
