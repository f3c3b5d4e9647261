package command

import (
	"fmt"
	"strings"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// CauseQuota is the Outcome.Cause of a write that a quota for secrets rejects.
const CauseQuota fault.Cause = "quota"

// CreateSecretStore adds an empty secret store.
type CreateSecretStore struct {
	Store entity.SecretStore `cbor:"1,keyasint"`
}

// Author implements Authored.
func (c CreateSecretStore) Author() string { return c.Store.CreatedBy }

// DeleteSecretStore deletes a store, the metadata of its secrets and the grants for it. It is rejected while the store
// holds a secret version, even one that is scheduled for destruction.
type DeleteSecretStore struct {
	Tenant string `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
	At     int64  `cbor:"3,keyasint"`
}

// ConfigureSecretStore changes the settings that apply to all secrets in a store. It affects only later writes.
type ConfigureSecretStore struct {
	Tenant     string                 `cbor:"1,keyasint"`
	Name       string                 `cbor:"2,keyasint"`
	RequireCAS *bool                  `cbor:"3,keyasint,omitempty"` // nil keeps the setting
	Retention  entity.RetentionChange `cbor:"4,keyasint,omitzero"`
}

// PutSecret adds a version, and creates its secret if necessary. It is a conflict unless the version has the next
// number and Replaces is the secret's current version.
type PutSecret struct {
	Version  entity.SecretVersion `cbor:"1,keyasint"`
	Replaces uint32               `cbor:"2,keyasint,omitempty"`
	// Checked means that the writer asked for check-and-set, which Secret.RequireCAS demands.
	Checked bool `cbor:"3,keyasint,omitempty"`
	// ErasePrunedAt is the end of the waiting period for the versions that the write prunes. None is pruned if it is 0,
	// or if the tenant's destructions need approval.
	ErasePrunedAt int64 `cbor:"4,keyasint,omitempty" since:"5"`
	// SecretCreatedAt, unless it is 0, makes the command a conflict if another secret has taken the path.
	SecretCreatedAt int64 `cbor:"5,keyasint,omitempty" since:"5"`
}

// SetSecretMetadata updates a secret's metadata, and creates the secret without versions if necessary. It first removes
// the labels in Remove, or all labels if Clear is set, and then adds Labels.
type SetSecretMetadata struct {
	Secret     entity.SecretRef  `cbor:"1,keyasint"`
	Labels     map[string]string `cbor:"2,keyasint,omitempty"`
	Remove     []string          `cbor:"3,keyasint,omitempty"`
	Clear      bool              `cbor:"4,keyasint,omitempty"`
	RequireCAS *bool             `cbor:"5,keyasint,omitempty"` // nil keeps the setting
	By         string            `cbor:"6,keyasint"`
	At         int64             `cbor:"7,keyasint"`

	Retention entity.RetentionChange `cbor:"8,keyasint,omitzero" since:"5"`
}

// SetSecretDeleted soft-deletes or undeletes versions. An empty list means the current version. Versions that do not
// exist or are scheduled for destruction are skipped.
type SetSecretDeleted struct {
	Secret   entity.SecretRef `cbor:"1,keyasint"`
	Versions []uint32         `cbor:"2,keyasint,omitempty"`
	Deleted  bool             `cbor:"3,keyasint,omitempty"`
	At       int64            `cbor:"4,keyasint"`
}

// ScheduleSecretDestruction makes versions unreadable and schedules their destruction for At+Wait, as
// ScheduleDestruction does for a key version. If Cancel is set, it cancels the destruction instead. Versions that do
// not exist or are already in the requested state are skipped.
//
// An empty list means all versions. Their destruction also removes the secret, and is a conflict unless Newest is the
// highest version number, so that an approval never covers a version that was written after the request.
type ScheduleSecretDestruction struct {
	Secret   entity.SecretRef `cbor:"1,keyasint"`
	Versions []uint32         `cbor:"2,keyasint,omitempty"`
	Newest   uint32           `cbor:"3,keyasint,omitempty"`
	At       int64            `cbor:"4,keyasint"`
	Wait     int64            `cbor:"5,keyasint,omitempty"`
	Cancel   bool             `cbor:"6,keyasint,omitempty"`
	Reason   string           `cbor:"7,keyasint,omitempty"`
	// SecretCreatedAt is as in PutSecret.
	SecretCreatedAt int64 `cbor:"8,keyasint,omitempty" since:"5"`
	// Force is as in ScheduleDestruction.
	Force bool `cbor:"9,keyasint,omitempty" since:"9"`
}

// Approval implements Approvable.
func (c ScheduleSecretDestruction) Approval() (entity.ApprovalAction, string) {
	if c.Cancel {
		return "", ""
	}
	return entity.ActionDestroyKey, c.Secret.Tenant
}

// Impact implements Approvable.
func (c ScheduleSecretDestruction) Impact() Impact {
	versions := "all"
	if len(c.Versions) > 0 {
		versions = strings.ReplaceAll(strings.Trim(fmt.Sprint(c.Versions), "[]"), " ", ",")
	}
	return Impact{Operation: "secret.destroy", Target: c.Secret.Store + "/" + c.Secret.Path + "@" + versions}
}

// WaitingPeriod implements Delayed.
func (c ScheduleSecretDestruction) WaitingPeriod() time.Duration { return milliseconds(c.Wait) }

// StartingAt implements Delayed.
func (c ScheduleSecretDestruction) StartingAt(at int64) Command {
	c.At = at
	return c
}

// MaxShreddedSecrets is the number of versions that one ShredSecrets command erases.
const MaxShreddedSecrets = 1000

// ShredSecrets erases a tenant's secret versions whose destruction is due at the given time, earliest first.
type ShredSecrets struct {
	Tenant string `cbor:"1,keyasint"`
	At     int64  `cbor:"2,keyasint"`
	// Versions, if not empty, limits the command to these versions.
	Versions []ShreddedSecret `cbor:"3,keyasint,omitempty" since:"9"`
}

// ShreddedSecret names a secret version in ShredSecrets.
type ShreddedSecret struct {
	Store  string `cbor:"1,keyasint"`
	Path   string `cbor:"2,keyasint"`
	Number uint32 `cbor:"3,keyasint"`
}
