package state

import (
	"math"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// Indexes of opaque tokens.
const (
	indexTokenExpiry   = "expiry"   // all but child tokens, by tenant and expiry
	indexTokenOrigin   = "origin"   // by application, origin and expiry
	indexTokenEviction = "eviction" // login tokens by application, client network and evictionRank
)

// The origins of a token in indexTokenOrigin.
const (
	originLogin  = "login"
	originIssued = "issued"
	originChild  = "child"
)

// These take the place of a table name in the record counts of login tokens.
const (
	countLoginTokens   = "logintokens"   // by tenant and application
	countLoginNetworks = "loginnetworks" // by application and client network
)

// Logins may fill only a part of the tenant's and the cluster's token quotas, so that users can still issue tokens and
// every application can obtain its first one. Beyond that part, a login replaces one of its application's tokens.
const (
	loginPercent = 80
	// fewLoginsPercent applies, from protocol version 5, to an application with fewer than entity.LoginTokensMax, so
	// that a few large applications cannot make it evict its tokens.
	fewLoginsPercent = 95
)

// expiredTokensPerCommand limits the expired tokens of each origin that a new token deletes, from protocol version 5.
const expiredTokensPerCommand = 8

func tokenOriginKey(t *entity.OpaqueToken) []string {
	if t.Child != nil {
		return []string{t.Application, originChild, signedKey(t.ExpiresAt)}
	}
	if t.Kind.FromLogin() {
		return []string{t.Application, originLogin, signedKey(t.ExpiresAt)}
	}
	return []string{t.Application, originIssued, signedKey(t.ExpiresAt)}
}

func tokenEvictionKey(t *entity.OpaqueToken) []string {
	if !t.Kind.FromLogin() {
		return []string{""}
	}
	return []string{t.Application, t.Name, signedKey(evictionRank(t))}
}

// evictionRank orders tokens by age, starting with those that were never renewed.
func evictionRank(t *entity.OpaqueToken) int64 {
	if t.RenewedAt != 0 {
		return entity.NoExpiry + t.RenewedAt
	}
	return t.CreatedAt
}

func countToken(txn *memdb.Txn, table string, record any, by int) {
	t := record.(*entity.OpaqueToken)
	if t.Child != nil {
		addToCounts(txn, countChildTokens, t.Tenant, t.Application, by)
		return
	}

	addToCounts(txn, table, t.Tenant, "", by)
	if t.Kind.FromLogin() {
		batch := openCountBatch(txn)
		batch.add(txn, countLoginTokens, t.Tenant, t.Application, by)
		batch.add(txn, countLoginNetworks, t.Application, t.Name, by)
	}
}

func loginTokenLimit(txn *memdb.Txn) int {
	if !since5(txn) {
		return entity.LoginTokensMax
	}
	return clusterSettingsOf(txn).Quota(entity.QuotaLoginTokens, entity.PerApplication)
}

// expiredTokens returns up to limit tokens that have expired at the given time, from an index that ends in the expiry.
func expiredTokens(txn *memdb.Txn, at int64, limit int, index string, within ...any) (list []*entity.OpaqueToken) {
	for t := range scan[entity.OpaqueToken](txn, tableTokens, index, entity.Span{}, within...) {
		if t.ExpiresAt > at || len(list) == limit {
			break
		}
		list = append(list, t)
	}
	return list
}

// roomForToken returns the tokens to delete for a new one, or a rejection if a quota leaves no room.
func roomForToken(txn *memdb.Txn, t *entity.OpaqueToken) ([]*entity.OpaqueToken, command.Outcome) {
	v5 := since5(txn)
	limit := math.MaxInt
	if v5 {
		limit = expiredTokensPerCommand
	}

	expiredLogins := expiredTokens(txn, t.CreatedAt, limit, indexTokenOrigin, t.Application, originLogin)
	expiredIssued := expiredTokens(txn, t.CreatedAt, limit, indexTokenOrigin, t.Application, originIssued)
	obsolete := slices.Concat(expiredLogins, expiredIssued)
	logins := countRecords(txn, countLoginTokens, t.Tenant, t.Application) - len(expiredLogins)
	full := logins >= loginTokenLimit(txn)

	percent := 100
	switch {
	case !t.Kind.FromLogin():
		issued := all[entity.OpaqueToken](txn, tableTokens, indexTokenOrigin+"_prefix", t.Application, originIssued)
		issued = slices.DeleteFunc(issued, func(old *entity.OpaqueToken) bool { return old.ExpiresAt <= t.CreatedAt })
		if len(issued) >= entity.IssuedTokensMax {
			return nil, rejection(fault.Conflict, "the application has too many opaque tokens")
		}
	case logins == 0:
	case !v5:
		replacesNone := !full && len(obsolete) == 0
		shareFull := replacesNone && checkQuotaShare(txn, tableTokens, t.Tenant, "", loginPercent).Refused != 0
		if full || shareFull {
			obsolete = append(obsolete, tokenToEvictV4(txn, t))
		}
	case full && len(expiredLogins) == 0:
		obsolete = append(obsolete, tokenToEvict(txn, t.Application))
	case logins >= entity.LoginTokensMax:
		percent = loginPercent
	default:
		percent = fewLoginsPercent
	}

	if len(obsolete) > 0 {
		return obsolete, accepted
	}
	return roomInTokenQuotas(txn, t, percent)
}

// roomInTokenQuotas is roomForToken for a token that may fill a percentage of the tenant's and the cluster's quotas.
func roomInTokenQuotas(txn *memdb.Txn, t *entity.OpaqueToken, percent int) ([]*entity.OpaqueToken, command.Outcome) {
	out := checkQuotaShare(txn, tableTokens, t.Tenant, "", percent)
	if out.Refused == 0 || !since5(txn) {
		return nil, out
	}

	expired := expiredTokens(txn, t.CreatedAt, expiredTokensPerCommand, indexTokenExpiry, t.Tenant)
	if len(expired) > 0 {
		return expired, accepted
	}

	if t.Kind.FromLogin() && countRecords(txn, countLoginTokens, t.Tenant, t.Application) > 0 {
		return listOf(tokenToEvict(txn, t.Application)), accepted
	}
	return nil, out
}

// tokenToEvict chooses a token of the client network that holds the most, so that a client that logs in repeatedly
// displaces its own tokens. The application must have a login token.
func tokenToEvict(txn *memdb.Txn, application string) *entity.OpaqueToken {
	network := first[recordCount](txn, tableRecordCounts, indexLargest+"_prefix", countLoginNetworks, application).creator
	return first[entity.OpaqueToken](txn, tableTokens, indexTokenEviction+"_prefix", application, network)
}

// tokenToEvictV4 is tokenToEvict for protocol version 4, which breaks ties by token ID.
func tokenToEvictV4(txn *memdb.Txn, next *entity.OpaqueToken) *entity.OpaqueToken {
	var candidates []pendingRecord[entity.OpaqueToken]
	for _, t := range all[entity.OpaqueToken](txn, tableTokens, indexOwner+"_prefix", next.Tenant, next.Application) {
		if t.Kind.FromLogin() && t.ExpiresAt > next.CreatedAt {
			candidates = append(candidates, pendingRecord[entity.OpaqueToken]{t, t.Name, evictionRank(t)})
		}
	}

	return pickEviction(candidates, candidates[0].creator, len(candidates), len(candidates))
}
