package command

import "cryptoserve/engine/record/stamp"

// BeginRestore starts an in-place restore, and ends any unfinished one. Outcome.Total identifies the restore in the
// commands that follow.
type BeginRestore struct {
	Digest [32]byte `cbor:"1,keyasint"` // state digest of the backup
	// Unstamped includes the creation of every record in the backup that has no stamp.
	Unstamped stamp.Vector `cbor:"2,keyasint,omitempty"`
}

// RestoreRecords applies a part of a restore plan. It skips each step whose records have changed since the plan was
// made, or that would leave the state inconsistent. Outcome.Total is the number of skipped steps.
type RestoreRecords struct {
	Restore uint64 `cbor:"1,keyasint"`
	// Contained identifies the latest revocation of all credentials of a user or application that the plan took into
	// account. If there is a later one, every step is skipped.
	Contained uint64        `cbor:"2,keyasint,omitempty"`
	Steps     []RestoreStep `cbor:"3,keyasint"`
}

// RestoreStep is a list of writes that take effect together or not at all.
type RestoreStep struct {
	Writes []RestoreWrite `cbor:"1,keyasint"`
	// Exchange means that the writes are to two contexts or secrets, and that the second then takes the name of the first.
	// From protocol version 6 on, they can be any context or named key and its namesake.
	Exchange bool `cbor:"2,keyasint,omitempty"`
}

// RestoreWrite replaces one encoded record with another. Old is empty if the record must not exist yet, and New is
// empty if the record is a credential that the write revokes. From protocol version 6 on, a step with one write can also
// delete a user, application, policy, issuer or legal hold.
type RestoreWrite struct {
	Table uint8  `cbor:"1,keyasint"`
	Old   []byte `cbor:"2,keyasint,omitempty"`
	New   []byte `cbor:"3,keyasint,omitempty"`
	// Context, if set, is the creation time that the context of a new key or key version must have, or the sum of those
	// times for an application's new grants. Another context may have taken a name since the step was planned.
	Context int64 `cbor:"4,keyasint,omitempty"`
}

// FinishRestore ends a restore whose whole plan was applied. The cluster has then seen all that the backup had.
type FinishRestore struct {
	Restore uint64       `cbor:"1,keyasint"`
	Seen    stamp.Vector `cbor:"2,keyasint"`
}
