package command

import "cryptoserve/engine/record/directory"

// SetUserRoles replaces a user's roles. It is refused as a conflict when the tenant would have no enabled owner left, as are
// SetUserStatus and DeleteUser. All three take back what the user approved in requests that still wait.
type SetUserRoles struct {
	Tenant string           `cbor:"1,keyasint"`
	User   string           `cbor:"2,keyasint"`
	Roles  []directory.Role `cbor:"3,keyasint"`
}

// SetUserStatus enables or disables a user. Disabling ends their sessions and the device sign-ins that they approved, as do
// DeleteUser, SetPassword and EndSessions.
type SetUserStatus struct {
	Tenant string           `cbor:"1,keyasint"`
	User   string           `cbor:"2,keyasint"`
	Status directory.Status `cbor:"3,keyasint"`
}

// DeleteUser deletes a user and their sessions.
type DeleteUser struct {
	Tenant string `cbor:"1,keyasint"`
	User   string `cbor:"2,keyasint"`
}

// SetPassword replaces a user's password and ends their sessions except Keep. With Anew it is the same password, hashed again from
// the stored string Anew: nothing ends, and when the stored string is another by now the command is refused as a conflict.
type SetPassword struct {
	Tenant   string   `cbor:"1,keyasint"`
	User     string   `cbor:"2,keyasint"`
	Password string   `cbor:"3,keyasint"` // a PHC string
	Keep     [32]byte `cbor:"4,keyasint"` // hash of a session; zero keeps none
	Anew     string   `cbor:"5,keyasint,omitempty"`
	// By is the user who chose it for another; empty when its owner did.
	By string `cbor:"6,keyasint,omitempty"`
}

// TouchSession writes down that a session was used. One that has ended is not an error.
type TouchSession struct {
	Hash [32]byte `cbor:"1,keyasint"`
	At   int64    `cbor:"2,keyasint"`
}

// EndSession ends one session. One that is unknown is not an error.
type EndSession struct {
	Hash [32]byte `cbor:"1,keyasint"`
}

// EndSessions ends all sessions of a user but Keep.
type EndSessions struct {
	Tenant string   `cbor:"1,keyasint"`
	User   string   `cbor:"2,keyasint"`
	Keep   [32]byte `cbor:"3,keyasint"`
}

// CreateInvitation adds an invitation and drops those of its tenant that ended before its CreatedAt. A tenant can have 1,000.
type CreateInvitation struct {
	Invitation directory.Invitation `cbor:"1,keyasint"`
}

// DropInvitation withdraws an invitation.
type DropInvitation struct {
	Tenant string `cbor:"1,keyasint"`
	ID     string `cbor:"2,keyasint"`
}

// AcceptInvitation makes a user of whoever has the code, with the roles of the invitation, and drops the invitation. At is
// when the code was shown: a code that has expired, is unknown, or was made by a user who is disabled or gone, is
// fault.Unauthenticated.
type AcceptInvitation struct {
	Hash [32]byte       `cbor:"1,keyasint"` // SHA-256 of the code
	User directory.User `cbor:"2,keyasint"`
	At   int64          `cbor:"3,keyasint"`
}

// CreateDevice begins a sign-in without a browser and drops those that ended before its CreatedAt. There can be 10,000.
type CreateDevice struct {
	Device directory.Device `cbor:"1,keyasint"`
}

// DecideDevice approves or denies a sign-in that waits under a user code.
type DecideDevice struct {
	UserCode string `cbor:"1,keyasint"`
	Tenant   string `cbor:"2,keyasint"`
	User     string `cbor:"3,keyasint"`
	Approve  bool   `cbor:"4,keyasint"`
	At       int64  `cbor:"5,keyasint"`
	Passkey  string `cbor:"6,keyasint,omitempty"` // that of the session it is decided in
	// SessionEnds is when that session expires. Since cluster protocol version 4.
	SessionEnds int64 `cbor:"7,keyasint,omitempty"`
}

// RedeemDevice turns an approved sign-in into a session of the user who approved it, once.
type RedeemDevice struct {
	Hash    [32]byte          `cbor:"1,keyasint"` // SHA-256 of the device code
	Session directory.Session `cbor:"2,keyasint"`
}
