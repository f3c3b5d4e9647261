package command

import "cryptoserve/engine/record/directory"

// ChangeApplication replaces an application's grants, team and description. It is rejected as a conflict unless the
// current grants equal Before.
type ChangeApplication struct {
	Tenant      string            `cbor:"1,keyasint"`
	Application string            `cbor:"2,keyasint"`
	Team        string            `cbor:"3,keyasint,omitempty"`
	Description string            `cbor:"4,keyasint,omitempty"`
	Grants      []directory.Grant `cbor:"5,keyasint,omitempty"`
	Before      []directory.Grant `cbor:"6,keyasint,omitempty"`
}

// SetApplicationStatus enables or disables an application.
type SetApplicationStatus struct {
	Tenant      string           `cbor:"1,keyasint"`
	Application string           `cbor:"2,keyasint"`
	Status      directory.Status `cbor:"3,keyasint"`
}

// SetApplicationKey replaces an application's key and certificate, which invalidates all its access tokens, and revokes
// its refresh token families. KeyID must be new.
type SetApplicationKey struct {
	Tenant      string `cbor:"1,keyasint"`
	Application string `cbor:"2,keyasint"`
	KeyID       string `cbor:"3,keyasint"`
	PublicKey   []byte `cbor:"4,keyasint"`
	SealedKey   []byte `cbor:"5,keyasint,omitempty"`
	Certificate []byte `cbor:"6,keyasint,omitempty"`
	// NotBefore, if not 0, replaces Application.NotBefore, the time up to which access tokens are revoked. It is used
	// to repair a value that is in the future because of a wrong clock. Lowering the value does not make revoked tokens
	// valid again, because this command also replaces the key that signed them. The field requires cluster protocol
	// version 4.
	NotBefore int64 `cbor:"7,keyasint,omitempty"`
}

// RevokeApplicationTokens revokes an application's refresh token families and the access tokens issued at or before
// NotBefore, compared in whole seconds. The application's signing key is unchanged.
type RevokeApplicationTokens struct {
	Tenant      string `cbor:"1,keyasint"`
	Application string `cbor:"2,keyasint"`
	NotBefore   int64  `cbor:"3,keyasint"`
}

// DeleteApplication deletes an application and its refresh token families.
type DeleteApplication struct {
	Tenant      string `cbor:"1,keyasint"`
	Application string `cbor:"2,keyasint"`
}

// RevokeRefresh revokes a refresh token family. An unknown family is not an error.
type RevokeRefresh struct {
	Tenant string `cbor:"1,keyasint"`
	Family string `cbor:"2,keyasint"`
}
