package state

import (
	"math"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

var (
	tokenInvalid = rejection(fault.Malformed, "the opaque token is not valid")
	tokenRevoked = unauthenticated("opaque-revoked", "the credential has expired or was revoked")
)

func tokenByHash(txn *memdb.Txn, hash [32]byte) *entity.OpaqueToken {
	return first[entity.OpaqueToken](txn, tableTokens, indexID, string(hash[:]))
}

func createOpaqueToken(txn *memdb.Txn, c command.CreateOpaqueToken) command.Outcome {
	t := c.Token
	tenant := (&View{txn: txn}).Tenant(t.Tenant)
	app := applicationOf(txn, t.Tenant, t.Application)

	switch {
	case app == nil:
		return applicationNotFound
	case !validKey(t.ID) || t.Hash == [32]byte{} || t.ExpiresAt <= t.CreatedAt || t.ExpiresAt > t.NotAfter,
		t.Kind.FromLogin() && !t.Expires(),
		tokenByHash(txn, t.Hash) != nil || tenant.OpaqueToken(app.ID, t.ID) != nil:
		return tokenInvalid
	case t.Child != nil:
		return createChildToken(txn, app, &t)
	case t.Kind.FromLogin() && (t.Orphaned(tenant) || app.Status != entity.Enabled):
		return tokenRevoked
	case t.Orphaned(tenant):
		return rejection(fault.Conflict, "the application requires its own key or certificate")
	}

	obsolete, out := roomForToken(txn, &t)
	if out.Refused != 0 {
		return out
	}
	for _, old := range obsolete {
		dropToken(txn, old)
	}

	t.Serial = 0
	if !t.Kind.FromLogin() && historyOf(txn) == nil {
		t.Serial = app.TokensIssued + 1
		amend(txn, tableApplications, app, func(n *entity.Application) { n.TokensIssued = t.Serial })
	}
	put(txn, tableTokens, &t)
	return accepted
}

func renewOpaqueToken(txn *memdb.Txn, c command.RenewOpaqueToken) command.Outcome {
	t := tokenByHash(txn, c.Hash)
	if t == nil || t.TTL == 0 || t.ExpiresAt <= c.At || t.Orphaned((&View{txn: txn}).Tenant(t.Tenant)) {
		return tokenRevoked
	}

	return replace(txn, tableTokens, t, func(n *entity.OpaqueToken) {
		n.RenewedAt = c.At
		n.ExpiresAt = max(t.ExpiresAt, min(c.ExpiresAt, c.At+t.TTL, t.NotAfter))
	})
}

func revokeOpaqueToken(txn *memdb.Txn, c command.RevokeOpaqueToken) command.Outcome {
	if t := tokenByHash(txn, c.Hash); t != nil {
		dropToken(txn, t)
	}
	return accepted
}

func purgeOpaqueTokens(txn *memdb.Txn, c command.PurgeOpaqueTokens) command.Outcome {
	for _, index := range []string{indexTokenExpiry, indexChildExpiry} {
		for _, t := range expiredTokens(txn, c.Before, math.MaxInt, index, c.Tenant) {
			if t.Expires() && t.ExpiresAt < c.Before {
				dropToken(txn, t)
			}
		}
	}
	return accepted
}

// dropTokens deletes all opaque tokens and secret IDs of an application.
func dropTokens(txn *memdb.Txn, a *entity.Application) {
	dropAll(txn, tableTokens, indexOwner+"_prefix", a.Tenant, a.ID)
}
