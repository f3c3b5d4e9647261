package state

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
)

func tenantPlan() restorePlan[entity.Tenant] {
	return restorePlan[entity.Tenant]{
		trace:   func(in *side, r *entity.Tenant) bool { return markedDeleted(in.txn, r.ID, "") },
		lost:    restoreTenant,
		keep:    keepOfTenant,
		whole:   takeTenant,
		both:    mergeTenant,
		revoked: disableDeletedTenant,
		rename:  func(r *entity.Tenant, n int) { r.Name = renamedTenantPrefix(r.Name) + strconv.Itoa(n) },
	}
}

func disableDeletedTenant(p *planner, r *entity.Tenant) {
	next := *r
	next.Status = entity.Disabled
	next.DeleteAt = cmp.Or(r.DeleteAt, p.deadline(r.ID))
	p.revoke(tableTenants, r, &next, "is disabled and scheduled for deletion")
}

// restoreTenant gives a lost tenant its name back, because its users log in with it. A replacement cluster usually has a
// first tenant of the same name.
func restoreTenant(p *planner, r *entity.Tenant) {
	t := tablesByName[tableTenants]
	other := p.result.TenantNamed(r.Name)
	for n := 2; other != nil && p.backup.Tenant(other.ID).Record() == nil; n++ {
		next := t.plan().renamed(other, n).(*entity.Tenant)
		nameIsFree := p.result.TenantNamed(next.Name) == nil && p.backup.TenantNamed(next.Name) == nil
		if nameIsFree {
			p.change("has this new name, because a tenant in the backup has its name", write{t, other, next})
			break
		}
	}

	if r.Stamps.Born.IsZero() {
		p.mark(r.ID, p.arrivalID())
	}
	p.add(tableTenants, r)
}

// recoverTenantNames repeats the renames of lost restores. It must precede restoreTenant, which needs the names that
// they free. A rename leaves no stamp, so only the names show which side has it.
func (p *planner) recoverTenantNames() {
	if !p.unseen {
		return
	}

	// NAME-2 must become NAME-2-2 before NAME can become NAME-2.
	descending := func(a, b *entity.Tenant) int { return cmp.Compare(b.Name, a.Name) }
	t := tablesByName[tableTenants]
	for _, current := range slices.SortedFunc(slices.Values(p.result.Tenants()), descending) {
		backup := p.backup.Tenant(current.ID).Record()
		if backup == nil || backup.Name == current.Name {
			continue
		}

		renamedHere := mayBeRenamed(backup.Name, current.Name)
		renamedThere := mayBeRenamed(current.Name, backup.Name)
		if renamedHere && !renamedThere {
			continue
		}

		next := *current
		next.Name = backup.Name
		w := write{t, current, &next}

		repeats := renamedThere && !renamedHere && !p.yieldsInVain(current.Name)
		if repeats && p.step(w) {
			p.noteChange(w, "has this new name, as in the backup")
		} else {
			p.note(&p.plan.Skipped, t, current, "keeps its name, although the backup has another; tell its users")
		}
	}
}

// yieldsInVain reports whether the backup's tenant with a name exists in the cluster, and cannot get that name there.
func (p *planner) yieldsInVain(name string) bool {
	holder := p.backup.TenantNamed(name)
	if holder == nil {
		return false
	}

	here := p.result.Tenant(holder.ID).Record()
	return here != nil && !mayBeRenamed(here.Name, name)
}

// mayBeRenamed reports whether restores can change one tenant name into another. Because they shorten a long name, that
// can be true in both directions.
func mayBeRenamed(from, to string) bool { return strings.HasPrefix(to, renamedTenantPrefix(from)) }

func renamedTenantPrefix(name string) string { return fmt.Sprintf("%.50s-", name) }

func keepOfTenant(next, current *entity.Tenant) {
	next.Name = current.Name // see recoverTenantNames
	next.DefaultPending = next.DefaultPending && current.DefaultPending
	next.ConsentEnded = current.ConsentEnded // see recoverAccessEnded

	now := current.EffectiveSettings()
	settings := withRevision(new(*next.EffectiveSettings()), now.Revision)
	next.Settings = current.Settings
	if !bytes.Equal(encodedRecord(settings), encodedRecord(now)) {
		next.Settings = withRevision(settings, now.Revision+1)
	}
}

