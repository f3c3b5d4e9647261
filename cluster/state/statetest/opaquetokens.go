package statetest

import (
	"crypto/sha256"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// NewOpaqueToken returns a token of the tenant's application that does not expire.
func NewOpaqueToken(tenant, name string) command.CreateOpaqueToken {
	return command.CreateOpaqueToken{Token: entity.OpaqueToken{
		Hash: sha256.Sum256([]byte(tenant + name)), ID: "token-" + name, Tenant: tenant, Application: AppID(tenant),
		Kind: entity.TokenIssued, CreatedAt: 20, ExpiresAt: entity.NoExpiry, NotAfter: entity.NoExpiry,
	}}
}

// NewLoginToken returns a token that the tenant's application obtained with the given credential.
func NewLoginToken(tenant, name string, kind entity.TokenKind, parent string) command.CreateOpaqueToken {
	c := NewOpaqueToken(tenant, name)
	t := &c.Token
	t.Kind, t.Parent, t.TTL, t.ExpiresAt, t.NotAfter = kind, parent, ExpiryTime, ExpiryTime, 2*ExpiryTime
	return c
}
