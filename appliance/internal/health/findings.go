package health

import (
	"fmt"
	"time"

	"cryptoserve/appliance/finding"
	"cryptoserve/engine/audit/sink"
	"cryptoserve/engine/clock"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/membership"
	"cryptoserve/engine/service/nodes"
)

const (
	// A sink is reported as behind if delivery has failed for maxSinkOutage or its oldest undelivered record is older
	// than maxSinkLag.
	maxSinkOutage = 2 * time.Minute
	maxSinkLag    = 15 * time.Minute
)

// SinkFindings returns findings for the audit sinks that are behind or have permanently missed records.
func SinkFindings(sinks []sink.Status, now time.Time) (list []*nodes.Problem) {
	olderThan := func(at time.Time, limit time.Duration) bool { return !at.IsZero() && now.Sub(at) > limit }

	for i := range sinks {
		s := &sinks[i]

		// A restart resets Failing, but the oldest undelivered record still shows the length of the outage.
		overdue := olderThan(s.Failing, maxSinkOutage) || olderThan(s.Oldest, maxSinkOutage)
		outage := overdue && !s.Failing.IsZero()
		if outage || olderThan(s.Oldest, maxSinkLag) {
			t := &nodes.Problem{
				Code:   "audit-sink-behind",
				Detail: fmt.Sprintf("The audit sink %s is %d records behind", s.Name, s.Waiting),
				NextStep: "Check the collector and the network path to it. See the node's log for the cause. " +
					"Undelivered records remain in the audit log.",
			}
			if !s.Oldest.IsZero() {
				t.Detail += ", the oldest from " + formatMinute(s.Oldest)
			}
			if outage {
				t.Detail += "; delivery has been failing since " + formatMinute(s.Failing)
			}
			t.Detail += "."
			list = append(list, t)
		}
		if s.Lost.Records > 0 {
			list = append(list, &nodes.Problem{
				Code: "audit-sink-gap", Detail: fmt.Sprintf("%d audit records (%d to %d) were deleted before sink "+
					"%s delivered them.",
					s.Lost.Records, s.Lost.First, s.Lost.Last, s.Name),
				NextStep: "If the collector needs these records, send them from a copy of the audit log. Restart the node " +
					"to clear this finding.",
			})
		}
		if s.Rejected.Records > 0 {
			list = append(list, &nodes.Problem{
				Code: "audit-sink-gap", Detail: fmt.Sprintf("The collector of sink %s rejected %d audit records "+
					"(%d to %d) and received only their sequence numbers and hashes.",
					s.Name, s.Rejected.Records, s.Rejected.First, s.Rejected.Last),
				NextStep: "See the node's log for the collector's response; often the collector's message size " +
					"limit must be raised to 300 KB. 'cryptoserved audit print' shows the records. " +
					"Restart the node to clear this finding.",
			})
		}
	}
	return list
}

// BackupFindings returns the backup findings that do not change the node's state to degraded. A development node
// reports none until backups are used on it.
func BackupFindings(s backups.BackupStatus, dev bool) (list []finding.Finding) {
	if dev && !s.Scheduled && !s.Expected {
		return nil
	}
	for _, t := range s.Warnings {
		list = append(list, finding.Finding{Code: t.Code, Detail: t.Detail, NextStep: t.NextStep})
	}
	switch {
	case dev:
	case !s.Scheduled:
		list = append(list, finding.Finding{
			Code:     "backup-unscheduled",
			Detail:   "No backups are scheduled, so new keys are not backed up automatically.",
			NextStep: "Configure backup.targets, then run 'cryptoserve backup schedule --every 1h --target NAME'.",
		})
	case s.MissingTarget != "":
		list = append(list, finding.Finding{
			Code:   "backup-target-missing",
			Detail: "This node lacks the backup target " + s.MissingTarget + ", so it cannot take the scheduled backups.",
			NextStep: "Add a target with that name to backup.targets in this node's configuration file. For a share, also " +
				"mount it and add its parent to ReadWritePaths= with 'systemctl edit cryptoserve'. Then restart the node.",
		})
	case s.OnHost:
		list = append(list, finding.Finding{
			Code:   "backup-on-host",
			Detail: "Scheduled backups are stored on the node's own disk and would be lost with it.",
			NextStep: "If the target is a network share, mount it. Otherwise add a share or bucket to backup.targets and " +
				"run 'cryptoserve backup schedule --target NAME'.",
		})
	}
	return list
}

