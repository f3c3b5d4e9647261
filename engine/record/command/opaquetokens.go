package command

import "cryptoserve/engine/record/entity"

// CreateOpaqueToken adds an opaque token and deletes expired ones. If the token is from a login and a quota leaves
// no room, it replaces another of the application's tokens from a login. A child token is rejected instead.
type CreateOpaqueToken struct {
	Token entity.OpaqueToken `cbor:"1,keyasint"`
}

// Author implements Authored.
func (c CreateOpaqueToken) Author() string { return c.Token.CreatedBy }

// RenewOpaqueToken extends the expiry of an opaque token. It never shortens it.
type RenewOpaqueToken struct {
	Hash      [32]byte `cbor:"1,keyasint"`
	At        int64    `cbor:"2,keyasint"`
	ExpiresAt int64    `cbor:"3,keyasint"`
}

// RevokeOpaqueToken deletes an opaque token and its descendants. An unknown token is not an error.
type RevokeOpaqueToken struct {
	Hash [32]byte `cbor:"1,keyasint"`
}

// PurgeOpaqueTokens deletes a tenant's opaque tokens that expired before the given time.
type PurgeOpaqueTokens struct {
	Tenant string `cbor:"1,keyasint"`
	Before int64  `cbor:"2,keyasint"`
}
