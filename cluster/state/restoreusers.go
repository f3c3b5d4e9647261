package state

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
)

// Where both states have changed access, and in a rollback, the stricter one wins. The exception is an undo, which lifts
// only what an earlier restore imposed; see stamp.Set.

func tenantRecovery() recovery[entity.Tenant] {
	return recovery[entity.Tenant]{
		class:  classKeyOwner,
		stamps: func(r *entity.Tenant) *stamp.Set { return &r.Stamps },
		replaced: func(txn *memdb.Txn, old, next *entity.Tenant) {
			endUnconsentedSessions(txn, old, next.EffectiveSettings())
		},
		admits: func(txn *memdb.Txn, old, next *entity.Tenant) bool {
			elsewhere := func(u *entity.User) bool { return u.Tenant != next.ID && !u.Service }
			return old == nil || old.Status != entity.Enabled || next.Status == entity.Enabled ||
				len(operators(txn)) == 0 || slices.ContainsFunc(operators(txn), elsewhere)
		},
	}
}

func tenantPlan() restorePlan[entity.Tenant] {
	return restorePlan[entity.Tenant]{
		trace: func(in *side, r *entity.Tenant) bool { return markedDeleted(in.txn, r.ID, "") },
		lost:  restoreTenant,
		keep:  keepOfTenant,
		both:  mergeTenant,
		revoked: func(p *planner, r *entity.Tenant) {
			next := *r
			next.Status, next.DeleteAt = entity.Disabled, cmp.Or(r.DeleteAt, p.deadline(r.ID))
			p.revoke(tableTenants, r, &next, "is disabled and scheduled for deletion")
		},
		rename: func(r *entity.Tenant, n int) { r.Name = fmt.Sprintf("%.50s-%d", r.Name, n) },
	}
}

// restoreTenant gives a lost tenant its name back, because its users log in with it. A replacement cluster usually has a
// first tenant of the same name.
func restoreTenant(p *planner, r *entity.Tenant) {
	t, other := tablesByName[tableTenants], p.result.TenantNamed(r.Name)
	for n := 2; other != nil && p.backup.Tenant(other.ID).Record() == nil; n++ {
		if next := t.plan().renamed(other, n).(*entity.Tenant); p.result.TenantNamed(next.Name) == nil && p.backup.TenantNamed(next.Name) == nil {
			p.change("has this new name, because a tenant in the backup has its name", write{t, other, next})
			break
		}
	}
	if r.Stamps.Born.IsZero() {
		p.mark(r.ID, p.arrivalID())
	}
	p.add(tableTenants, r)
}

func keepOfTenant(next, current *entity.Tenant) {
	next.Name = current.Name // only a restore renames a tenant
	next.DefaultPending = next.DefaultPending && current.DefaultPending
	now := current.EffectiveSettings()
	settings := withRevision(new(*next.EffectiveSettings()), now.Revision)
	if next.Settings = current.Settings; !bytes.Equal(encodedRecord(settings), encodedRecord(now)) {
		next.Settings = withRevision(settings, now.Revision+1)
	}
}

func mergeTenant(p *planner, current, backup *entity.Tenant, o order) {
	if current.DefaultPending && !backup.DefaultPending {
		cleared := *current
		cleared.DefaultPending = false
		current = p.amend(tableTenants, current, &cleared).(*entity.Tenant)
	}
	if !p.applies(o) {
		return
	}
	next, now := *current, current.EffectiveSettings()
	settings := now.Stricter(backup.EffectiveSettings())
	next.Status, next.FirstUser = stricterStatus(current.Status, backup.Status), cmp.Or(current.FirstUser, backup.FirstUser)
	if o == rolledBack {
		next.Status, *settings = backup.Status, *backup.EffectiveSettings()
	}
	if o.lostChanges() && backup.DeleteAt != 0 {
		next.DeleteAt = cmp.Or(next.DeleteAt, max(backup.DeleteAt, p.deadline(next.ID)))
	}
	if settings.Revision = now.Revision; !settings.Equal(now) && !settings.Equal(withRevision(now.Stricter(now), now.Revision)) {
		next.Settings = withRevision(settings, now.Revision+1)
	}
	if !p.merged(tableTenants, current, &next, backup, o) { // it has the last operators
		next.Status, next.DeleteAt = current.Status, current.DeleteAt
		p.merged(tableTenants, current, &next, backup, o.partial())
	}
}

