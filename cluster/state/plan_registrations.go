package state

import (
	"slices"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
)

// This file plans the self-registered credentials, which end with their user's access. A restore ends them only if it
// repeats a change that would have ended them.

// logouts selects the users whom a restore logs out by recovering cluster settings. It outlasts a plan, because the next one
// no longer finds that change.
type logouts []func(*entity.User) bool

func (l logouts) include(u *entity.User) bool {
	return slices.ContainsFunc(l, func(selects func(*entity.User) bool) bool { return selects(u) })
}

// registeredBetween reports whether the later state has a self-registered credential that the earlier one lacks.
func registeredBetween(earlier, later *View) bool {
	for _, f := range all[entity.RefreshFamily](later.txn, tableRefresh, indexID) {
		if f.Registered && earlier.RefreshFamily(f.ID) == nil {
			return true
		}
	}

	for _, a := range all[entity.Application](later.txn, tableApplications, indexID) {
		before := earlier.Application(a.ID)
		isNew := func(k entity.ClientKey) bool { return k.Registered && (before == nil || before.ClientKey(k.ID) == nil) }
		if slices.ContainsFunc(a.ClientKeys, isNew) {
			return true
		}
	}
	return false
}

// withoutLostRegistrations returns the client keys of a backup's application, except for the self-registered ones that
// the cluster's version lacks. Like sessions, those never return: their user's access may have ended since, which leaves
// no trace of a key that the cluster did not have, and their holders can register again.
func withoutLostRegistrations(keys []entity.ClientKey, current *entity.Application) []entity.ClientKey {
	return slices.DeleteFunc(slices.Clone(keys), func(k entity.ClientKey) bool {
		return k.Registered && current.ClientKey(k.ID) == nil
	})
}

// endRegistrations ends the registrations of the selected users, including those that the backup's state never had. It
// must follow the steps for users and applications.
func (p *planner) endRegistrations(selects func(user string) bool) {
	for _, f := range all[entity.RefreshFamily](p.txn, tableRefresh, indexID) {
		if f.Registered && !f.Revoked && selects(f.IssuedBy) {
			next := *f
			next.EndWithUser()
			p.change("is revoked with the access of the user who registered it",
				p.changing(tableRefresh, f, &next, stamp.Set{}, diverged))
		}
	}

	for _, a := range all[entity.Application](p.txn, tableApplications, indexID) {
		p.endRegisteredKeys(a, selects)
	}
}

func (p *planner) endRegisteredKeys(a *entity.Application, selects func(user string) bool) {
	next := *a
	next.ClientKeys = nil
	for _, k := range a.ClientKeys {
		if k.Registered && selects(k.CreatedBy) {
			next.SetWithdrawals(next.Withdrawals().EndingRegistration(k.ID))
		} else {
			next.ClientKeys = append(next.ClientKeys, k)
		}
	}
	if len(next.ClientKeys) == len(a.ClientKeys) {
		return
	}

	o := diverged
	if a.Stamps.RolledBack {
		o = backupOlder // so that the rollback of the other fields can still be undone
	}

	p.change("loses its self-registered client keys with the access of their user",
		p.changing(tableApplications, a, &next, stamp.Set{}, o))
}

// endsAccessOf reports whether a user is deleted or inactive after the restore, or a lost change has ended their access.
func (p *planner) endsAccessOf(user string) bool {
	now := p.result.User(user)
	then := p.backup.User(user)
	switch {
	case now == nil || p.isLost(now.AccessEnded):
		return true
	case p.loggedOut.include(now), needsConsent(now) && p.isLost(p.backup.consentEnded(now.Tenant)):
		return true
	case then == nil:
		// A rollback only suspends a user who is newer than the backup, together with that user's applications.
		return !now.Active() && !now.Stamps.RolledBack
	default:
		// Only Contained shows the deletion of a user whom a restore has brought back.
		return !now.Active() || p.isLost(then.Rekeyed) || p.isLost(then.Contained) || p.isLost(then.AccessEnded)
	}
}

func (s *side) consentEnded(tenant string) stamp.Stamp {
	if t := s.Tenant(tenant).Record(); t != nil {
		return t.ConsentEnded
	}
	return stamp.Stamp{}
}

// isLost reports whether a write counts as unseen, which it does until the restore that recovers it has finished.
func (p *planner) isLost(write stamp.Stamp) bool { return !write.IsZero() && !p.cluster.saw(write) }

// endAccessWithoutConsent stamps the users who are logged out by a lost change of their tenant's consents. It must precede
// the step that writes the tenant: after that step, nothing else shows a withdrawal from before protocol version 10.
func (p *planner) endAccessWithoutConsent(current, next *entity.Tenant) {
	if !since10(p.txn) || !withdrawsConsent(current, next.EffectiveSettings()) {
		return
	}

	// The restore's own stamp would not do, because it counts as seen as soon as the restore is repeated.
	writes := p.source.history().vector()
	lost := slices.IndexFunc(writes, p.isLost)
	if lost < 0 {
		return // unreachable: the tenant has lost changes
	}

	for _, u := range p.result.Tenant(current.ID).Users() {
		if p.needsWithdrawalStamp(u) {
			stamped := *u
			stamped.AccessEnded = writes[lost]
			p.amend(tableUsers, u, &stamped)
		}
	}
}

// needsWithdrawalStamp reports whether a withdrawal of consent ends a user's access, and the backup's user does not show it.
func (p *planner) needsWithdrawalStamp(u *entity.User) bool {
	then := p.backup.User(u.ID)
	if then == nil {
		return needsConsent(u)
	}
	if p.isLost(then.AccessEnded) {
		return false
	}

	// The steps for users follow those for tenants, so an owner may still lose that role.
	mayBeDemoted := needsConsent(then) && p.orderOf(u.Stamps, then.Stamps).lostChanges()
	return needsConsent(u) || mayBeDemoted
}

// recoverAccessEnded takes over the stamps that endsAccessOf found lost, so that a backup of the result has the same effect
// on a third site.
func (p *planner) recoverAccessEnded() {
	for _, t := range p.result.Tenants() {
		next := *t
		next.ConsentEnded = p.laterContainment(t.ConsentEnded, p.backup.consentEnded(t.ID))
		p.amend(tableTenants, t, &next)
	}

	for _, u := range all[entity.User](p.txn, tableUsers, indexID) {
		var inBackup stamp.Stamp
		if then := p.backup.User(u.ID); then != nil {
			inBackup = then.AccessEnded
		}

		next := *u
		next.AccessEnded = p.laterContainment(u.AccessEnded, inBackup)

		// The stamp of endAccessWithoutConsent may have replaced one of this site, which the third site has not seen.
		lostConsent := p.isLost(u.AccessEnded) && u.AccessEnded != inBackup
		if lostConsent {
			next.AccessEnded = p.now
		}

		p.amend(tableUsers, u, &next)
	}
}
