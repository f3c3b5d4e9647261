package command

import "cryptoserve/engine/record/directory"

// RecordCheckpoint records the latest checkpoint of a node's audit log, which the node's HSM must have signed. It is
// rejected with fault.Conflict if the recorded log is longer, or has the same length and a different root.
type RecordCheckpoint struct {
	Log directory.AuditLog `cbor:"1,keyasint"`
}

// SetAuditHold places a legal hold on audit records. Once the proposal returns, no node deletes a record that it
// covers. A duplicate name, or exceeding directory.AuditHoldsMax, is rejected with fault.Conflict.
type SetAuditHold struct {
	Hold directory.AuditHold `cbor:"1,keyasint"`
}

// ReleaseAuditHold releases a legal hold.
type ReleaseAuditHold struct {
	ID string `cbor:"1,keyasint"`
}