func withRevision(s *entity.Settings, revision uint32) *entity.Settings {
	s.Revision = revision
	return s
}

func userRecovery() recovery[entity.User] {
	return recovery[entity.User]{
		class:  classAccess,
		stamps: func(r *entity.User) *stamp.Set { return &r.Stamps },
		remove: removeUser,
		admits: func(txn *memdb.Txn, old, next *entity.User) bool {
			roles := next.Roles
			if next.Status != entity.Enabled {
				roles = nil
			}
			return old == nil || checkLastRoleHolder(txn, old, roles...).Refused == 0
		},
		replaced: func(txn *memdb.Txn, old, next *entity.User) {
			if next.Revision != old.Revision {
				withdrawApprovals(txn, old)
				dropInvitationsOf(txn, old)
				revokeAllPending(txn, old)
			}
			// A disabled user's sessions do not work. They are kept only if an undo may enable the user again.
			if next.Password != old.Password || next.Contained != old.Contained || next.Status != entity.Enabled && !next.Stamps.RolledBack {
				revokeSessions(txn, old.ID, [32]byte{})
			}
		},
	}
}

func userPlan() restorePlan[entity.User] {
	return restorePlan[entity.User]{
		lost:    addLost[entity.User](tableUsers),
		deleted: restoreDeletedUser,
		keep:    keepOfUser,
		whole:   takeUser,
		both:    mergeUser,
		revoked: disableDeletedUser,
		newer: func(p *planner, r *entity.User) {
			if p.RollBack {
				p.change("is newer than the backup and is disabled", p.changing(tableUsers, r, disabledCopy(r), stamp.Set{}, backupOlder))
			}
		},
		rename: func(r *entity.User, n int) { r.Name = fmt.Sprintf("%.15s-restored-%d", r.Name, n) },
	}
}

// restoreDeletedUser restores a user whom the cluster has deleted as disabled.
func restoreDeletedUser(p *planner, r *entity.User) {
	next := *r
	next.Status, next.Contained, next.Stamps = entity.Disabled, p.now, stamp.Set{Born: r.Stamps.Born, Changed: p.now}
	note := p.removeRevokedLogins(&next, p.cluster.View, func(stamp.Stamp) bool { return true })
	p.addAs("was deleted after the backup and is restored as disabled"+note, p.adding(tableUsers, &next))
}

// disableDeletedUser disables a user whom the backup's state has deleted.
func disableDeletedUser(p *planner, r *entity.User) {
	next := disabledCopy(r)
	note := p.removeRevokedLogins(next, p.backup.View, p.backup.saw)
	p.revoke(tableUsers, r, next, "is disabled"+note)
}

// removeRevokedLogins removes the password and passkeys that the state which deleted a user may have revoked or replaced,
// among those for which "known" holds. It returns an addition to the plan's text.
func (p *planner) removeRevokedLogins(u *entity.User, deletedIn *View, known func(stamp.Stamp) bool) (note string) {
	d := deletedUserOf(deletedIn.txn, u.Tenant, u.ID)
	contained := d == nil || !d.Contained.IsZero() // without a record, nothing shows which were the last ones
	if u.Passkeys = slices.DeleteFunc(slices.Clone(u.Passkeys), func(k entity.Passkey) bool {
		return known(k.Born) && (contained || !slices.Contains(d.Passkeys, k.ID))
	}); len(u.Passkeys) == 0 {
		u.Passkeys = nil
	}
	if u.Password == "" || !known(u.Rekeyed) || !contained && d.Rekeyed == u.Rekeyed {
		return ""
	}
	u.Password, u.PasswordBy, u.Rekeyed = "", "", p.now
	return "; its password may have been revoked or replaced, so reset it"
}

func deletedUserPlan() restorePlan[entity.DeletedUser] {
	return restorePlan[entity.DeletedUser]{
		lost: func(p *planner, r *entity.DeletedUser) {
			if p.result.Tenant(r.Tenant).Record() != nil {
				p.addAs("", p.adding(tableDeletedUsers, r))
			}
		},
		both: func(p *planner, current, backup *entity.DeletedUser, _ order) {
			next := *current
			next.Contained = p.laterContainment(current.Contained, backup.Contained)
			if !backup.Rekeyed.IsZero() && backup.Rekeyed != current.Rekeyed && !p.cluster.saw(backup.Rekeyed) {
				next.Rekeyed = p.now // matches no password
			}
			next.Passkeys = slices.DeleteFunc(slices.Clone(current.Passkeys), func(id string) bool {
				return !p.cluster.sawAll && !slices.Contains(backup.Passkeys, id)
			})
			if next.Contained != current.Contained || next.Rekeyed != current.Rekeyed || len(next.Passkeys) != len(current.Passkeys) {
				p.change("", write{tablesByName[tableDeletedUsers], current, &next})
			}
		},
	}
}

