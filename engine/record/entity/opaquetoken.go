package entity

import "cryptoserve/engine/record/stamp"

// Limits on opaque tokens.
const (
	IssuedTokensMax = 100  // tokens and secret IDs that users have issued, per application
	LoginTokensMax  = 1000 // tokens from logins, per application, before protocol version 5; see QuotaLoginTokens
	TokenNameMax    = 128  // characters
)

// TokenKind identifies how an opaque token was obtained.
type TokenKind string

// Kinds of opaque token. Users issue the first two; logins create the next three.
const (
	TokenIssued TokenKind = "token"
	// TokenSecretID is the secret ID of an AppRole login. It is accepted only at login.
	TokenSecretID    TokenKind = "secret-id"
	TokenAppRole     TokenKind = "approle-login" // #nosec G101 -- a kind of token
	TokenCertificate TokenKind = "certificate-login"
	TokenWorkload    TokenKind = "workload-login"
	// TokenChild is created by another token. It requires cluster protocol version 5.
	TokenChild TokenKind = "child"
)

// FromLogin reports whether a login created the token.
func (k TokenKind) FromLogin() bool {
	return k == TokenAppRole || k == TokenCertificate || k == TokenWorkload
}

// Derived reports whether a client obtained the token with another credential, rather than from a user.
func (k TokenKind) Derived() bool { return k.FromLogin() || k == TokenChild }

// OpaqueToken is a random bearer credential of one application. It carries no permissions of its own: the application's
// current grants apply. It requires cluster protocol version 4.
type OpaqueToken struct {
	Hash        [32]byte  `cbor:"1,keyasint"` // SHA-256 of the token's 32 bytes
	ID          string    `cbor:"2,keyasint"` // token_<16 hex>; not secret
	Tenant      string    `cbor:"3,keyasint"`
	Application string    `cbor:"4,keyasint"`
	Kind        TokenKind `cbor:"5,keyasint"`
	// Name is the label that the token's creator chose, or the client's network for a token from a login.
	Name      string `cbor:"6,keyasint,omitempty"`
	CreatedBy string `cbor:"7,keyasint,omitempty"` // ID of the issuing user
	CreatedAt int64  `cbor:"8,keyasint"`
	// ExpiresAt is NoExpiry if the token does not expire. A renewal moves it to at most TTL milliseconds ahead, and
	// never beyond NotAfter. TTL is 0 if the token cannot be renewed.
	ExpiresAt int64 `cbor:"9,keyasint"`
	TTL       int64 `cbor:"10,keyasint,omitempty"`
	NotAfter  int64 `cbor:"11,keyasint"`
	RenewedAt int64 `cbor:"12,keyasint,omitempty"`
	// Parent is the ID of the credential that was presented at login: a secret ID, a workload binding, or the
	// application's KeyID for its certificate. For a child, it is the ID of the token that created it.
	// IssuerKey is the static key that verified a workload's JWT.
	Parent    string     `cbor:"13,keyasint,omitempty"`
	IssuerKey *IssuerKey `cbor:"14,keyasint,omitempty"`
	// Serial is the value of Application.TokensIssued after a user issued this token, or 0 if it has a stamp.
	Serial uint64      `cbor:"15,keyasint,omitempty"`
	Child  *ChildToken `cbor:"16,keyasint,omitempty" since:"5"`

	Stamps stamp.Set `cbor:"63,keyasint,omitzero" since:"5"`
}

// Expires reports whether the token has an expiry.
func (t *OpaqueToken) Expires() bool { return t.ExpiresAt != NoExpiry }

// ValidAt reports whether the token is unexpired at the given time.
func (t *OpaqueToken) ValidAt(now int64) bool {
	return !t.Expires() || ValidAt(max(t.CreatedAt, t.RenewedAt), t.ExpiresAt, now)
}

// TokenParents looks up the credentials of one tenant that tokens derive from.
type TokenParents interface {
	Application(id string) *Application
	OpaqueToken(application, id string) *OpaqueToken
	Binding(id string) *WorkloadBinding
	Issuer(id string) *WorkloadIssuer
}

// Orphaned reports whether the token's application, or the credential that was presented to obtain the token, is gone.
// This is evaluated on use, so the commands that remove such a credential need not know about its tokens.
func (t *OpaqueToken) Orphaned(tenant TokenParents) bool {
	app := tenant.Application(t.Application)
	if app == nil {
		return true
	}
	switch t.Kind {
	case TokenIssued, TokenSecretID:
		return app.RequiresOwnKey()
	case TokenAppRole:
		parent := tenant.OpaqueToken(app.ID, t.Parent)
		return parent == nil || parent.Kind != TokenSecretID || parent.Orphaned(tenant)
	case TokenChild:
		parent := tenant.OpaqueToken(app.ID, t.Parent)
		return !t.isChildOf(parent) || parent.Orphaned(tenant)
	case TokenCertificate:
		return len(app.Certificate) == 0 || app.KeyID != t.Parent
	case TokenWorkload:
		binding := tenant.Binding(t.Parent)
		if binding == nil || binding.Application != app.ID {
			return true
		}
		issuer := tenant.Issuer(binding.Issuer)
		return issuer == nil || !issuer.Trusts(t.IssuerKey)
	default:
		return true
	}
}

// RequiresOwnKey reports whether the application authenticates with a private key that only it holds. Users cannot
// issue bearer credentials for such an application.
func (a *Application) RequiresOwnKey() bool {
	return len(a.SealedKey) == 0 && len(a.PublicKey)+len(a.Certificate) > 0
}

// OnlyOwnSigningKey reports whether the application has a self-managed signing key and no certificate. It may have had
// a certificate under the same key ID, until an overlap ended.
func (a *Application) OnlyOwnSigningKey() bool {
	return a.RequiresOwnKey() && len(a.Certificate) == 0
}
