package state

import (
	"slices"

	"cryptoserve/engine/record/entity"
)

// mayRestoreCredential reports whether a lost credential of an application may come back. It may not if the cluster has
// since revoked all credentials of the application or of the user who issued it.
func (p *planner) mayRestoreCredential(t *table, record any, application, issuer string) bool {
	a, then := p.result.Application(application), p.backup.Application(application)
	if a != nil && then != nil && (a.Contained.IsZero() || a.Contained == then.Contained || p.backup.sawChange(a.Contained)) &&
		!p.containedHere(issuer) {
		return true
	}
	p.review(t, record, "is not restored, because the access of its application or issuer was revoked")
	return false
}

func tokenPlan() restorePlan[entity.OpaqueToken] {
	issued := func(r *entity.OpaqueToken, _ int64) bool { return !r.Kind.Derived() }
	return restorePlan[entity.OpaqueToken]{
		trace: func(in *side, r *entity.OpaqueToken) bool {
			a := in.Application(r.Application)
			return a != nil && issued(r, 0) && r.Serial <= a.TokensIssued
		},
		lost: func(p *planner, r *entity.OpaqueToken) {
			if issued(r, 0) && p.mayRestoreCredential(tablesByName[tableTokens], r, r.Application, r.CreatedBy) {
				p.add(tableTokens, r)
			}
		},
		keep: func(next, current *entity.OpaqueToken) { // both states may have renewed it
			next.RenewedAt, next.ExpiresAt = max(next.RenewedAt, current.RenewedAt), max(next.ExpiresAt, current.ExpiresAt)
		},
		both:    keepCurrent[entity.OpaqueToken],
		revoked: dropRevoked[entity.OpaqueToken](tableTokens),
		copied:  issued, // some clients cannot obtain another token, unless they obtained it themselves
	}
}

func refreshPlan() restorePlan[entity.RefreshFamily] {
	r := signInPlan[entity.RefreshFamily](tableRefresh)
	revoke := func(p *planner, current *entity.RefreshFamily) { // the mark also revokes the family's access tokens
		next := *current
		next.Revoked = true
		p.revoke(tableRefresh, current, &next, "is revoked")
	}
	r.revoked = revoke
	r.keep = func(next, current *entity.RefreshFamily) { // a lost refresh token may have been used since
		revoked := next.Revoked || current.Revoked
		*next = *current
		next.Revoked = revoked
	}
	r.both = func(p *planner, current, backup *entity.RefreshFamily, _ order) {
		if backup.Revoked {
			revoke(p, current)
		}
	}
	return r
}

func revokedTokenPlan() restorePlan[entity.RevokedToken] {
	return restorePlan[entity.RevokedToken]{
		lost: func(p *planner, r *entity.RevokedToken) {
			if r.ExpiresAt > p.At && p.result.Application(r.Application) != nil {
				p.addAs("", p.adding(tableRevoked, r))
			}
		},
		both: keepCurrent[entity.RevokedToken],
	}
}

func bindingPlan() restorePlan[entity.WorkloadBinding] {
	return restorePlan[entity.WorkloadBinding]{
		lost: func(p *planner, r *entity.WorkloadBinding) {
			if p.mayRestoreCredential(tablesByName[tableBindings], r, r.Application, r.CreatedBy) {
				p.add(tableBindings, r)
			}
		},
		both:    keepCurrent[entity.WorkloadBinding],
		revoked: dropRevoked[entity.WorkloadBinding](tableBindings),
	}
}

func issuerPlan() restorePlan[entity.WorkloadIssuer] {
	withKeys := func(i *entity.WorkloadIssuer, keys []entity.IssuerKey) *entity.WorkloadIssuer {
		next := *i
		next.Keys, next.KeysRevoked = keys, len(keys) == 0
		return &next
	}
	trusted := func(p *planner, i *entity.WorkloadIssuer) *entity.WorkloadIssuer {
		if i.HasKeysFrom(i.UpdatedBy) && p.containedHere(i.UpdatedBy) {
			return withKeys(i, nil)
		}
		return i
	}
	return restorePlan[entity.WorkloadIssuer]{
		lost: func(p *planner, r *entity.WorkloadIssuer) {
			// A lost change may have moved a key from another issuer to this one, which cannot wait for a retry,
			// because its bindings come first.
			for _, other := range conflictingIssuers(p.txn, r) {
				then := p.backup.Tenant(other.Tenant).Issuer(other.ID)
				if then != nil && trusted(p, then) == then && p.orderOf(other.Stamps, then.Stamps) == backupNewer {
					if w := p.changing(tableIssuers, other, then, then.Stamps, backupNewer); w.next != nil && p.step(w) {
						p.noteChange(w, recoveredWhole)
					}
				}
			}
			if next := trusted(p, r); p.add(tableIssuers, next) && next != r {
				p.noteDifference(tablesByName[tableIssuers], next, r, diverged)
			}
		},
		whole: func(p *planner, current, next, backup *entity.WorkloadIssuer) bool {
			return p.take(tableIssuers, current, trusted(p, next), backup)
		},
		both: func(p *planner, current, backup *entity.WorkloadIssuer, o order) {
			next := current
			switch {
			case !o.lostChanges() || current.UsesDiscovery() && backup.UsesDiscovery():
			case backup.Stamps.Last().IsZero():
				if current.UsesDiscovery() || slices.ContainsFunc(current.Keys, func(k entity.IssuerKey) bool { return !backup.Trusts(&k) }) {
					p.note(&p.plan.Skipped, tablesByName[tableIssuers], current, "keeps the current keys, although the backup "+
						"has others that may be newer; check them")
				}
			default:
				next = withKeys(current, slices.DeleteFunc(slices.Clone(current.Keys), func(k entity.IssuerKey) bool { return !backup.Trusts(&k) }))
			}
			p.merged(tableIssuers, current, next, backup, o.forward())
		},
		revoked: func(p *planner, r *entity.WorkloadIssuer) {
			p.revoke(tableIssuers, r, withKeys(r, nil), "loses its keys")
		},
	}
}

// signInPlan is for sessions, invitations and refresh tokens. They are never taken from a backup, because they
// may have been used or revoked since, and their holders can get new ones.
func signInPlan[R any](table string) restorePlan[R] {
	return restorePlan[R]{
		lost:    ignore[R],
		both:    keepCurrent[R],
		revoked: dropRevoked[R](table),
		keep:    func(next, current *R) { *next = *current },
		copied:  func(*R, int64) bool { return false },
	}
}