func disabledCopy(u *entity.User) *entity.User {
	next := *u
	if u.Status == entity.Enabled {
		next.Status, next.Revision = entity.Disabled, u.Revision+1
	}
	return &next
}

// removeUser is deleteUser without the record of the deletion, which comes from the backup.
func removeUser(txn *memdb.Txn, u *entity.User) bool {
	if checkLastRoleHolder(txn, u).Refused != 0 {
		return false
	}
	withdrawApprovals(txn, u)
	revokeAllPending(txn, u)
	dropUser(txn, u)
	return true
}

// keepOfUser keeps what logins change: the hash of an unchanged password, and the replay protection of passkeys.
func keepOfUser(next, current *entity.User) {
	if next.Rekeyed == current.Rekeyed && !next.Rekeyed.IsZero() {
		next.Password = current.Password
	}
	next.Revision, next.Contained, next.Passkeys = current.Revision, current.Contained, slices.Clone(next.Passkeys)
	for i, k := range next.Passkeys {
		if used := current.Passkey(k.ID); used != nil {
			next.Passkeys[i] = *used
		}
	}
}

func takeUser(p *planner, current, next, backup *entity.User) bool {
	if p.rekeyOrder(next.Tenant, next.ID, current.Rekeyed, backup.Rekeyed) != backupNewer {
		next.Password, next.PasswordBy, next.Rekeyed = current.Password, current.PasswordBy, current.Rekeyed
	}
	if next.Departed && !current.Departed && checkLastRoleHolder(p.txn, current).Refused != 0 {
		return false // mergeUser warns of the lockout
	}
	next.Contained = p.laterContainment(current.Contained, backup.Contained)
	if next.Status != current.Status || next.Departed != current.Departed || !slices.Equal(next.Roles, current.Roles) {
		next.Revision++
	}
	return p.take(tableUsers, current, next, backup)
}

func mergeUser(p *planner, current, backup *entity.User, o order) {
	if !p.applies(o) {
		return
	}
	next := *current
	if o.lostChanges() {
		switch rekeyed := p.rekeyOrder(current.Tenant, current.ID, current.Rekeyed, backup.Rekeyed); {
		case rekeyed == backupNewer:
			next.Password, next.PasswordBy, next.Rekeyed = backup.Password, backup.PasswordBy, backup.Rekeyed
		case rekeyed != diverged || current.Password == backup.Password:
		case backup.Password == "" && !backup.Rekeyed.IsZero(): // the current one may have been set with the revoked one
			next.Password, next.PasswordBy, next.Rekeyed = "", "", p.now
		default:
			p.note(&p.plan.Skipped, tablesByName[tableUsers], current, "keeps the current password, although the backup "+
				"has another that may be newer; reset it")
		}
		next.Contained, next.Controls = p.laterContainment(current.Contained, backup.Contained), entity.AddControls(current.Controls, backup.Controls)
		next.Passkeys = mergeMembers(p, current.Tenant, current.ID, current.Passkeys, backup.Passkeys, o,
			func(k entity.Passkey) (member, bool) {
				return passkeyMember(k), o == backupNewer || p.backup.saw(stamp.Stamp{})
			})
	}
	if o.lostChanges() && backup.Departed && !current.Departed { // the next directory check corrects an outdated verdict
		next.Departed, next.Revision = true, next.Revision+1
	}
	credentials := next
	next.Status, next.Roles = stricterStatus(current.Status, backup.Status), entity.WeakerRoles(current.Roles, backup.Roles)
	switch {
	case o == rolledBack:
		next.Status, next.Roles = backup.Status, backup.Roles
	case len(next.Roles) == 0:
		next.Status, next.Roles = entity.Disabled, current.Roles
	}
	if next.Status != current.Status || !slices.Equal(next.Roles, current.Roles) {
		next.Revision++
	}
	if next.Departed != current.Departed && checkLastRoleHolder(p.txn, current).Refused != 0 {
		if p.retry != nil { // another owner or operator may still be restored
			p.retries = slices.Insert(p.retries, 0, p.retry) // first, so that the user blocks no other restriction
			return
		}
		current = p.departLastHolder(current)
	}
	if !p.merged(tableUsers, current, &next, backup, o) { // the last owner or operator
		p.change(mergeTexts[o], p.changing(tableUsers, current, &credentials, backup.Stamps, o.partial()))
	}
}

