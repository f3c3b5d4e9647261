package command

import (
	"time"

	"cryptoserve/engine/record/entity"
)

// SetTenantStatus enables or disables a tenant. A tenant that is scheduled for deletion cannot be enabled.
type SetTenantStatus struct {
	Tenant string        `cbor:"1,keyasint"`
	Status entity.Status `cbor:"2,keyasint"`
}

// ScheduleTenantDeletion disables a tenant and schedules its deletion for the time At+Wait, in milliseconds. If tenant
// deletion requires approval, the wait starts at the final approval instead. If Cancel is set, the command cancels the
// deletion and leaves the tenant disabled.
type ScheduleTenantDeletion struct {
	Tenant string `cbor:"1,keyasint"`
	At     int64  `cbor:"2,keyasint"`
	Wait   int64  `cbor:"3,keyasint,omitempty"`
	Cancel bool   `cbor:"4,keyasint,omitempty"`
}

// Approval implements Approvable.
func (c ScheduleTenantDeletion) Approval() (entity.ApprovalAction, string) {
	if c.Cancel {
		return "", ""
	}
	return entity.ActionDeleteTenant, c.Tenant
}

// Impact implements Approvable.
func (c ScheduleTenantDeletion) Impact() Impact {
	return Impact{Operation: "tenant.delete", Target: c.Tenant}
}

// WaitingPeriod implements Delayed.
func (c ScheduleTenantDeletion) WaitingPeriod() time.Duration { return milliseconds(c.Wait) }

// StartingAt implements Delayed.
func (c ScheduleTenantDeletion) StartingAt(at int64) Command {
	c.At = at
	return c
}

// DeleteTenant deletes a tenant and all its records, including keys. It is rejected as a conflict unless the deletion
// was scheduled for a time no later than the At field.
type DeleteTenant struct {
	Tenant string `cbor:"1,keyasint"`
	At     int64  `cbor:"2,keyasint"`
}

// ChangeSettings replaces a tenant's settings. Settings.Revision must be one more than the current revision, so a
// concurrent change causes a conflict. The default settings have revision 0. The command may require approval; see
// entity.ActionChangeSettings.
type ChangeSettings struct {
	Tenant   string          `cbor:"1,keyasint"`
	Settings entity.Settings `cbor:"2,keyasint"`
}

// Approval implements Approvable.
func (c ChangeSettings) Approval() (entity.ApprovalAction, string) {
	return entity.ActionChangeSettings, c.Tenant
}

// Impact implements Approvable.
func (c ChangeSettings) Impact() Impact {
	return Impact{Operation: "settings.change", Target: c.Tenant, Settings: &c.Settings}
}
