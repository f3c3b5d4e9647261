package backups

import (
	"fmt"
	"slices"
	"time"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
)

// futureAlertDuration is how long the warning about a future-dated backup stays active. The period starts at the next
// correctly dated backup.
const futureAlertDuration = 24 * time.Hour

// BackupStatus is what this node has verified about the cluster's backups.
type BackupStatus struct {
	Scheduled bool // backups are created automatically
	Expected  bool // a backup has been recorded
	// Checked reports whether this node has checked the backup target. It stays false if only other nodes have the
	// target configured.
	Checked bool
	Latest  time.Time // time of the latest retrievable backup; zero if none
	OnHost  bool      // the target is a directory on the host's own disk
	// MissingTarget is the name of the schedule's target if this node lacks it.
	MissingTarget string
	// Warnings lists conditions that require operator action but do not degrade the node. For conditions that degrade
	// it, see BackupProblem.
	Warnings []nodes.Problem
}

// BackupStatus reports the result of the last check of the backup targets, and warns if keys in use are missing from
// the latest backup. It does not contact other nodes or targets.
func (s *Service) BackupStatus() BackupStatus {
	result := s.lastCheck()
	status := BackupStatus{Scheduled: s.activeSchedule() != nil, Expected: result == nil || result.expected != nil}
	if schedule := s.activeSchedule(); schedule != nil {
		if _, err := s.target(schedule.Target); err != nil {
			status.MissingTarget = schedule.Target
		}
	}
	if status.Checked = result != nil && !result.skipped; status.Checked {
		if status.OnHost = result.onHost; result.latest != nil {
			status.Latest = time.UnixMilli(result.latest.At)
		}
		if t := s.missingBackup(); t != nil && !unusable(result.problem) {
			status.Warnings = append(status.Warnings, *t)
		}
		if n := s.keysNotBackedUp(result); n > 0 {
			status.Warnings = append(status.Warnings, s.keysNotBackedUpWarning(n, result.unchecked))
		}
	}
	if t := futureDatedWarning(s.store.View().BackupRuns(), s.now()); t != nil {
		status.Warnings = append(status.Warnings, *t)
	}
	return status
}

// noBackups is the check result for a cluster that has not recorded any backup.
var noBackups = &checkResult{}

// lastCheck returns the result of the last check of the backup targets. It returns nil if the cluster has recorded a
// backup but this node has not checked one yet.
func (s *Service) lastCheck() *checkResult {
	if len(s.expectedBackups()) == 0 {
		return noBackups
	}
	if result := s.checker.result.Load(); result != nil && result.expected != nil {
		return result
	}
	return nil
}

// missingBackup returns a Problem if the last check could not retrieve the latest backup. It returns nil if the check
// succeeded or a newer backup has been created since.
func (s *Service) missingBackup() *nodes.Problem {
	result := s.checker.result.Load()
	if result == nil || result.problem == nil {
		return nil
	}
	if expected := s.expectedBackups(); len(expected) == 0 || expected[0].ID != result.expected.ID {
		return nil
	}
	return &nodes.Problem{
		Code: "backup-missing", Detail: "The latest backup, from " + nodes.FormatMillis(result.expected.At) + ", cannot be retrieved.",
		Reason: readProblem(result.problem),
		NextStep: "Run 'cryptoserve backup list' to see the cause. Mount the share or repair the target, then run " +
			"'cryptoserve backup create'.",
	}
}

func (s *Service) keysNotBackedUpWarning(n, unchecked int) nodes.Problem {
	t := nodes.Problem{
		Code: "keys-not-backed-up", Reason: fmt.Sprintf("the latest retrievable backup lacks %d of the keys in use", n),
		Detail: "Some keys in use have not been backed up. Data encrypted with them is unrecoverable if the " +
			"cluster is lost.",
		NextStep: "Run 'cryptoserve backup create'. To schedule backups, see 'cryptoserve backup schedule --help'.",
	}
	if unchecked > 0 {
		t.Reason = fmt.Sprintf("the check stopped after %d unreadable backups, and skipped %d more", maxCheckReads, unchecked)
		t.Detail = "The newest backups cannot be read, and older ones were not checked. The keys in use may have no backup."
	}

	if s.activeSchedule() != nil {
		t.NextStep = "New keys are backed up automatically within about 15 minutes. To back them up now, run " +
			"'cryptoserve backup create'."
	}
	return t
}

// futureDatedWarning reports a backup with a timestamp in the future.
func futureDatedWarning(runs []*entity.BackupRun, now time.Time) *nodes.Problem {
	for _, r := range slices.Backward(runs) {
		switch created := time.UnixMilli(r.At); {
		case !isRun(r, false) || !r.Succeeded():
		case backupfile.FutureDated(created, now):
			return &nodes.Problem{
				Code: "backup-future-dated", Detail: "A backup is dated " + nodes.FormatMillis(r.At) + ", which is in the future.",
				NextStep: "Check the clock of every node. Backups are ordered by their Raft index, and the schedule " +
					"continues. This warning clears one day after the next backup.",
			}
		case now.Sub(created) > futureAlertDuration:
			return nil
		}
	}
	return nil
}
