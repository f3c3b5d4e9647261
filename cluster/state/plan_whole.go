package state

import (
	"fmt"
	"slices"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/diff"
	"cryptoserve/engine/record/entity"
)

// Where only the backup has changed a record, a restore takes it whole. This file does that for every kind with stamps,
// and reports the lost writes that do not come back. A kind declares only its exceptions; see recovery.

// recoveredWhole is the plan's text for such a record.
const recoveredWhole = "takes the changes that were lost"

// planBoth plans a record that differs between the two states.
func (r *restorePlan[R]) planBoth(p *planner, t *table, current, backup *R) {
	here := t.stampsOf(current)
	there := t.stampsOf(backup)
	o := p.orderOf(here, there)

	p.absorbing(t, current, there, o, func() {
		// A rollback is the cluster's own change, although it leaves no stamp.
		changedOnlyThere := t.hasStamps && o == backupNewer && !here.RolledBack
		if changedOnlyThere && r.takeWhole(p, current, backup) {
			return
		}
		r.both(p, current, backup, o)
	})

	lostRollback := p.unseen && here.Last() == there.Last() && (here.RolledBack || there.RolledBack)
	hasLostWrites := t.hasStamps && (o.lostChanges() || lostRollback)
	if hasLostWrites && p.retry != nil {
		p.reviews = append(p.reviews, func() { r.noteLostHalf(p, t, backup, o) })
	}

	unordered := o == backupOlder && p.isReused(there.Changed)
	if unordered && p.retry != nil {
		p.reviews = append(p.reviews, func() { r.noteUnordered(p, t, backup) })
	}

	if p.retry != nil {
		p.reviews = append(p.reviews, func() {
			if now := r.counterpart(p.txn, t, backup); now != nil {
				p.noteDeletedParts(t, now, backup, o)
			}
		})
	}
}

// wholeCopy returns the backup's version of a record with the cluster's bookkeeping.
func (r *restorePlan[R]) wholeCopy(p *planner, current, backup *R) *R {
	next := r.kind.withStamps(backup, r.kind.stampsOf(current)).(*R)
	if at := r.kind.deadlineOf(next); at != nil && *at != 0 {
		if now := *r.kind.deadlineOf(current); now >= *at {
			*at = now
		} else {
			tenant, _ := r.kind.ownerOf(next)
			*at = max(*at, p.deadline(tenant))
		}
	}

	if r.keep != nil {
		r.keep(next, current)
	}
	return next
}

func (r *restorePlan[R]) takeWhole(p *planner, current, backup *R) bool {
	next := r.wholeCopy(p, current, backup)
	if r.whole != nil {
		return r.whole(p, current, next, backup)
	}
	return p.take(r.kind.name, current, next, backup)
}

// take writes a record that only the backup has changed, together with any further writes. It returns false if that is
// impossible even after all other records are restored.
func (p *planner) take(table string, current, next, backup any, with ...write) bool {
	t := tablesByName[table]
	text := recoveredWhole
	at := t.deadlineOf(next)
	gainsDeadline := at != nil && *at != 0 && *t.deadlineOf(current) == 0
	if gainsDeadline && table != tableSecrets {
		text = scheduledAsInBackup
	}

	switch w := p.changing(table, current, next, t.stampsOf(backup), backupNewer); {
	case w.next == nil:
	case p.step(append(with, w)...):
		p.noteChange(w, text)
	default:
		return p.postpone()
	}
	return true
}

// postpone plans the current record again after all others. It returns false if this is already that attempt.
func (p *planner) postpone() bool {
	if p.retry != nil {
		p.retries = append(p.retries, p.retry)
	}
	return p.retry != nil
}

// lostOnlyDeletions reports whether the cluster forked just before deletions, which protocol version 5 does not count.
func (p *planner) lostOnlyDeletions(here, there *history) bool {
	mayHideDeletions := slices.Contains(here.Seen, there.Now) && !p.backup.Cluster().Since6()
	return mayHideDeletions && p.source.Difference(p.cluster.View).LostChanges &&
		!markedDeleted(p.cluster.txn, "", p.recoveryID())
}

// deletedOnlyThere reports whether the backup's state has deleted a record, and had seen all of its changes.
func (p *planner) deletedOnlyThere(t *table, record any) bool {
	if tenant := t.tenantOf(record); tenant != "" && p.backup.Tenant(tenant).Record() == nil {
		return false // the tenant's deletion can still be canceled
	}

	deleted, _ := p.backup.deleted(t, record)
	return deleted && p.unseen && p.backup.sawChange(t.stampsOf(record).Last())
}

