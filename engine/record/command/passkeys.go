package command

import "cryptoserve/engine/record/entity"

// AddPasskey registers a passkey and marks Session as authenticated with it. A duplicate credential, or exceeding
// entity.PasskeysMax, is a conflict. If First is set, the command is rejected when the user already has a passkey
// for the relying party.
type AddPasskey struct {
	Tenant  string         `cbor:"1,keyasint"`
	User    string         `cbor:"2,keyasint"`
	Passkey entity.Passkey `cbor:"3,keyasint"`
	Session [32]byte       `cbor:"4,keyasint"`
	First   bool           `cbor:"5,keyasint,omitempty"`
}

// UsePasskey creates a session after a passkey assertion. A reused challenge or a signature counter that did not
// increase is rejected with fault.Unauthenticated.
type UsePasskey struct {
	Tenant  string                  `cbor:"1,keyasint"`
	User    string                  `cbor:"2,keyasint"`
	Passkey string                  `cbor:"3,keyasint"`
	Answer  entity.PasskeyAssertion `cbor:"4,keyasint"`
	Counter uint32                  `cbor:"5,keyasint,omitempty"`
	Session entity.Session          `cbor:"6,keyasint"`
	// Synced records that the passkey has become backup-eligible. It requires cluster protocol version 4.
	Synced bool `cbor:"7,keyasint,omitempty"`
}

// RemovePasskey removes one or all of a user's passkeys and revokes the sessions and device logins authenticated with
// them. The Keep field is the token hash of a session that stays valid, but no longer counts as passkey-authenticated.
type RemovePasskey struct {
	Tenant  string   `cbor:"1,keyasint"`
	User    string   `cbor:"2,keyasint"`
	Passkey string   `cbor:"3,keyasint,omitempty"` // passkey ID; empty removes all of the user's passkeys
	Keep    [32]byte `cbor:"4,keyasint"`
}
