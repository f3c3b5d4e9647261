package entity

import "slices"

// Limits on child tokens. They do not count toward the quotas of other tokens, so they cannot displace any.
const (
	ChildTokenDepthMax        = 4    // generations below an issued token or a token from a login
	ChildTokensPerRoot        = 1000 // descendants of such a token
	ChildTokensPerApplication = 5000
	ChildTokenPercent         = 25 // of the tenant's and the cluster's token quotas, in addition to them
	ChildTokenMetaEntries     = 16
	ChildTokenMetaBytes       = 1024 // all keys and values
)

// ChildToken has the fields that only an opaque token of kind TokenChild has.
type ChildToken struct {
	// Ancestors lists token IDs, from the root, which is not a child, to the parent.
	Ancestors []string          `cbor:"1,keyasint"`
	Meta      map[string]string `cbor:"2,keyasint,omitempty"`
	// MaxTTL is the lifetime in milliseconds that the client asked for, or 0. OpaqueToken.NotAfter enforces it.
	MaxTTL int64 `cbor:"3,keyasint,omitempty"`
}

// Ancestors returns the IDs of the tokens that t descends from, starting with the root.
func (t *OpaqueToken) Ancestors() []string {
	if t.Child == nil {
		return nil
	}
	return t.Child.Ancestors
}

// Lineage returns the IDs of t's ancestors, followed by its own.
func (t *OpaqueToken) Lineage() []string { return append(slices.Clip(t.Ancestors()), t.ID) }

// Root returns the token's first ancestor, or the token itself if it is not a child. The token must not be orphaned.
func (t *OpaqueToken) Root(tenant TokenParents) *OpaqueToken {
	if t.Child == nil {
		return t
	}
	return tenant.OpaqueToken(t.Application, t.Child.Ancestors[0])
}

// EffectiveExpiry returns the earliest expiry of the token and its ancestors, or 0 if an ancestor is gone. It is not
// stored, because renewing an ancestor changes it.
func (t *OpaqueToken) EffectiveExpiry(tenant TokenParents) int64 {
	expiry := t.ExpiresAt
	for _, id := range t.Ancestors() {
		ancestor := tenant.OpaqueToken(t.Application, id)
		if ancestor == nil {
			return 0
		}
		expiry = min(expiry, ancestor.ExpiresAt)
	}
	return expiry
}

// AncestorsValidAt reports whether every ancestor exists and is unexpired at the given time.
func (t *OpaqueToken) AncestorsValidAt(tenant TokenParents, now int64) bool {
	return !slices.ContainsFunc(t.Ancestors(), func(id string) bool {
		ancestor := tenant.OpaqueToken(t.Application, id)
		return ancestor == nil || !ancestor.ValidAt(now)
	})
}

// isChildOf reports whether t is exactly one generation below parent, which may be nil. That rules out cycles.
func (t *OpaqueToken) isChildOf(parent *OpaqueToken) bool {
	return parent != nil && parent.Kind != TokenSecretID && slices.Equal(t.Ancestors(), parent.Lineage())
}
