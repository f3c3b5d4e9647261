package command

import (
	"slices"

	"cryptoserve/engine/record/entity"
)

// SetClusterSettings stores the next revision of the cluster settings, and drops a pending request. It is rejected with
// fault.Conflict unless the revision follows the current one, and with fault.Forbidden if the user needs a second
// approver. Only revision 1 can be stored without a user.
type SetClusterSettings struct {
	Settings entity.ClusterSettings `cbor:"1,keyasint"`
	Logouts  []Logout               `cbor:"2,keyasint,omitempty" since:"9"`
}

// Logout selects the users of an identity provider who have one of the roles. They are treated as by EndSessions, together
// with the change of the settings that removes the provider or narrows its rules.
type Logout struct {
	Tenant string        `cbor:"1,keyasint"`
	Issuer string        `cbor:"2,keyasint"`
	Roles  []entity.Role `cbor:"3,keyasint"`
}

// Selects reports whether l applies to a user.
func (l Logout) Selects(u *entity.User) bool {
	return u.Issuer != "" && u.Issuer == l.Issuer && u.Tenant == l.Tenant && slices.ContainsFunc(l.Roles, u.Has)
}

// Equal reports whether two logouts have the same fields.
func (l Logout) Equal(other Logout) bool {
	return l.Tenant == other.Tenant && l.Issuer == other.Issuer && slices.Equal(l.Roles, other.Roles)
}

// Author implements Authored.
func (c SetClusterSettings) Author() string { return c.Settings.ChangedBy }

// RequestClusterSettings stores the next revision of the cluster settings for a second approver. It replaces a pending
// request; since protocol version 6, only one of the same user.
type RequestClusterSettings struct {
	Request entity.SettingsRequest `cbor:"1,keyasint"`
}

// Author implements Authored.
func (c RequestClusterSettings) Author() string { return c.Request.Settings.ChangedBy }

// DecideClusterSettings applies or drops the pending request. Approval is subject to the dual control of operators.
type DecideClusterSettings struct {
	ID      string `cbor:"1,keyasint"`
	Approve bool   `cbor:"2,keyasint"`
	By      string `cbor:"3,keyasint"`
	At      int64  `cbor:"4,keyasint"`
	// Logouts applies only to an approval.
	Logouts []Logout `cbor:"5,keyasint,omitempty" since:"9"`
}

// Author implements Authored.
func (c DecideClusterSettings) Author() string { return c.By }

// ResealSettings replaces the encrypted form of the cluster settings, or of the pending request, with one under another
// master key generation. The revision and any approvals stay as they are. It does nothing if that form has changed.
type ResealSettings struct {
	Was     [32]byte `cbor:"1,keyasint"` // SHA-256 of the entity.ClusterSettings.Secrets to replace
	Secrets []byte   `cbor:"2,keyasint"`
}
