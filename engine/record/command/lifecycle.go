package command

import (
	"time"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// SetVersionState changes a key version's state as keys.State.MayBecome allows. Only the ActiveKey of a context or
// named key can become active. Destruction has separate commands.
type SetVersionState struct {
	Tenant string     `cbor:"1,keyasint"`
	Key    string     `cbor:"2,keyasint"`
	State  keys.State `cbor:"3,keyasint"`
	At     int64      `cbor:"4,keyasint"`
	Reason string     `cbor:"5,keyasint,omitempty"`
	// Resume means that a certified version becomes deactivated only to end its suspension, so that it signs again.
	Resume bool `cbor:"6,keyasint,omitempty" since:"6"`
}

// ScheduleDestruction schedules a key version's destruction for the time At+Wait, in milliseconds. If the tenant
// requires approval for key destruction, the wait starts at the final approval instead. The version's state must allow
// destruction. If Cancel is set, the command cancels a scheduled destruction.
type ScheduleDestruction struct {
	Tenant string `cbor:"1,keyasint"`
	Key    string `cbor:"2,keyasint"`
	At     int64  `cbor:"3,keyasint"`
	Wait   int64  `cbor:"4,keyasint,omitempty"`
	Cancel bool   `cbor:"5,keyasint,omitempty"`
	Reason string `cbor:"6,keyasint,omitempty"`
	// Delete deletes a private key object, whose version may be active. If the key has no other such object, its
	// deactivated versions are scheduled too, because the key's creator could never free its quota otherwise.
	Delete bool `cbor:"7,keyasint,omitempty" since:"6"`
	// Force makes the destruction a keys.ForcedDestruction. If one is already scheduled, it gets its original date back, and
	// At and Wait do not apply.
	Force bool `cbor:"8,keyasint,omitempty" since:"9"`
}

// Approval implements Approvable.
func (c ScheduleDestruction) Approval() (entity.ApprovalAction, string) {
	if c.Cancel {
		return "", ""
	}
	return entity.ActionDestroyKey, c.Tenant
}

// Impact implements Approvable.
func (c ScheduleDestruction) Impact() Impact {
	return Impact{Operation: "key.destroy", Target: c.Key}
}

// WaitingPeriod implements Delayed.
func (c ScheduleDestruction) WaitingPeriod() time.Duration { return milliseconds(c.Wait) }

// StartingAt implements Delayed.
func (c ScheduleDestruction) StartingAt(at int64) Command {
	c.At = at
	return c
}

// DestroyVersion erases a version's key material, including its salt, and marks the version as destroyed. It is
// rejected as a conflict unless the destruction was scheduled for a time no later than the At field.
type DestroyVersion struct {
	Tenant string `cbor:"1,keyasint"`
	Key    string `cbor:"2,keyasint"`
	At     int64  `cbor:"3,keyasint"`
}

// SetMinimumVersion blocks the use of key versions below Minimum. The KeyName field selects a named key; if it is empty,
// the command applies to the context's own key. Minimum cannot exceed the newest version number.
type SetMinimumVersion struct {
	Tenant  string `cbor:"1,keyasint"`
	Context string `cbor:"2,keyasint"`
	KeyName string `cbor:"3,keyasint,omitempty"`
	Minimum uint32 `cbor:"4,keyasint"`
}

// MergeUsage adds a node's usage counts to the key versions. Deleted versions are skipped.
type MergeUsage struct {
	Usage []keys.Usage `cbor:"1,keyasint"`
}

// SetKeyRotation sets the age at which a named key is rotated automatically.
type SetKeyRotation struct {
	Tenant string `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
	Days   uint16 `cbor:"3,keyasint"`
}

// CancelLegacyDestruction cancels the destruction that DestroyLegacy scheduled.
type CancelLegacyDestruction struct {
	Tenant string `cbor:"1,keyasint"`
	Master uint32 `cbor:"2,keyasint"`
}

// ShredLegacy carries out the destruction that DestroyLegacy scheduled for an imported master key and its key versions.
// It is rejected if At is before the scheduled time.
type ShredLegacy struct {
	Tenant string `cbor:"1,keyasint"`
	Master uint32 `cbor:"2,keyasint"`
	At     int64  `cbor:"3,keyasint"`
}

// PostponeDeletions delays scheduled key destructions and tenant deletions. The By field is the delay in milliseconds,
// and the Until field is the latest due time that is affected. The command is used when an operator accepts a forward
// jump of the clock, so that the jump does not shorten the waiting periods.
type PostponeDeletions struct {
	Until int64 `cbor:"1,keyasint"`
	By    int64 `cbor:"2,keyasint"`
}
