package command

import "cryptoserve/engine/record/entity"

// Tick is the log entry that the leader appends periodically to renew the members' leases. A member may serve from its
// local state only while it holds a lease; see package fence. A Tick changes no records. A Tick with an empty Refreshes
// field serves as a barrier: a node that has applied it has also applied every earlier write.
type Tick struct {
	Refreshes []Refresh `cbor:"1,keyasint,omitempty"`
	// Mark makes every node retain its state at this log index for a while, so that the nodes' state digests can be
	// compared.
	Mark bool `cbor:"2,keyasint,omitempty"`
}

// Refresh is a member's request to renew its lease.
type Refresh struct {
	Node  string   `cbor:"1,keyasint"`
	Nonce [16]byte `cbor:"2,keyasint"`
}

// DedupWindow is the number of log entries for which a command's outcome is retained to detect retries; see Once.
const DedupWindow = 16384

// Once makes a command idempotent, so that a member can retry a proposal whose result is unknown. A duplicate returns
// the stored outcome of the first occurrence.
//
// Outcomes are stored for only DedupWindow log entries. If the command's log index is greater than After+DedupWindow, a
// duplicate might go undetected, so the command is rejected with fault.LedgerUnavailable.
type Once struct {
	ID      [16]byte `cbor:"1,keyasint"` // random; identifies the proposal
	Command []byte   `cbor:"2,keyasint"` // output of Encode; never another Once
	After   uint64   `cbor:"3,keyasint"` // the proposer's last applied index
}

// AddMember adds the node that created the cluster as its first member. It is rejected if any member exists.
type AddMember struct {
	Member entity.Member `cbor:"1,keyasint"`
}

// CreateJoinInvitation adds a single-use join invitation and drops those that expired before its CreatedAt.
type CreateJoinInvitation struct {
	Invitation entity.JoinInvitation `cbor:"1,keyasint"`
}

// DropJoinInvitation revokes a join invitation.
type DropJoinInvitation struct {
	ID string `cbor:"1,keyasint"`
}

// RequestJoin consumes a join invitation and adds a pending join request. A used, unknown or expired invitation is
// rejected with fault.Unauthenticated. Requests that expired before its CreatedAt are dropped.
type RequestJoin struct {
	Join entity.Join `cbor:"1,keyasint"`
}

// DecideJoin approves or denies a pending join request. Fingerprint must match the request.
type DecideJoin struct {
	ID          string              `cbor:"1,keyasint"`
	Approve     bool                `cbor:"2,keyasint,omitempty"`
	Fingerprint [32]byte            `cbor:"3,keyasint"`
	Transfer    *entity.KeyTransfer `cbor:"4,keyasint,omitempty"` // only for JoinWrap
	By          string              `cbor:"5,keyasint"`
	At          int64               `cbor:"6,keyasint"`
}

// CompleteJoin makes a joining node an active member, once its request is approved and its HSM holds the cluster's
// keys. It also deletes the wrapped keys from the join request.
type CompleteJoin struct {
	ID string `cbor:"1,keyasint"`
	At int64  `cbor:"2,keyasint"`
}

// RemoveMember permanently removes a member. The last active member cannot be removed.
type RemoveMember struct {
	ID string `cbor:"1,keyasint"`
	At int64  `cbor:"2,keyasint"`
}

// SetStandby turns active members into standbys or, if Standby is false, into regular members. The leader then changes
// their Raft suffrage to match. At least one active member must remain that is not a standby.
type SetStandby struct {
	Members []string `cbor:"1,keyasint"` // member IDs
	Standby bool     `cbor:"2,keyasint,omitempty"`
	At      int64    `cbor:"3,keyasint,omitempty"` // Unix milliseconds
}

// UpdateMember records the addresses and versions that a member reports at startup.
type UpdateMember struct {
	ID             string `cbor:"1,keyasint"`
	Address        string `cbor:"2,keyasint"`
	API            string `cbor:"3,keyasint,omitempty"`
	CommandVersion uint32 `cbor:"4,keyasint"`
	Program        string `cbor:"5,keyasint,omitempty"`
	// Name renames the member unless it is empty. It requires cluster protocol version 4.
	Name string `cbor:"20,keyasint,omitempty"`
}

// FinalizeVersion enables a cluster protocol version. It is rejected if an active member does not support the version
// or a newer one is already finalized.
type FinalizeVersion struct {
	Version uint32 `cbor:"1,keyasint"`
}

// SetBackupSchedule replaces the backup schedule. Its revision must be one more than the current one.
type SetBackupSchedule struct {
	Schedule entity.BackupSchedule `cbor:"1,keyasint"`
}

// RecordBackup adds the record of a backup, rehearsal or restore, or completes a pending record. The oldest records
// beyond entity.MaxBackupRuns are dropped.
type RecordBackup struct {
	Run entity.BackupRun `cbor:"1,keyasint"`
	// Follows is used when the command starts a scheduled backup or rehearsal. It is the ID of the previous scheduled
	// run of the same kind, as known to the proposer. If a later run exists, the command is rejected with
	// fault.Conflict, so that two leaders cannot start the same run.
	Follows string `cbor:"2,keyasint,omitempty"`
}

// ResetMembers removes every member except Survivor, which forces a new cluster after permanent quorum loss.
//
// No release has written it to a Raft log: the survivor applies it in memory and stores only the resulting snapshot, and
// a leader rejects it from a peer. Its result may therefore change without a protocol version, as long as that holds.
type ResetMembers struct {
	Survivor string `cbor:"1,keyasint"`
	At       int64  `cbor:"2,keyasint"`
	// History is a random ID for the history that starts here; see package stamp. Index is the last log index of the
	// previous one. The command finalizes protocol version 5, which the survivor must support.
	History uint64 `cbor:"3,keyasint,omitempty" since:"5"`
	Index   uint64 `cbor:"4,keyasint,omitempty" since:"5"`
}

// StartHistory starts a new history after a quorum has resumed without some committed writes; see package stamp. It does
// nothing if the state has already seen that history.
type StartHistory struct {
	History uint64 `cbor:"1,keyasint"` // random ID
	At      int64  `cbor:"2,keyasint"`
}
