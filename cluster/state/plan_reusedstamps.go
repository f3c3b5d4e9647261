package state

import (
	"slices"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/diff"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
)

// Before protocol version 7, a cluster whose disks were rolled back gave its new writes the stamps of the lost ones. So
// does one that resumes from a memory snapshot. Nothing orders those writes, so the plan leaves them to the operator.

// rewoundHistory returns the ID of the history that the cluster has continued from an earlier point, if the two history
// records show that, and otherwise 0.
func rewoundHistory(here, there *history) uint64 {
	backup := there.vector()
	backupIsAhead := backup.Covers(stamp.Stamp{History: here.Now.History, Count: here.Restore})
	upgradeWasLost := here.Upgrade.IsZero() && there.Upgrade.History == here.Now.History
	if backupIsAhead || upgradeWasLost {
		return here.Now.History
	}

	// A history ends with its upgrade, so all states that include the upgrade agree about that end.
	old := here.Upgrade.History
	pastTheEnd := stamp.Stamp{History: old, Count: here.Upgrade.Count + 1}
	continuedThere := backup.Covers(pastTheEnd) && !here.vector().Covers(pastTheEnd)
	renewedTwice := there.UpgradeID != here.UpgradeID && !there.awaitsRenewal()
	upgradedTwice := there.Upgrade.History == old && (there.Upgrade != here.Upgrade || renewedTwice)
	if continuedThere || upgradedTwice {
		return old
	}
	return 0
}

// noteReusedStamps sets p.reused in a rehearsal, and warns of it.
func (p *planner) noteReusedStamps(here, there *history) {
	if p.emit != nil {
		return
	}

	// Once the cluster's count has passed the backup's, only the records reveal the rollback.
	p.reused = p.backup.rewound
	if p.reused == 0 && p.mayMaskBackup(here, there) {
		if d := p.source.Difference(p.cluster.View); d.LostChanges || d.LostKeys {
			p.reused = there.Now.History
		}
	}

	if p.reused != 0 {
		p.warn(&p.plan.Skipped, tablesByName[tableCluster], p.cluster.Cluster(), "was rolled back before protocol "+
			"version 7 or from a memory snapshot, so the restore cannot order its later changes against the backup's; "+
			"repeat the revocations that this plan lists, and check the current versions of secrets")
	}
}

// mayMaskBackup reports whether the backup belongs to the history that the cluster used before protocol version 7,
// although the cluster has no record of creating it.
func (p *planner) mayMaskBackup(here, there *history) bool {
	created := func(r *entity.BackupRun) bool { return createdBackup(r) && r.Digest == p.source.Digest }
	sameHistory := !there.Now.IsZero() && there.Now.History == here.Upgrade.History
	return sameHistory && !slices.ContainsFunc(p.cluster.BackupRuns(), created)
}

// isReused reports whether the two states may have given a stamp to different writes.
func (p *planner) isReused(write stamp.Stamp) bool {
	return p.reused != 0 && (write.History == p.reused || write.History == restoresOf(p.reused))
}

// noteUnordered reports a record whose change in the backup only appears to be one that the cluster has seen.
func (r *restorePlan[R]) noteUnordered(p *planner, t *table, backup *R) {
	now := r.counterpart(p.txn, t, backup)
	if now == nil {
		return
	}

	want := r.wholeCopy(p, now, backup)
	sameChange := t.stampsOf(now).Last() == t.stampsOf(backup).Last()
	if sameChange && !p.differs(now, want) {
		return
	}

	p.report(&p.plan.Skipped, entity.PlanRepeat, t, now, "has a change in the backup that may be newer; repeat it if "+
		"it is a revocation", diff.Of([]command.Write{{Old: now, New: want}})...)
}
