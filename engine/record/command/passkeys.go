package command

import "cryptoserve/engine/record/directory"

// AddPasskey gives a user a passkey, which then counts as shown in Session. One whose credential the user has already, and one more than
// directory.PasskeysMax, are refused as conflicts. With First it is refused unless the user has none that works at its relying party.
type AddPasskey struct {
	Tenant  string            `cbor:"1,keyasint"`
	User    string            `cbor:"2,keyasint"`
	Passkey directory.Passkey `cbor:"3,keyasint"`
	Session [32]byte          `cbor:"4,keyasint"`
	First   bool              `cbor:"5,keyasint,omitempty"`
}

// UsePasskey creates the session of a user who has shown a passkey. A challenge that was answered before and a counter that did not rise
// are refused as fault.Unauthenticated.
type UsePasskey struct {
	Tenant  string                     `cbor:"1,keyasint"`
	User    string                     `cbor:"2,keyasint"`
	Passkey string                     `cbor:"3,keyasint"`
	Answer  directory.PasskeyAssertion `cbor:"4,keyasint"`
	Counter uint32                     `cbor:"5,keyasint,omitempty"`
	Session directory.Session          `cbor:"6,keyasint"`
}

// RemovePasskey removes a passkey of a user, or all of them, and ends the sessions and device sign-ins that came of it. The session Keep
// stays, as one without a passkey.
type RemovePasskey struct {
	Tenant  string   `cbor:"1,keyasint"`
	User    string   `cbor:"2,keyasint"`
	Passkey string   `cbor:"3,keyasint,omitempty"` // empty is all
	Keep    [32]byte `cbor:"4,keyasint"`
}
