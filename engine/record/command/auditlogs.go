package command

import "cryptoserve/engine/record/entity"

// RecordCheckpoint records the latest checkpoint of a node's audit log. The node's HSM must have signed the checkpoint.
// The command is rejected with fault.Conflict if the previously recorded checkpoint covers more records, or covers the
// same number with a different Merkle root.
type RecordCheckpoint struct {
	Log entity.AuditLog `cbor:"1,keyasint"`
}

// SetAuditHold places a legal hold on audit records. Once the proposal returns, no node deletes a record that the hold
// covers. A duplicate name, or exceeding entity.AuditHoldsMax, is rejected with fault.Conflict.
type SetAuditHold struct {
	Hold entity.AuditHold `cbor:"1,keyasint"`
}

// Author implements Authored.
func (c SetAuditHold) Author() string { return c.Hold.By }

// ReleaseAuditHold releases a legal hold.
type ReleaseAuditHold struct {
	ID string `cbor:"1,keyasint"`
}
