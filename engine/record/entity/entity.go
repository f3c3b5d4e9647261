// Package entity defines the records for the cluster, tenants, contexts, applications, users and their credentials.
// They are plain values: package cluster stores them and package engine makes decisions from them.
//
// Records are never modified in place and are safe for concurrent use. All times are Unix milliseconds. CBOR field
// numbers are persisted and must never be changed or reused.
package entity

import "cryptoserve/engine/record/stamp"

// Status indicates whether a record may be used. The zero value is unknown and is treated as disabled.
type Status uint8

// Statuses.
const (
	StatusUnknown Status = 0
	Enabled       Status = 1
	Disabled      Status = 2
)

func (s Status) String() string {
	switch s {
	case Enabled:
		return "active"
	case Disabled:
		return "disabled"
	default:
		return "unknown"
	}
}

// Cluster is the singleton record of cluster-wide settings.
type Cluster struct {
	ID        string `cbor:"1,keyasint"`
	CreatedAt int64  `cbor:"2,keyasint"`
	MasterKCV []byte `cbor:"3,keyasint"` // key check value of the master key, 8 bytes
	// CACertificate is the DER certificate of the cluster CA. CAKey is its private key, wrapped with AES-KWP (RFC 5649)
	// under the HSM's wrapping key cs-wrap-private.
	CACertificate []byte `cbor:"4,keyasint"`
	CAKey         []byte `cbor:"5,keyasint"`
	// CommandVersion is the finalized cluster protocol version; 0 means 1.
	CommandVersion uint32 `cbor:"6,keyasint,omitempty"`
	// Credential is the SHA-256 of the credential required to force a new cluster after quorum loss; empty if there is
	// none.
	Credential []byte `cbor:"7,keyasint,omitempty"`
	// Backups is the backup schedule, or nil if there is none.
	Backups *BackupSchedule `cbor:"8,keyasint,omitempty"`
	// TwoPeople enables dual control for operations that expose every tenant's data.
	//
	// OperatorEnded is when an operator last removed a possible second approver, or one departed. Dual control stays in
	// force for a day after such a removal, even if no second approver is left.
	TwoPeople     bool  `cbor:"9,keyasint,omitempty"`
	OperatorEnded int64 `cbor:"10,keyasint,omitempty"`
	// LegacyUsesSince is when usage tracking for imported keys began; 0 means at cluster creation. Only the rules
	// before protocol version 9 read it.
	LegacyUsesSince int64 `cbor:"11,keyasint,omitempty"`
	// APIAuthority issues API certificates after a CA rotation. NextAuthority is the prepared CA that takes over once
	// clients trust it.
	APIAuthority  *Authority `cbor:"12,keyasint,omitempty"`
	NextAuthority *Authority `cbor:"13,keyasint,omitempty"`
	// MountedTargets names the backup targets whose directory was on a separately mounted file system during a
	// successful backup. It is recorded since protocol version 4.
	MountedTargets []string `cbor:"20,keyasint,omitempty"`
	// RestoredFrom lists the backups from which this cluster and its predecessors were rebuilt after a site loss,
	// oldest first. It is recorded since protocol version 4.
	RestoredFrom []string `cbor:"21,keyasint,omitempty"`
	// InheritedKeys means that the cluster started with another cluster's master key. It is recorded since protocol
	// version 4.
	InheritedKeys bool `cbor:"25,keyasint,omitempty"`
	// TimesForced counts how often a node has forced a new cluster after quorum loss, which forks the Raft log. It is
	// recorded since protocol version 4.
	TimesForced uint32 `cbor:"22,keyasint,omitempty"`
	// Migrated means that this cluster or a predecessor moved to an HSM that cannot wrap keys. MigratedFrom is the ID of
	// the source cluster, and is set only in the cluster that the migration created. Both are recorded since protocol
	// version 4.
	Migrated     bool   `cbor:"30,keyasint,omitempty"`
	MigratedFrom string `cbor:"31,keyasint,omitempty"`
	// BackupReview is nil until a check of the backup targets has something to record.
	BackupReview *BackupReview `cbor:"40,keyasint,omitempty" since:"6"`
	// Accepted has at most one entry for each finding code.
	Accepted []AcceptedFinding `cbor:"41,keyasint,omitempty" since:"6"`
	// Approvers is nil unless the cluster records its approvers. If set, it takes the place of TwoPeople.
	Approvers *Approvers `cbor:"42,keyasint,omitempty" since:"6"`
	// Consents has at most one entry for each request and user, oldest first. Some may have expired.
	Consents []Consent `cbor:"43,keyasint,omitempty" since:"6"`
	// FingerprintsSince is when this cluster reached protocol version 9 or was restored, from which its audit logs
	// record fingerprints and mark relaxed durability. It is 0 if they always did, and may be UnknownTime.
	FingerprintsSince int64 `cbor:"50,keyasint,omitempty" since:"9"`
}

// UnknownTime is the time of a command that carries none.
const UnknownTime = -1

// Authority is a CA: a DER certificate and a private key protected like Cluster.CAKey.
type Authority struct {
	Certificate []byte `cbor:"1,keyasint"`
	Key         []byte `cbor:"2,keyasint"`
}

// Tenant is an isolated owner of contexts, keys, applications and users.
type Tenant struct {
	ID        string `cbor:"1,keyasint"`
	Name      string `cbor:"2,keyasint"`
	Status    Status `cbor:"3,keyasint"`
	CreatedAt int64  `cbor:"4,keyasint"`
	// DeleteAt is the scheduled deletion time of the tenant and all its records, or 0. A tenant that is scheduled for
	// deletion is disabled.
	DeleteAt int64 `cbor:"5,keyasint,omitempty"`
	// Settings are controlled by the tenant's owners; nil means the defaults.
	Settings *Settings `cbor:"6,keyasint,omitempty"`
	// FirstUser preserves the ID of the tenant's first user after that user is deleted. Dual control treats the first
	// user specially; see CommonController.
	FirstUser string `cbor:"7,keyasint,omitempty"`
	// DefaultPending means that a grant for the context "default" creates that context. It is cleared permanently once
	// the tenant has a context with that name.
	DefaultPending bool `cbor:"8,keyasint,omitempty" since:"5"`

	// ConsentEnded is the latest write that withdrew the consent to a login provider. The settings do not show it to a
	// restore if the consent was given again, or if the cluster has rolled it back.
	ConsentEnded stamp.Stamp `cbor:"40,keyasint,omitzero" since:"10"`

	Stamps stamp.Set `cbor:"63,keyasint,omitzero" since:"5"`
}
