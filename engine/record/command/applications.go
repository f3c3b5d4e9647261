package command

import "cryptoserve/engine/record/entity"

// ChangeApplication replaces an application's grants, team and description. It is rejected as a conflict unless the
// current grants equal Before.
type ChangeApplication struct {
	Tenant      string         `cbor:"1,keyasint"`
	Application string         `cbor:"2,keyasint"`
	Team        string         `cbor:"3,keyasint,omitempty"`
	Description string         `cbor:"4,keyasint,omitempty"`
	Grants      []entity.Grant `cbor:"5,keyasint,omitempty"`
	Before      []entity.Grant `cbor:"6,keyasint,omitempty"`
	// Patterns, if not nil, replaces the prefix, secret and signing grants, which must equal PatternsBefore. Both fields
	// require cluster protocol version 4.
	Patterns       *entity.PatternGrants `cbor:"7,keyasint,omitempty"`
	PatternsBefore *entity.PatternGrants `cbor:"8,keyasint,omitempty"`
	// TeamBefore, if not nil, must equal the current team.
	TeamBefore *string `cbor:"9,keyasint,omitempty" since:"5"`
	// DescriptionBefore, if not nil, must equal the current description.
	DescriptionBefore *string `cbor:"20,keyasint,omitempty" since:"9"`
	// Editor, if not empty, becomes the application's Editor.
	Editor string `cbor:"21,keyasint,omitempty" since:"9"`
}

// GuardedApplication wraps a command that an application issued, as Guarded does for a user. The inner command is
// applied only if the credential is still valid and the application may still write to the target: it needs the manage
// permission for a context, or the write permission for a secret. If the inner command creates the target context, the
// key quota applies, and the application becomes the context's creator. A write to a signing object needs a signing
// grant instead.
type GuardedApplication struct {
	Tenant      string        `cbor:"1,keyasint"`
	Application string        `cbor:"2,keyasint"`
	Credential  Credential    `cbor:"3,keyasint"`
	Target      entity.Target `cbor:"4,keyasint"`
	Command     []byte        `cbor:"5,keyasint"` // output of Encode; never another guarded command
}

// Credential identifies the credential with which an application authenticated. It contains no secret.
type Credential struct {
	// KeyID is the ID of the application's key. Certificate is set if the application presented its client certificate
	// instead of an access token.
	KeyID       string `cbor:"1,keyasint,omitempty"`
	Certificate bool   `cbor:"2,keyasint,omitempty"`
	// ClientKey is the ID of the client key that signed the access token.
	ClientKey string `cbor:"3,keyasint,omitempty"`
	// IssuedAt (in Unix seconds), Token (a SHA-256) and Family describe the access token.
	IssuedAt int64    `cbor:"4,keyasint,omitempty"`
	Token    [32]byte `cbor:"5,keyasint"`
	Family   string   `cbor:"6,keyasint,omitempty"`
	// Binding is the ID of a workload's binding. IssuerKey verified its token, and is nil if it came from discovery.
	Binding   string            `cbor:"7,keyasint,omitempty"`
	IssuerKey *entity.IssuerKey `cbor:"8,keyasint,omitempty"`
	// OpaqueToken is the ID of an opaque token.
	OpaqueToken string `cbor:"9,keyasint,omitempty"`
}

// SetApplicationStatus enables or disables an application.
type SetApplicationStatus struct {
	Tenant      string        `cbor:"1,keyasint"`
	Application string        `cbor:"2,keyasint"`
	Status      entity.Status `cbor:"3,keyasint"`
}

// SetApplicationKey replaces an application's key and certificate, which invalidates all its access tokens, and revokes
// its refresh token families. It also removes the client keys, unless KeepClientKeys is set. KeyID must be new.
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
	// ClientKey, if not nil, is added. This field and KeepClientKeys require cluster protocol version 4.
	ClientKey      *entity.ClientKey `cbor:"8,keyasint,omitempty"`
	KeepClientKeys bool              `cbor:"9,keyasint,omitempty"`
	// KMIPCertificate replaces the stored certificate, which nil removes. Unproved is as in EnrollKMIPClient. Both
	// fields require cluster protocol version 4.
	KMIPCertificate *entity.KMIPCertificate `cbor:"10,keyasint,omitempty"`
	Unproved        bool                    `cbor:"11,keyasint,omitempty"`
	// By is the issuer of a new key or certificate; see Application.KeyIssuedBy.
	By string `cbor:"12,keyasint,omitempty" since:"5"`
}

// Author implements Authored.
func (c SetApplicationKey) Author() string { return c.By }

// EnrollKMIPClient adds an application with a stored certificate and one secret grant, which must be for a KMIP store.
// If Store is not nil, it also adds that store; either both are added or neither.
type EnrollKMIPClient struct {
	Application entity.Application  `cbor:"1,keyasint"`
	Store       *entity.SecretStore `cbor:"2,keyasint,omitempty"`
	// Unproved means that there was no proof of possession for this tenant and application. The key is then rejected
	// if any other application has it, and Application.Proved stays false.
	Unproved bool `cbor:"3,keyasint,omitempty"`
}

// Author implements Authored.
func (c EnrollKMIPClient) Author() string { return c.Application.CreatedBy }

// Approval implements Approvable. A new store has no objects to protect.
func (c EnrollKMIPClient) Approval() (entity.ApprovalAction, string) {
	if c.Store != nil {
		return "", ""
	}
	return entity.ActionEnrollKMIPClient, c.Application.Tenant
}

// Impact implements Approvable.
func (c EnrollKMIPClient) Impact() Impact {
	return Impact{Operation: "kmip-client.enroll", Target: c.Application.Name}
}

// RenewKMIPCertificate replaces an application's stored certificate. It is a conflict unless Key, the SHA-256 of the
// certificate's SubjectPublicKeyInfo, is still the application's.
type RenewKMIPCertificate struct {
	Tenant      string                 `cbor:"1,keyasint"`
	Application string                 `cbor:"2,keyasint"`
	Key         []byte                 `cbor:"3,keyasint"`
	Certificate entity.KMIPCertificate `cbor:"4,keyasint"`
}

// AddClientKey adds a client key to an application. A key that the application already has is not an error.
type AddClientKey struct {
	Tenant      string           `cbor:"1,keyasint"`
	Application string           `cbor:"2,keyasint"`
	Key         entity.ClientKey `cbor:"3,keyasint"`
}

// RemoveClientKey removes a client key from an application and revokes the refresh token families issued with it.
type RemoveClientKey struct {
	Tenant      string `cbor:"1,keyasint"`
	Application string `cbor:"2,keyasint"`
	Key         string `cbor:"3,keyasint"`
}

// RevokeApplicationTokens revokes an application's refresh token families and the access tokens issued at or before
// NotBefore, compared in whole seconds. It also revokes the client keys, opaque tokens and workload bindings. A signing
// key that the appliance stores is unchanged.
type RevokeApplicationTokens struct {
	Tenant      string `cbor:"1,keyasint"`
	Application string `cbor:"2,keyasint"`
	NotBefore   int64  `cbor:"3,keyasint"`
	// Keys also revokes the certificate and a self-managed key.
	Keys bool `cbor:"4,keyasint,omitempty" since:"9"`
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
