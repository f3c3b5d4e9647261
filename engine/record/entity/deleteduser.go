package entity

import "cryptoserve/engine/record/stamp"

// ByAppliance is recorded as the issuer of a credential that the appliance issued, for example during initial setup.
const ByAppliance = "appliance"

// DeletedUsersMax is the number of most recently deleted users that a tenant remembers.
const DeletedUsersMax = 1000

// DeletedUser is what an incident response needs to know about a deleted user, whose applications and issued credentials
// outlive the account. It requires cluster protocol version 5.
type DeletedUser struct {
	ID       string    `cbor:"1,keyasint"`
	Tenant   string    `cbor:"2,keyasint"`
	Name     string    `cbor:"3,keyasint"`
	Roles    []Role    `cbor:"4,keyasint"`
	Issuer   string    `cbor:"5,keyasint,omitempty"`
	Controls []Control `cbor:"6,keyasint,omitempty"`
	// Serial orders the tenant's deleted users.
	Serial uint64 `cbor:"7,keyasint"`
	// Passkeys has the IDs of the user's last passkeys, and Rekeyed identifies the last password. A restore brings back
	// no others.
	Passkeys []string    `cbor:"8,keyasint,omitempty"`
	Rekeyed  stamp.Stamp `cbor:"40,keyasint,omitzero"`
	// Contained is the latest incident response that revoked what the user issued.
	Contained stamp.Stamp `cbor:"41,keyasint,omitzero"`
}

// User returns the account as far as it is known.
func (d *DeletedUser) User() *User {
	return &User{ID: d.ID, Tenant: d.Tenant, Name: d.Name, Roles: d.Roles, Status: Disabled, Issuer: d.Issuer, Controls: d.Controls}
}

// ForgottenUser stands in for a deleted user of whom only the ID is known. That user may have been an owner.
func ForgottenUser(tenant, id string) *DeletedUser {
	return &DeletedUser{ID: id, Tenant: tenant, Name: id, Roles: []Role{Owner}}
}