// BackupTimes returns the creation time of the latest retrievable backup and the time of the last successful restore
// rehearsal. A zero time means never. Until the backup target has been checked, the times come from the recorded backup
// runs.
func BackupTimes(s backups.BackupStatus, runs []*entity.BackupRun) (made, rehearsed time.Time) {
	if made, rehearsed = lastBackups(runs); s.Checked {
		made = s.Latest
	}
	return made, rehearsed
}

// lastBackups returns the times of the last successful backup and rehearsal. Zero means never.
func lastBackups(runs []*entity.BackupRun) (made, rehearsed time.Time) {
	for _, run := range runs {
		switch {
		case !run.Succeeded() || run.Restore:
		case run.Rehearse:
			rehearsed = time.UnixMilli(run.At)
		default:
			made = time.UnixMilli(run.At)
		}
	}
	return made, rehearsed
}

// describeMembers summarizes the cluster's members. status is nil while their status is unknown.
func describeMembers(status *membership.ClusterStatus, members []*entity.Member) string {
	nodes := 0
	for _, m := range members {
		if m.Primary() {
			nodes++
		}
	}
	switch {
	case nodes <= 1:
		return "Single node, no failure tolerance."
	case status == nil:
		return fmt.Sprintf("%d nodes; the status of the other nodes is unknown.", nodes)
	case status.Quorum.Voters <= 1:
		return fmt.Sprintf("1 of %d nodes is a voter, no failure tolerance.", nodes)
	default:
		return fmt.Sprintf("%d nodes serving, failure tolerance %d.", status.Quorum.Healthy, max(status.Quorum.Spare(), 0))
	}
}

// Describe summarizes a healthy node. status is nil while the status of the members is unknown.
func Describe(
	status *membership.ClusterStatus, members []*entity.Member, backupStatus backups.BackupStatus, runs []*entity.BackupRun,
) string {
	text := describeMembers(status, members)
	if !backupStatus.Checked {
		return text + " This node has not checked the latest backup."
	}
	made, rehearsed := BackupTimes(backupStatus, runs)
	if made.IsZero() {
		return text + " No backup exists."
	}
	text += " Last backup " + formatMinute(made)
	if rehearsed.IsZero() {
		return text + ", no restore rehearsal."
	}
	return text + ", last restore rehearsal " + formatMinute(rehearsed) + "."
}

func formatMinute(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }

// UntrustedClock returns the finding to report when the clock guard does not trust the system clock.
func UntrustedClock(r clock.Reading) *nodes.Problem {
	return &nodes.Problem{
		Code: "clock-untrusted",
		Detail: fmt.Sprintf("The clock is not trusted: it reads %s, but the node's reference time, "+
			"which is based on its uptime, is %s. Until this "+
			"is resolved, scheduled key rotations, the renewal of the KMIP server certificate and the deletion of keys, "+
			"secrets, tenants and audit records are delayed: they fall due by the earlier of the two times. No backups are pruned.",
			formatMinute(r.Wall), formatMinute(r.Reference)),
		NextStep: "Correct the host's clock. If it is already correct, for example after a long outage or a restore, " +
			"run 'cryptoserve cluster confirm-clock'.",
	}
}

// DescribeBacklog returns a sentence to append to the status summary, or "" if no background work is pending. The
// summary needs no login, so it gives only totals.
func DescribeBacklog(backlog []nodes.Backlog) string {
	pending, delayed, waiting := 0, 0, 0
	for _, b := range backlog {
		pending, delayed = pending+b.Pending, delayed+b.Delayed
		waiting += b.Waiting
	}

	if waiting == 0 {
		return describePending(pending, delayed)
	}
	return describePending(pending, delayed) +
		fmt.Sprintf(" Tasks that wait to prevent a loss: %d; 'cryptoserve cluster status' says why.", waiting)
}

func describePending(pending, delayed int) string {
	switch {
	case pending == 0:
		return ""
	case delayed == 0:
		return fmt.Sprintf(" Background tasks: %d pending.", pending)
	default:
		return fmt.Sprintf(" Background tasks: %d pending, including %d that failed; see this node's log.", pending, delayed)
	}
}
