package command

import "cryptoserve/engine/record/entity"

// RevokeAccess revokes one access token. It also drops the application's revocation records for tokens that have
// expired. An application can have 1,000 such records.
type RevokeAccess struct {
	Token entity.RevokedToken `cbor:"1,keyasint"`
	At    int64               `cbor:"2,keyasint"`
	// Earliest, if not 0, is the current time in case At is from a clock that is ahead. The records of tokens that are
	// valid at that time are kept.
	Earliest int64 `cbor:"3,keyasint,omitempty" since:"7"`
}

// ContainApplication revokes an application's tokens as RevokeApplicationTokens does, and disables the application if
// Disable is set.
type ContainApplication struct {
	Tenant      string `cbor:"1,keyasint"`
	Application string `cbor:"2,keyasint"`
	NotBefore   int64  `cbor:"3,keyasint"`
	Disable     bool   `cbor:"4,keyasint,omitempty"`
	// EndOverlap revokes only the old credentials of the application's entity.Overlap, if that ends by NotBefore.
	EndOverlap bool `cbor:"5,keyasint,omitempty" since:"6"`
	// Keys is as in RevokeApplicationTokens.
	Keys bool `cbor:"6,keyasint,omitempty" since:"9"`
}

// ContainUser responds to a user's compromise or departure. It revokes all of the user's credentials (sessions,
// approved device logins, password and passkeys) and their pending invitations and approvals. The optional fields
// extend this:
//
//   - Left also disables the user.
//   - NotBefore revokes the tokens of the applications that the user created, as ContainApplication does. It also
//     revokes the tokens, client keys, workload bindings and static issuer keys that the user issued anywhere in the
//     tenant.
//   - Keys extends NotBefore to certificates and self-managed keys.
//   - Heir is the ID of the user who takes over those applications.
//   - RecoveredAt is when the access recovery that created the user was found to be unauthorized. It allows the
//     command even if the user is the tenant's last owner.
type ContainUser struct {
	Tenant    string `cbor:"1,keyasint"`
	User      string `cbor:"2,keyasint"`
	Left      bool   `cbor:"3,keyasint,omitempty"`
	NotBefore int64  `cbor:"4,keyasint,omitempty"`
	Heir      string `cbor:"5,keyasint,omitempty"`

	RecoveredAt int64 `cbor:"6,keyasint,omitempty"`
	Keys        bool  `cbor:"7,keyasint,omitempty" since:"5"`
	// Deleted means that the account no longer exists, so only what the user issued or owned is revoked.
	Deleted bool `cbor:"8,keyasint,omitempty" since:"5"`
	// OverlapSince and OverlapUntil start an entity.Overlap for each application that Heir takes over.
	OverlapSince int64 `cbor:"19,keyasint,omitempty" since:"6"`
	OverlapUntil int64 `cbor:"20,keyasint,omitempty" since:"6"`
}

// ContainNode responds to a compromised node. It removes the member as RemoveMember does, and revokes all open
// invitations and join requests. It also revokes all sessions, because their tokens may have passed through the node.
// The session identified by the Keep field is exempt.
type ContainNode struct {
	Member string   `cbor:"1,keyasint"`
	At     int64    `cbor:"2,keyasint"`
	Keep   [32]byte `cbor:"3,keyasint"` // session token hash; zero keeps none
}
