package state

import (
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// checkPatternGrants rejects prefix, secret and signing grants that the cluster cannot store.
func checkPatternGrants(txn *memdb.Txn, tenant string, p entity.PatternGrants) command.Outcome {
	invalidBudget := func(g entity.PrefixGrant) bool { return g.Budget != nil && g.Budget.Validate() != nil }
	unsupported := !p.Empty() && !since4(txn)
	tooMany := max(len(p.Prefixes), len(p.Secrets)) > entity.MaxPatternGrants
	if unsupported || tooMany || slices.ContainsFunc(p.Prefixes, invalidBudget) {
		return rejection(fault.Malformed, "the prefix grants or secret grants are not valid")
	}
	for _, g := range p.Secrets {
		if !validKey(g.Store) || secretStoreOf(txn, tenant, g.Store) == nil {
			return secretStoreNotFound
		}
	}

	if entity.CheckSigningGrants(p.Signing) != nil {
		return rejection(fault.Malformed, "the signing grants are not valid")
	}
	for _, g := range p.Signing {
		if first[entity.Context](txn, tableContexts, indexID, tenant, g.Context) == nil {
			return rejection(fault.NotFound, "a granted context does not exist")
		}
	}
	return accepted
}

// dropSecretGrants revokes all grants in a secret store, so that they do not apply to a later store with the same name.
func dropSecretGrants(txn *memdb.Txn, tenant, store string) {
	inStore := func(g entity.SecretGrant) bool { return g.Store == store }
	for _, a := range all[entity.Application](txn, tableApplications, indexGrant, tenant, grantedStore, store) {
		replace(txn, tableApplications, a, func(n *entity.Application) {
			n.SecretGrants = slices.DeleteFunc(slices.Clone(a.SecretGrants), inStore)
		})
	}
}