// departLastHolder writes the lost departure of the last owner or operator, and returns the resulting user. A departed
// user does not count as the last one, so the other restrictions then apply.
func (p *planner) departLastHolder(current *entity.User) *entity.User {
	p.warn(&p.plan.Changed, tablesByName[tableUsers], current, "is the last owner or operator, but has left the "+
		"directory and can no longer log in; see runbooks/locked-out.md")
	departed := *current
	departed.Departed, departed.Revision = true, current.Revision+1
	return p.amend(tableUsers, current, &departed).(*entity.User)
}

// rekeyOrder compares the Rekeyed stamps of two versions of a user or application. A lost replacement takes precedence
// over a password or key without a stamp, because that may be the one that it replaced.
func (p *planner) rekeyOrder(tenant, record string, current, backup stamp.Stamp) order {
	switch o := p.cluster.orderOf(current, backup); {
	case o != diverged:
		return o
	case markedDeleted(p.cluster.txn, tenant, rekeyMember(backup).tombstoneID(record)):
		return backupOlder
	case markedDeleted(p.backup.txn, tenant, rekeyMember(current).tombstoneID(record)), current.IsZero() && !backup.IsZero():
		return backupNewer
	default:
		return diverged
	}
}

// laterContainment combines the Contained stamps of two versions of a user or application.
func (p *planner) laterContainment(current, backup stamp.Stamp) stamp.Stamp {
	switch {
	case backup.IsZero() || backup == current || p.cluster.saw(backup):
		return current
	case current.IsZero() || p.backup.sawChange(current):
		return backup
	default:
		return p.now
	}
}

// mergeMembers merges the passkeys or client keys of a record that has lost changes. The second result of "describe" is
// whether the backup's state once had the member, if that has no stamp.
func mergeMembers[M any](p *planner, tenant, record string, current, backup []M, o order, describe func(M) (member, bool)) []M {
	has := func(list []M, m M) bool {
		this, _ := describe(m)
		return slices.ContainsFunc(list, func(other M) bool { that, _ := describe(other); return that.id == this.id })
	}
	merged := slices.DeleteFunc(slices.Clone(current), func(m M) bool {
		this, had := describe(m)
		if !this.born.IsZero() {
			had = p.backup.saw(this.born)
		}
		return !has(backup, m) && (had || markedDeleted(p.backup.txn, tenant, this.tombstoneID(record)))
	})
	for _, m := range backup {
		if o == backupNewer && !has(current, m) { // otherwise, a change in the cluster may have revoked it
			merged = append(merged, m)
		}
	}
	return merged
}

// containedHere reports whether the cluster has deleted a user, or revoked what they issued, since the backup's state.
func (p *planner) containedHere(user string) bool {
	if d := first[entity.DeletedUser](p.cluster.txn, tableDeletedUsers, indexOwner, user); d != nil && !d.Contained.IsZero() {
		then := deletedUserOf(p.backup.txn, d.Tenant, user)
		if (then == nil || then.Contained != d.Contained) && !p.backup.sawChange(d.Contained) {
			return true
		}
	}
	if u := p.cluster.User(user); u != nil {
		then := p.backup.User(user)
		return !u.Contained.IsZero() && (then == nil || then.Contained != u.Contained) && !p.backup.sawChange(u.Contained)
	}
	u := p.backup.User(user)
	return u != nil && p.deletedHere(tablesByName[tableUsers], u)
}

