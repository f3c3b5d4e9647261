package server

import (
	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
)

// The functions in this file convert grants without checking them. The engine validates them.

func wireGrant(g entity.Grant) wire.Grant {
	return wire.Grant{
		Context: g.Context, Encrypt: g.Encrypt, Decrypt: g.Decrypt, Compromised: g.Compromised,
		Budget: (*wire.GrantBudget)(g.Budget), NamedKeys: string(g.NamedKeys),
	}
}

func wirePrefixGrant(g entity.PrefixGrant) wire.PrefixGrant {
	return wire.PrefixGrant{
		Pattern: g.Pattern(), Encrypt: g.Encrypt, Decrypt: g.Decrypt, Compromised: g.Compromised,
		Budget: (*wire.GrantBudget)(g.Budget), Manage: g.Manage, MaxKeys: g.MaxKeys,
	}
}

// parseGrantBudget returns nil for an empty budget, which leaves the grant with the tenant's.
func parseGrantBudget(b *wire.GrantBudget) *entity.Budget {
	if b == nil || *b == (wire.GrantBudget{}) {
		return nil
	}
	return (*entity.Budget)(b)
}

func parseGrants(list []wire.Grant) []entity.Grant {
	grants := make([]entity.Grant, 0, len(list))
	for _, g := range list {
		grants = append(grants, entity.Grant{
			Context: g.Context, Encrypt: g.Encrypt, Decrypt: g.Decrypt, Compromised: g.Compromised,
			Budget: parseGrantBudget(g.Budget), NamedKeys: entity.KeyCoverage(g.NamedKeys),
		})
	}
	return grants
}

// parsePrefixGrants returns nil if the request omitted the list.
func parsePrefixGrants(list *[]wire.PrefixGrant) *[]entity.PrefixGrant {
	if list == nil {
		return nil
	}
	var grants []entity.PrefixGrant
	for _, g := range *list {
		grants = append(grants, entity.PrefixGrant{
			Prefix: entity.PrefixOf(g.Pattern), Encrypt: g.Encrypt, Decrypt: g.Decrypt, Compromised: g.Compromised,
			Budget: parseGrantBudget(g.Budget), Manage: g.Manage, MaxKeys: g.MaxKeys,
		})
	}
	return &grants
}

// parseSecretGrants returns nil if the request omitted the list.
func parseSecretGrants(list *[]wire.SecretGrant) *[]entity.SecretGrant {
	if list == nil {
		return nil
	}
	var grants []entity.SecretGrant
	for _, g := range *list {
		grants = append(grants, entity.SecretGrant(g))
	}
	return &grants
}

// parseSigningGrants returns nil if the request omitted the list.
func parseSigningGrants(list *[]wire.SigningGrant) *[]entity.SigningGrant {
	if list == nil {
		return nil
	}
	var grants []entity.SigningGrant
	for _, g := range *list {
		grants = append(grants, entity.SigningGrant(g))
	}
	return &grants
}
