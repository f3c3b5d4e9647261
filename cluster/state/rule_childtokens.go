package state

import (
	"iter"
	"slices"
	"strings"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// Indexes of child tokens.
const (
	indexChildLineage = "lineage"     // by application and ancestors
	indexChildExpiry  = "childexpiry" // by tenant and expiry
)

// countChildTokens takes the place of a table name in the counts of child tokens by cluster, tenant and application.
const countChildTokens = "childtokens"

func lineageKey(ids []string) string { return strings.Join(ids, "/") + "/" }

func childLineageKey(t *entity.OpaqueToken) []string {
	if t.Child == nil {
		return []string{""}
	}
	return []string{t.Application, lineageKey(t.Ancestors())}
}

// tokenExpiryKey returns the key function of the expiry index for either child tokens or all others.
func tokenExpiryKey(children bool) func(*entity.OpaqueToken) []string {
	return func(t *entity.OpaqueToken) []string {
		if children != (t.Child != nil) {
			return []string{""}
		}
		return []string{t.Tenant, signedKey(t.ExpiresAt)}
	}
}

// descendants yields at most entity.ChildTokensPerRoot tokens.
func descendants(txn *memdb.Txn, application string, lineage []string) iter.Seq[*entity.OpaqueToken] {
	span := entity.Span{Prefix: lineageKey(lineage)}
	return scan[entity.OpaqueToken](txn, tableTokens, indexChildLineage, span, application)
}

// dropToken deletes a token, unless it is already gone, and its descendants. That only frees their quota: verification
// rejects a token whose ancestor is gone, however it was deleted.
func dropToken(txn *memdb.Txn, t *entity.OpaqueToken) {
	if tokenByHash(txn, t.Hash) == nil {
		return
	}

	for _, descendant := range slices.Collect(descendants(txn, t.Application, t.Lineage())) {
		drop(txn, tableTokens, descendant)
	}
	drop(txn, tableTokens, t)
}

func createChildToken(txn *memdb.Txn, app *entity.Application, t *entity.OpaqueToken) command.Outcome {
	tenant := (&View{txn: txn}).Tenant(t.Tenant)
	switch {
	case t.Kind != entity.TokenChild || !t.Expires() || len(t.Ancestors()) > entity.ChildTokenDepthMax:
		return tokenInvalid
	case app.Status != entity.Enabled || t.Orphaned(tenant) || t.EffectiveExpiry(tenant) <= t.CreatedAt:
		return tokenRevoked
	}

	invalid, full := roomForChild(txn, t)
	if full && invalid == nil {
		return rejection(fault.Conflict, "there are too many child tokens")
	}

	if invalid != nil {
		dropToken(txn, invalid)
	}
	put(txn, tableTokens, t)
	return accepted
}

// roomForChild reports whether a limit is reached, and returns an invalid token that counts toward the narrowest such
// limit, if there is one. A child never evicts a valid token.
func roomForChild(txn *memdb.Txn, t *entity.OpaqueToken) (invalid *entity.OpaqueToken, full bool) {
	reached := func(tenant string, scope entity.QuotaScope) bool {
		tokens := clusterSettingsOf(txn).Quota(tablesByName[tableTokens].quota.noun, scope)
		return countRecords(txn, countChildTokens, tenant, "")*100 >= tokens*entity.ChildTokenPercent
	}

	var candidates iter.Seq[*entity.OpaqueToken]
	var lineages entity.Span
	switch root := t.Ancestors()[:1]; {
	case countKeys(txn, tableTokens, indexChildLineage, lineageKey(root), t.Application) >= entity.ChildTokensPerRoot:
		candidates = descendants(txn, t.Application, root)
		lineages.Prefix = lineageKey(root)
	case countRecords(txn, countChildTokens, t.Tenant, t.Application) >= entity.ChildTokensPerApplication:
		candidates = slices.Values(expiredTokens(txn, t.CreatedAt, 1, indexTokenOrigin, t.Application, originChild))
	case reached(t.Tenant, entity.PerTenant), reached("", entity.PerCluster):
		candidates = slices.Values(expiredTokens(txn, t.CreatedAt, 1, indexChildExpiry, t.Tenant))
	default:
		return nil, false
	}

	for old := range candidates {
		if old.ExpiresAt <= t.CreatedAt {
			return old, true
		}
	}
	return orphanedChild(txn, t, lineages), true
}

// lineagesPerCommand limits the work that a rejected child token causes.
const lineagesPerCommand = 128

// orphanedChild returns a child token of t's application that ended with an ancestor, or nil. Such a token is not listed,
// so no user can revoke it. Siblings share their ancestors, so it checks one token per lineage.
func orphanedChild(txn *memdb.Txn, t *entity.OpaqueToken, lineages entity.Span) *entity.OpaqueToken {
	tenant := (&View{txn: txn}).Tenant(t.Tenant)
	for range lineagesPerCommand {
		var old *entity.OpaqueToken
		for old = range scan[entity.OpaqueToken](txn, tableTokens, indexChildLineage, lineages, t.Application) {
			break
		}
		if old == nil || old.Orphaned(tenant) || old.EffectiveExpiry(tenant) <= t.CreatedAt {
			return old
		}

		lineages.After = lineageKey(old.Ancestors()) + " " // sorts after the siblings and before their children
	}
	return nil
}