// takeDeletion applies the lost deletion of a record that the backup lacks, and reports whether it did.
func (p *planner) takeDeletion(t *table, record any) bool {
	if !t.deletable(p.txn) || !p.deletedOnlyThere(t, record) {
		return false
	}

	w := write{table: t, old: record}
	if !p.step(w) {
		return false
	}

	p.noteChange(w, "was deleted before the backup and is deleted")
	return true
}

// noteLostDeletion reports a record that remains although the backup's state has deleted it.
func (p *planner) noteLostDeletion(t *table, record any) {
	switch {
	case p.isReused(t.stampsOf(record).Born):
		p.review(t, record, "is not in the backup, and is either newer or was deleted; enable it or delete it again")
	case p.unseen:
		p.reviews = append(p.reviews, func() {
			p.note(&p.plan.Skipped, t, record, "still exists, although it was deleted before the backup; delete it again")
		})
	}
}

// noteLostHalf reports how a record with lost changes still differs from the backup.
func (r *restorePlan[R]) noteLostHalf(p *planner, t *table, backup *R, o order) {
	now := r.counterpart(p.txn, t, backup)
	if now == nil {
		return
	}
	if r.erased != nil && r.erased(backup) {
		return
	}

	if want := r.wholeCopy(p, now, backup); p.differs(now, want) {
		p.noteDifference(t, now, want, o)
	}
}

func (p *planner) noteDifference(t *table, now, want any, o order) {
	text := "; repeat the lost changes that you need"
	switch undecided := p.isUndecided(now); {
	case undecided && o == backupNewer:
		text = " and " + awaitsChoice
	case undecided: // a choice does not settle what both sides changed
		text = "; the rotation " + awaitsChoice + ", but repeat any other lost changes that you need"
	case p.onlyHasNewerVersion(now, want):
		text = ": the cluster's newer version stays current"
	}

	p.report(&p.plan.Skipped, entity.PlanRepeat, t, now, "differs from the backup"+text,
		diff.Of([]command.Write{{Old: now, New: want}})...)
}

// recoveryID marks, in the table of tombstones, a backup whose lost writes this cluster has recovered. The backup is an
// ancestor from then on, but repeating its restore must still revive nothing.
func (p *planner) recoveryID() string {
	return fmt.Sprintf("=%x/%x", p.origin, p.source.Digest[:16])
}

// revives reports whether the restore brings back a user, application or policy that the cluster has deleted. A
// recovery of lost writes does so only in doubt.
func (p *planner) revives(t *table, record any) bool {
	recovers := p.Recovers || p.unseen || markedDeleted(p.cluster.txn, "", p.recoveryID())
	return p.RollBack || !recovers || !p.certainlyDeletedHere(t, record)
}

// noteNeverRestored counts the lost records of the kinds that no restore copies, and reports the lost settings of the
// cluster record.
func (p *planner) noteNeverRestored() {
	cluster := tablesByName[tableCluster]
	here := p.cluster.Cluster()
	there := p.backup.Cluster()
	if !p.unseen || here == nil || there == nil {
		return
	}

	for _, kind := range []struct{ table, plural string }{
		{tableSessions, "sessions and service user credentials"},
		{tableRefresh, "refresh tokens"},
		{tableTokens, "login and child tokens"},
		{tableInvitations, "invitations"},
		{tableDevices, "device logins"},
		{tableApprovals, "pending approval requests"},
		{tableSettingsRequests, "pending settings changes"},
		{tableImports, "pending key imports"},
		{tableMasterKeys, "unfinished master key rotations"},
		{tableMembers, "members"},
	} {
		if kind.table == tableMembers && here.ID != there.ID {
			continue
		}
		if n := p.countNeverRestored(tablesByName[kind.table]); n > 0 {
			p.note(&p.plan.Skipped, cluster, here, fmt.Sprintf("does not get the backup's %s (%d)", kind.plural, n))
		}
	}

	want := *here
	want.Backups = there.Backups
	want.TwoPeople = there.TwoPeople
	sameApprovers := here.Approvers != nil && there.Approvers != nil &&
		slices.Equal(here.Approvers.Users, there.Approvers.Users)
	if !sameApprovers {
		want.Approvers = there.Approvers
	}

	if p.differs(here, &want) {
		p.noteDifference(cluster, here, &want, diverged)
	}
}

func (p *planner) countNeverRestored(t *table) (n int) {
	for record := range allRecords(p.backup.txn, t.name) {
		copied := t.class.restored() && t.plan().fromBackup(p.fork, record) != nil
		if !copied && find(p.txn, t, record) == nil && !p.deletedHere(t, record) {
			n++
		}
	}
	return n
}