// signInRecovery is for sessions, invitations and refresh tokens.
func signInRecovery[R any](stamps func(*R) *stamp.Set) recovery[R] {
	return recovery[R]{class: classCredential, stamps: stamps}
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

func policyRecovery() recovery[entity.Policy] {
	return recovery[entity.Policy]{
		class:  classAccess,
		stamps: func(r *entity.Policy) *stamp.Set { return &r.Stamps },
	}
}

func policyPlan() restorePlan[entity.Policy] {
	add := func(p *planner, r *entity.Policy) {
		if current := p.result.Tenant(r.Tenant).Policy(r.Name); current == nil {
			p.add(tablePolicies, r)
		} else if !p.deletedHere(tablesByName[tablePolicies], r) {
			p.addBesidePolicy(current, r)
		}
	}
	return restorePlan[entity.Policy]{
		same: func(a, b *entity.Policy) bool { return a.Stamps.Born == b.Stamps.Born },
		lost: add,
		deleted: func(p *planner, r *entity.Policy) { // a policy only restricts
			next := *r
			if p.certainlyDeletedHere(tablesByName[tablePolicies], r) {
				next.Stamps.Changed = p.now // or a later definition from before the deletion would count as the newer
			}
			add(p, &next)
		},
		both: func(p *planner, current, backup *entity.Policy, o order) {
			switch next := *backup; {
			case !p.applies(o):
			case o == rolledBack, current.Status != entity.Enabled && backup.Status == entity.Enabled:
				p.merged(tablePolicies, current, &next, backup, o)
			case o.lostChanges():
				p.addBesidePolicy(current, backup)
			default:
				p.note(&p.plan.Kept, tablesByName[tablePolicies], current, "keeps its current definition")
			}
		},
		revoked: func(p *planner, r *entity.Policy) {
			p.note(&p.plan.Kept, tablesByName[tablePolicies], r, "was deleted before the backup, but is kept")
		},
	}
}

// addBesidePolicy puts a lost definition of a policy in force beside the current one, because neither is known to be the
// stricter.
func (p *planner) addBesidePolicy(current, lost *entity.Policy) {
	next, sameRule := *lost, *lost
	sameRule.Stamps, sameRule.CreatedAt, sameRule.UpdatedAt = current.Stamps, current.CreatedAt, current.UpdatedAt
	next.Name = fmt.Sprintf("%.40s-restored-%d", lost.Name, lost.UpdatedAt)
	next.Stamps = stamp.Set{Born: p.now} // to a site that has the original, it is a new policy
	if lost.Status == entity.Enabled && p.differs(&sameRule, current) && p.result.Tenant(lost.Tenant).Policy(next.Name) == nil {
		p.addAs("is restored under this name, because the current policy differs", p.adding(tablePolicies, &next))
	}
}

func auditHoldRecovery() recovery[entity.AuditHold] {
	return recovery[entity.AuditHold]{
		class:  classAccess,
		stamps: func(r *entity.AuditHold) *stamp.Set { return &r.Stamps },
	}
}

func auditHoldPlan() restorePlan[entity.AuditHold] {
	return restorePlan[entity.AuditHold]{
		lost: addLost[entity.AuditHold](tableAuditHolds),
		deleted: func(p *planner, r *entity.AuditHold) {
			if t := tablesByName[tableAuditHolds]; p.certainlyDeletedHere(t, r) {
				p.staysDeleted(t, r)
			} else { // in doubt, the audit records are kept
				p.add(tableAuditHolds, r)
			}
		},
		both: keepCurrent[entity.AuditHold],
		revoked: func(p *planner, r *entity.AuditHold) {
			p.note(&p.plan.Kept, tablesByName[tableAuditHolds], r, "was released before the backup, but is kept")
		},
		rename: func(r *entity.AuditHold, n int) { r.Name = fmt.Sprintf("%.50s-%d", r.Name, n) },
	}
}

// approvalPlan takes only decided requests from a backup. A pending one may have been decided since.
func approvalPlan() restorePlan[entity.Approval] {
	decided := func(r *entity.Approval, _ int64) bool { return r.State != entity.ApprovalPending }
	return restorePlan[entity.Approval]{
		lost: func(p *planner, r *entity.Approval) {
			if p.cluster.Tenant(r.Tenant).Record() == nil { // otherwise, the cluster has evicted it or has its own history
				p.addAs("", p.adding(tableApprovals, r))
			}
		},
		both: func(p *planner, current, backup *entity.Approval, _ order) {
			if !decided(current, 0) && decided(backup, 0) {
				p.change("was decided before the backup", write{tablesByName[tableApprovals], current, backup})
			}
		},
		copied: decided,
	}
}