func takeTenant(p *planner, current, next, backup *entity.Tenant) bool {
	p.endAccessWithoutConsent(current, next)
	return p.take(tableTenants, current, next, backup)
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

	next := *current
	now := current.EffectiveSettings()
	settings := now.Stricter(backup.EffectiveSettings())
	next.Status = stricterStatus(current.Status, backup.Status)
	next.FirstUser = cmp.Or(current.FirstUser, backup.FirstUser)
	if o == rolledBack {
		next.Status = backup.Status
		*settings = *backup.EffectiveSettings()
	}
	if !o.lostChanges() {
		p.spareLogins(current, &next, settings)
	}
	if o.lostChanges() && backup.DeleteAt != 0 {
		next.DeleteAt = cmp.Or(next.DeleteAt, max(backup.DeleteAt, p.deadline(next.ID)))
	}

	settings.Revision = now.Revision
	settingsChanged := !settings.Equal(now) && !settings.Equal(withRevision(now.Stricter(now), now.Revision))
	if settingsChanged {
		next.Settings = withRevision(settings, now.Revision+1)
	}

	if o.lostChanges() { // a rollback ends no access, because it can be undone
		p.endAccessWithoutConsent(current, &next)
	}
	if !p.merged(tableTenants, current, &next, backup, o) { // it has the last operators
		next.Status = current.Status
		next.DeleteAt = current.DeleteAt
		p.merged(tableTenants, current, &next, backup, o.partial())
	}
}

func withRevision(s *entity.Settings, revision uint32) *entity.Settings {
	s.Revision = revision
	return s
}

func policyPlan() restorePlan[entity.Policy] {
	return restorePlan[entity.Policy]{
		same:    func(a, b *entity.Policy) bool { return a.Stamps.Born == b.Stamps.Born },
		lost:    restoreLostPolicy,
		deleted: restoreDeletedPolicy,
		both:    mergePolicy,
		revoked: func(p *planner, r *entity.Policy) {
			p.note(&p.plan.Kept, tablesByName[tablePolicies], r, "was deleted before the backup, but is kept")
		},
	}
}

func restoreLostPolicy(p *planner, r *entity.Policy) {
	if current := p.result.Tenant(r.Tenant).Policy(r.Name); current == nil {
		p.add(tablePolicies, r)
	} else if !p.deletedHere(tablesByName[tablePolicies], r) {
		p.addBesidePolicy(current, r)
	}
}

// restoreDeletedPolicy brings a deleted policy back, because a policy only restricts.
func restoreDeletedPolicy(p *planner, r *entity.Policy) {
	next := *r
	if p.certainlyDeletedHere(tablesByName[tablePolicies], r) {
		next.Stamps.Changed = p.now // or a later definition from before the deletion would count as the newer
	}
	restoreLostPolicy(p, &next)
}

func mergePolicy(p *planner, current, backup *entity.Policy, o order) {
	next := *backup
	enabledOnlyThere := current.Status != entity.Enabled && backup.Status == entity.Enabled

	switch {
	case !p.applies(o):
	case o == rolledBack, enabledOnlyThere:
		p.merged(tablePolicies, current, &next, backup, o)
	case o.lostChanges():
		p.addBesidePolicy(current, backup)
	default:
		p.note(&p.plan.Kept, tablesByName[tablePolicies], current, "keeps its current definition")
	}
}

// addBesidePolicy puts a lost definition of a policy in force beside the current one, because neither is known to be the
// stricter.
func (p *planner) addBesidePolicy(current, lost *entity.Policy) {
	sameRule := *lost
	sameRule.Stamps = current.Stamps
	sameRule.CreatedAt = current.CreatedAt
	sameRule.UpdatedAt = current.UpdatedAt
	sameRule.Editor = current.Editor

	next := *lost
	next.Name = fmt.Sprintf("%.40s-restored-%d", lost.Name, lost.UpdatedAt)
	next.Stamps = stamp.Set{Born: p.now} // to a site that has the original, it is a new policy

	addsRule := lost.Status == entity.Enabled && p.differs(&sameRule, current)
	if addsRule && p.result.Tenant(lost.Tenant).Policy(next.Name) == nil {
		p.addAs("is restored under this name, because the current policy differs", p.adding(tablePolicies, &next))
	}
}

func auditHoldPlan() restorePlan[entity.AuditHold] {
	return restorePlan[entity.AuditHold]{
		lost:    addLost[entity.AuditHold](tableAuditHolds),
		deleted: restoreAuditHoldInDoubt,
		both:    keepCurrent[entity.AuditHold],
		revoked: func(p *planner, r *entity.AuditHold) {
			p.note(&p.plan.Kept, tablesByName[tableAuditHolds], r, "was released before the backup, but is kept")
		},
		rename: func(r *entity.AuditHold, n int) { r.Name = fmt.Sprintf("%.50s-%d", r.Name, n) },
	}
}

func restoreAuditHoldInDoubt(p *planner, r *entity.AuditHold) {
	t := tablesByName[tableAuditHolds]
	if p.certainlyDeletedHere(t, r) {
		p.staysDeleted(t, r)
	} else { // in doubt, the audit records are kept
		p.add(tableAuditHolds, r)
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
