// Package command holds what the cluster agrees on: each change of replicated state is one command, in a versioned
// envelope of deterministic CBOR (RFC 8949 section 4.2) whose bytes are kept as golden files for good.
//
// Whoever proposes a command puts every time, id and random value into it: applying one is a pure function of state and
// command.
package command

import (
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// Command is one change of replicated state: a value of one of the types in kinds. Encode refuses any other.
type Command any

// CreateCluster records the cluster; it is the first command of a new log and refused afterwards.
type CreateCluster struct {
	Cluster directory.Cluster `cbor:"1,keyasint"`
}

// CreateTenant adds a tenant. A used id or name is a conflict.
type CreateTenant struct {
	Tenant directory.Tenant `cbor:"1,keyasint"`
}

// CreateContext adds a context with its first key version, which must be active, number 1 and the context's ActiveKey.
type CreateContext struct {
	Context directory.Context `cbor:"1,keyasint"`
	Version keys.Version      `cbor:"2,keyasint"`
}

// RotateContext makes Version the active version of its context and deactivates the one before. Version.Number must be
// exactly one more than the context's newest, else somebody rotated in between and the command is refused as a conflict.
// The version before is deactivated at Version.CreatedAt.
type RotateContext struct {
	Version keys.Version `cbor:"1,keyasint"`
}

// CreateApplication adds an application. Its id must be unused and each granted context must exist in its tenant.
type CreateApplication struct {
	Application directory.Application `cbor:"1,keyasint"`
}

// CreateUser adds a user. A used id, or a used name in the tenant, is a conflict.
type CreateUser struct {
	User directory.User `cbor:"1,keyasint"`
}

// CreateSession adds a user's session and drops that user's sessions that ended before its CreatedAt. A user or tenant that is
// disabled is refused as fault.Unauthenticated.
type CreateSession struct {
	Session directory.Session `cbor:"1,keyasint"`
}

// CreateRefresh starts a family of refresh tokens and drops that application's families that ended before its CreatedAt.
type CreateRefresh struct {
	Family directory.RefreshFamily `cbor:"1,keyasint"`
}

// RotateRefresh replaces the newest token of a family. Presented is the newest, or from version 3 on the one that the newest was
// given for. With any other the family is revoked and the outcome is refused as unauthenticated: a token that came from it was
// used before, so two parties have it. At is when the token was presented; a family that expired before it is refused.
type RotateRefresh struct {
	Family    string   `cbor:"1,keyasint"`
	Presented [32]byte `cbor:"2,keyasint"` // SHA-256 of the token that was shown
	Next      [32]byte `cbor:"3,keyasint"` // SHA-256 of the token that replaces it
	At        int64    `cbor:"4,keyasint"`
	ExpiresAt int64    `cbor:"5,keyasint"` // of the next token
}

// LeaseUsage draws messages from a key version's budget. The outcome has how many were granted, at most what is left of
// keys.GCMRandomNonceLimit, and the total drawn so far. A version that may not protect grants none.
type LeaseUsage struct {
	Key   string `cbor:"1,keyasint"`
	Count uint64 `cbor:"2,keyasint"`
}

// CreateKey adds a key object with its first version, which must be active, number 1 and the object's ActiveKey. Import,
// if not empty, is the id of the pair that the key was imported with, which ends: a used or unknown one is refused.
type CreateKey struct {
	Object  keys.Object  `cbor:"1,keyasint"`
	Version keys.Version `cbor:"2,keyasint"`
	Import  string       `cbor:"3,keyasint,omitempty"`
}

// RotateKey makes Version the active version of its key object, as RotateContext does for a context.
type RotateKey struct {
	Version keys.Version `cbor:"1,keyasint"`
	Import  string       `cbor:"2,keyasint,omitempty"`
}

// SetKeyDisabled disables a key object, or enables it again. All its versions stay as they are.
type SetKeyDisabled struct {
	Tenant   string `cbor:"1,keyasint"`
	Name     string `cbor:"2,keyasint"`
	Disabled bool   `cbor:"3,keyasint"`
}

// CreateImport adds a pair that a key can be imported with and drops its tenant's pairs that ended before its CreatedAt.
type CreateImport struct {
	Import keys.Import `cbor:"1,keyasint"`
}

// ImportLegacy adds key versions of an imported deployment. Masters has its master key, with a number that is not used yet,
// or nothing when it is known already. Import, if not empty, ends as in CreateKey. One key version that exists already as
// another refuses the whole command; one that exists as it is stays.
type ImportLegacy struct {
	Tenant  string              `cbor:"1,keyasint"`
	Import  string              `cbor:"2,keyasint,omitempty"`
	Masters []keys.LegacyMaster `cbor:"3,keyasint,omitempty"`
	Keys    []keys.LegacyKey    `cbor:"4,keyasint"`
}

// DropImport drops a pair that waits for a wrapped key.
type DropImport struct {
	Tenant string `cbor:"1,keyasint"`
	ID     string `cbor:"2,keyasint"`
}

// DestroyLegacy destroys an imported master key with its key versions, unless one of them opened something within Wait before At.
// Since cluster protocol version 4, a Wait other than 0 only schedules the destruction for At+Wait.
type DestroyLegacy struct {
	Tenant string `cbor:"1,keyasint"`
	Master uint32 `cbor:"2,keyasint"`
	At     int64  `cbor:"3,keyasint"`
	Wait   int64  `cbor:"4,keyasint"` // milliseconds
	Reason string `cbor:"5,keyasint"`
}

// Guarded is a command of a user. It is applied only when the user's record and session are what they were when the act was
// authorized: a right that was lost meanwhile refuses it as fault.Unauthenticated. Requests for approval and decisions must
// name this user.
type Guarded struct {
	Tenant   string   `cbor:"1,keyasint"`
	User     string   `cbor:"2,keyasint"`
	Revision uint32   `cbor:"3,keyasint,omitempty"` // of the user's record
	Session  [32]byte `cbor:"4,keyasint"`           // hash of the session
	At       int64    `cbor:"5,keyasint"`           // when the act was authorized
	Command  []byte   `cbor:"6,keyasint"`           // as Encode gives it; never another Guarded
	// NoPasskey says that the act was authorized although the session was made without a passkey: it is refused where the tenant requires
	// one by now.
	NoPasskey bool `cbor:"7,keyasint,omitempty"`
}

// Outcome is what applying a command gave: the same on every node. When Refused is not zero the state did not change,
// except where the command says so.
type Outcome struct {
	// 1 and 2 are those of state.StoredOutcome, which keeps an outcome.
	Refused fault.Kind  `cbor:"3,keyasint,omitempty"`
	Detail  string      `cbor:"4,keyasint,omitempty"`
	Cause   fault.Cause `cbor:"5,keyasint,omitempty"` // for the audit log; may be empty
	// Granted and Total answer LeaseUsage.
	Granted uint64 `cbor:"6,keyasint,omitempty"`
	Total   uint64 `cbor:"7,keyasint,omitempty"`
	// Approval tells, for DecideApproval, how far the request has come.
	Approval directory.ApprovalState `cbor:"8,keyasint,omitempty"`
	// Fenced is how long it took until no node honoured the right any more that the command took away; 0 when it took none. It
	// belongs to the call that proposed the command and is never stored.
	Fenced time.Duration `cbor:"-"`
}
