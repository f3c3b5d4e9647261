package command

import (
	"time"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/record/stamp"
)

// CreateTransitKey creates a transit key: a context and, unless the key type is symmetric, a named key with the
// context's name.
type CreateTransitKey struct {
	Context entity.Context `cbor:"1,keyasint"`
	// Versions are the versions of the transit key, oldest first. Their numbers are consecutive and start above 1 only
	// if they are imported. The last one is active, and the others are deactivated.
	Versions []keys.Version `cbor:"2,keyasint"`
	// NamedKey is the named key, and ContextVersion the first version of the context's own key. Both are nil for a
	// symmetric type.
	NamedKey       *keys.NamedKey `cbor:"3,keyasint,omitempty"`
	ContextVersion *keys.Version  `cbor:"4,keyasint,omitempty"`
}

// AddTransitVersions appends imported versions to a transit key. Versions is as in CreateTransitKey, and
// the first version must have the key's next number. The key's minimum version is raised to Minimum if it is lower.
type AddTransitVersions struct {
	Tenant   string         `cbor:"1,keyasint"`
	Name     string         `cbor:"2,keyasint"`
	Versions []keys.Version `cbor:"3,keyasint"`
	Minimum  uint32         `cbor:"4,keyasint,omitempty"`
	// Update, if set, is applied together with the versions, which may then be empty.
	Update *TransitUpdate `cbor:"5,keyasint,omitempty" since:"7"`
}

// TransitUpdate replaces the settings that an imported transit key takes from its source.
type TransitUpdate struct {
	// Seen must be the stamp of the context's latest change.
	Seen          stamp.Stamp       `cbor:"1,keyasint,omitzero"`
	MinEncryption uint32            `cbor:"2,keyasint,omitempty"`
	Origin        *entity.KeyOrigin `cbor:"3,keyasint,omitempty"`
}

// ConfigureTransitKey changes the settings that are not nil. The KeyName field selects a named key in the context; if it
// is empty, the command applies to the context's own key. Minimum must be at least keys.LowestMinimum.
type ConfigureTransitKey struct {
	Tenant          string  `cbor:"1,keyasint"`
	Context         string  `cbor:"2,keyasint"`
	KeyName         string  `cbor:"3,keyasint,omitempty"`
	Minimum         *uint32 `cbor:"4,keyasint,omitempty"`
	RotationDays    *uint16 `cbor:"5,keyasint,omitempty"`
	DeletionAllowed *bool   `cbor:"6,keyasint,omitempty"`
	MinEncryption   *uint32 `cbor:"7,keyasint,omitempty" since:"5"`
	// RotationSeconds applies together with RotationDays.
	RotationSeconds uint32 `cbor:"8,keyasint,omitempty" since:"5"`
}

// DeleteTransitKey marks a transit key as deleted and schedules the destruction of all its versions, as
// ScheduleDestruction does for one. The key must allow deletion.
type DeleteTransitKey struct {
	Tenant string `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
	At     int64  `cbor:"3,keyasint"`
	Wait   int64  `cbor:"4,keyasint,omitempty"`
	// Below, if set, trims the key instead: it schedules only the versions with lower numbers, which the key's minimum
	// version must already block. The key need not allow deletion.
	Below uint32 `cbor:"5,keyasint,omitempty" since:"5"`
}

// Approval implements Approvable.
func (c DeleteTransitKey) Approval() (entity.ApprovalAction, string) {
	return entity.ActionDestroyKey, c.Tenant
}

// Impact implements Approvable.
func (c DeleteTransitKey) Impact() Impact {
	return Impact{Operation: "transit.delete", Target: c.Name}
}

// WaitingPeriod implements Delayed.
func (c DeleteTransitKey) WaitingPeriod() time.Duration { return milliseconds(c.Wait) }

// StartingAt implements Delayed.
func (c DeleteTransitKey) StartingAt(at int64) Command {
	c.At = at
	return c
}
