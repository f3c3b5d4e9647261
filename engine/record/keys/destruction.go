package keys

import (
	"cmp"
	"strings"
)

// DestructionKind decides what may delay the erasure of a record. Its numbers are stored and must not change.
type DestructionKind uint8

const (
	// NoDestruction is the kind of a record that is not scheduled for destruction.
	NoDestruction DestructionKind = iota
	// UserDestruction was requested by a user. Its erasure waits while the record may still be needed.
	UserDestruction
	// ForcedDestruction was forced by a user. Nothing that a caller does delays its erasure.
	ForcedDestruction
	// ClientDestruction was requested by an application, such as a Vault, KMIP or PKCS#11 client, or by a secret's
	// retention. Its erasure follows the waiting period.
	ClientDestruction
)

// Destruction describes the request that set a record's DestroyAt. It is empty if none is scheduled, or if it was
// scheduled before cluster protocol version 9, so read the kind through the record's DestructionKind method.
type Destruction struct {
	Kind DestructionKind `cbor:"1,keyasint,omitempty"`
	// Due is the end of the original waiting period. A recovery or a clock jump postpones only DestroyAt.
	Due int64 `cbor:"2,keyasint,omitempty"`
}

// KindOf returns the kind of a record's destruction. The guess applies if the record does not store the kind.
func (d Destruction) KindOf(destroyAt int64, guess DestructionKind) DestructionKind {
	if destroyAt == 0 {
		return NoDestruction
	}
	return cmp.Or(d.Kind, guess)
}

// Forced returns the description of a scheduled destruction after a user has forced it. The caller sets the record's
// DestroyAt to the result's Due.
func (d Destruction) Forced(destroyAt int64) Destruction {
	return Destruction{Kind: ForcedDestruction, Due: min(cmp.Or(d.Due, destroyAt), destroyAt)}
}

// The reasons that a client's deletion gives to a version that has none. They are stored, so they must not change.
const (
	ReasonTransitDeleted = "the transit key was deleted"
	ReasonTransitTrimmed = "the transit key was trimmed"
	// ReasonDeletedBy precedes the application's ID.
	ReasonDeletedBy = "deleted by application "
)

// DestructionKind returns the kind of the version's scheduled destruction. Before cluster protocol version 9, a client's
// deletion left no trace in a version that had a reason already. Such a version counts as a user's here, and
// package erasure consults its context.
func (v *Version) DestructionKind() DestructionKind {
	byVaultClient := v.Reason == ReasonTransitDeleted || v.Reason == ReasonTransitTrimmed
	byApplication := v.KeyName != "" && strings.HasPrefix(v.Reason, ReasonDeletedBy)
	if byVaultClient || byApplication || v.Deleted {
		return v.Destruction.KindOf(v.DestroyAt, ClientDestruction)
	}
	return v.Destruction.KindOf(v.DestroyAt, UserDestruction)
}

// DestructionKind returns the kind of the master key's scheduled destruction, which only a user can request.
func (m *LegacyMaster) DestructionKind() DestructionKind {
	return m.Destruction.KindOf(m.DestroyAt, UserDestruction)
}
