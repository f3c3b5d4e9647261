package entity

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"cryptoserve/engine/record/stamp"
)

// Limits of workload identity records. Lengths are in characters.
const (
	IssuerKeysMax   = 32  // keys per issuer
	BindingsMax     = 100 // bindings per application
	ClaimsMax       = 16  // claim conditions per binding
	WorkloadTextMax = 512 // an issuer identifier, audience, subject, claim name or claim value
)

// TokenIssuer is the iss claim of the appliance's own tokens. A tenant cannot use it for a trusted issuer.
const TokenIssuer = "cryptoserve"

// WorkloadIssuer is a tenant's trust in the JWTs that one issuer signs for one audience. The pair of Issuer and Audience
// belongs to one tenant. Among the records that share it, the key that verifies a token selects one.
type WorkloadIssuer struct {
	ID     string `cbor:"1,keyasint"` // issuer_<16 hex>
	Tenant string `cbor:"2,keyasint"`
	Name   string `cbor:"3,keyasint"` // unique within the tenant
	// Issuer is the value of the iss claim. For SPIFFE JWT-SVIDs without that claim, it is spiffe://TRUST-DOMAIN.
	Issuer   string `cbor:"4,keyasint"`
	Audience string `cbor:"5,keyasint"`
	// Keys is the static key set. If it is empty and KeysRevoked is not set, each node fetches the keys through OpenID
	// Connect discovery.
	Keys      []IssuerKey `cbor:"6,keyasint,omitempty"`
	CreatedAt int64       `cbor:"7,keyasint"`
	// UpdatedBy and UpdatedAt record which user last set the keys, and when.
	UpdatedBy string `cbor:"8,keyasint,omitempty"`
	UpdatedAt int64  `cbor:"9,keyasint"`
	// KeysRevoked is set if an incident response removed the static keys. No token is accepted until keys are set again.
	KeysRevoked bool `cbor:"10,keyasint,omitempty"`
	// Withdrawn identifies the keys, and discovery, that were revoked or replaced outside a manifest, oldest first.
	Withdrawn []string `cbor:"11,keyasint,omitempty" since:"9"`

	Stamps stamp.Set `cbor:"63,keyasint,omitzero" since:"5"`
}

// IssuerKey is a public key that verifies an issuer's tokens.
type IssuerKey struct {
	ID        string `cbor:"1,keyasint,omitempty"` // the JWK's kid
	Algorithm string `cbor:"2,keyasint,omitempty"` // the JWK's alg; if set, the key verifies only this algorithm
	PublicKey []byte `cbor:"3,keyasint"`           // SubjectPublicKeyInfo in DER
}

// UsesDiscovery reports whether the issuer's keys are fetched rather than stored.
func (i *WorkloadIssuer) UsesDiscovery() bool { return len(i.Keys) == 0 && !i.KeysRevoked }

// HasKeysFrom reports whether the given user supplied the issuer's static keys, and so may hold a private key.
func (i *WorkloadIssuer) HasKeysFrom(user string) bool { return len(i.Keys) > 0 && i.UpdatedBy == user }

// Trusts reports whether the issuer still accepts tokens that were verified with a static key, or with a discovered key
// if static is nil.
func (i *WorkloadIssuer) Trusts(static *IssuerKey) bool {
	if static == nil {
		return i.UsesDiscovery()
	}
	return slices.ContainsFunc(i.Keys, func(k IssuerKey) bool {
		return k.ID == static.ID && k.Algorithm == static.Algorithm && bytes.Equal(k.PublicKey, static.PublicKey)
	})
}

// Conflicts reports whether two records with the same issuer and audience cannot coexist: they belong to different
// tenants, or one key could verify a token for both. Discovery may return any key.
func (i *WorkloadIssuer) Conflicts(other *WorkloadIssuer) bool {
	shared := func(k IssuerKey) bool {
		return slices.ContainsFunc(other.Keys, func(o IssuerKey) bool { return bytes.Equal(o.PublicKey, k.PublicKey) })
	}
	return i.Tenant != other.Tenant || i.UsesDiscovery() || other.UsesDiscovery() || slices.ContainsFunc(i.Keys, shared)
}

// WorkloadBinding lets the tokens of a trusted issuer authenticate as an application if their subject and claims match.
type WorkloadBinding struct {
	ID          string `cbor:"1,keyasint"` // binding_<16 hex>
	Tenant      string `cbor:"2,keyasint"`
	Application string `cbor:"3,keyasint"`
	Issuer      string `cbor:"4,keyasint"` // ID of the WorkloadIssuer
	// Subject is the required value of the sub claim. If it ends with "*", the text before that is a required prefix.
	Subject   string           `cbor:"5,keyasint"`
	Claims    []ClaimCondition `cbor:"6,keyasint,omitempty"`
	CreatedBy string           `cbor:"7,keyasint,omitempty"`
	CreatedAt int64            `cbor:"8,keyasint"`
	// Role, if set, restricts the binding to logins that name a role, and replaces the application's name as that role.
	// It is the name, or the application's ID if the name already selected another application.
	Role     string        `cbor:"53,keyasint,omitempty" since:"6"`
	Lifetime LoginLifetime `cbor:"54,keyasint,omitzero" since:"6"`

	Stamps stamp.Set `cbor:"63,keyasint,omitzero" since:"5"`
}

// ClaimCondition requires a claim to have a value.
type ClaimCondition struct {
	// Pointer locates the claim in the token's payload (RFC 6901).
	Pointer string `cbor:"1,keyasint"`
	Value   string `cbor:"2,keyasint"`
}

// MatchesSubject reports whether the sub claim of a token satisfies the binding.
func (b *WorkloadBinding) MatchesSubject(subject string) bool {
	if prefix, wildcard := strings.CutSuffix(b.Subject, "*"); wildcard {
		return strings.HasPrefix(subject, prefix)
	}
	return subject == b.Subject
}

// HasRole reports whether the role in a login names the binding, which belongs to app.
func (b *WorkloadBinding) HasRole(app *Application, role string) bool {
	return role == b.ID || role == app.ID || role == cmp.Or(b.Role, app.Name)
}

// Overlaps reports whether two bindings of the same issuer accept a common subject without requiring different values
// for any claim, so that one token could match both.
func (b *WorkloadBinding) Overlaps(other *WorkloadBinding) bool {
	if !b.MatchesSubject(strings.TrimSuffix(other.Subject, "*")) &&
		!other.MatchesSubject(strings.TrimSuffix(b.Subject, "*")) {
		return false
	}
	for _, c := range b.Claims {
		differs := func(o ClaimCondition) bool { return o.Pointer == c.Pointer && o.Value != c.Value }
		if slices.ContainsFunc(other.Claims, differs) {
			return false
		}
	}
	return true
}

// Conflicts reports whether one login could select both of two bindings of the same issuer, although they belong to
// different applications. That would lock their workloads out.
func (b *WorkloadBinding) Conflicts(other *WorkloadBinding, tenant TokenParents) bool {
	role := func(b *WorkloadBinding) string {
		if app := tenant.Application(b.Application); app != nil && b.Role == "" {
			return app.Name
		}
		return b.Role
	}
	return b.Application != other.Application && b.Overlaps(other) &&
		(b.Role == "" && other.Role == "" || role(b) == role(other))
}
