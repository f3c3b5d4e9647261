package backups

import (
	"slices"
	"time"

	"cryptoserve/engine/access/loss"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
)

// This file has the evidence for which unattended steps wait. None of it contacts another node or a target.

// RotationRisks reports that backups are failing, so a new key version might reach no backup. The next good backup
// ends that. A cluster that has set up no backups has no such risk.
func (s *Service) RotationRisks() loss.Risks {
	evidence := s.backupFailure()
	if evidence == "" {
		return nil
	}

	return loss.Risks{{
		Evidence: evidence,
		SafeWay:  "see 'cryptoserve backup list --runs', repair the backup target, and run 'cryptoserve backup create'",
	}}
}

// backupFailure describes how backups fail, or returns "". Unlike BackupProblem, it allows no grace period after a
// start, and counts manual backups.
func (s *Service) backupFailure() string {
	schedule := s.activeSchedule()
	manual := len(s.expectedBackups()) > 0 && s.surveys()
	usesBackups := s.config.Archive != nil && (schedule != nil || manual)
	if !usesBackups {
		return ""
	}

	attempt, success := s.lastBackups(schedule)
	switch {
	case attempt != success:
		return "the last backup failed at " + nodes.FormatMillis(attempt.At)
	case schedule != nil && success == nil:
		return "no scheduled backup has succeeded yet"
	case schedule != nil && since(success.At, s.now()) > time.Duration(schedule.EveryMinutes)*time.Minute+backupLateAfter:
		return "the next backup is overdue, and " + describeLastSuccess(success.At)
	case s.lastCheck() == nil, s.targetsPending():
		return "the latest backup has not been checked since this node started"
	case s.missingBackup() != nil:
		return "the latest backup cannot be retrieved"
	}
	return ""
}

// lastBackups returns the last finished and the last successful backup run. Either may be nil. If there is a schedule,
// only its target counts.
func (s *Service) lastBackups(schedule *entity.BackupSchedule) (attempt, success *entity.BackupRun) {
	for _, r := range s.store.View().BackupRuns() {
		finished := isRun(r, false) && !r.Pending && !backupfile.FutureDated(time.UnixMilli(r.At), s.now())
		if !finished || !s.countsFor(schedule, r) {
			continue
		}

		attempt = r
		if r.Succeeded() {
			success = r
		}
	}
	return attempt, success
}

// ErasureRisks reports that the backup targets have, or may have, writes that the cluster lacks. One of those writes may
// have canceled an erasure. Once the targets have been read after a cold start, an outage is no such risk.
func (s *Service) ErasureRisks() (risks loss.Risks) {
	if s.awaitsTargets() { // before the findings, which a survey saves first
		risks = s.surveyor.result.Load().awaitedRisks()
	}

	return append(risks, s.UnseenWriteRisks()...)
}

// UnseenWriteRisks is like ErasureRisks, but leaves out the targets that have not been read.
func (s *Service) UnseenWriteRisks() loss.Risks {
	if len(s.findingsThrough(entity.HoldUnplaced)) == 0 {
		return nil
	}

	return loss.Risks{{
		Evidence: "a backup may have writes that this cluster lacks",
		SafeWay:  "restore or dismiss that backup, as 'cryptoserve status' describes",
	}}
}

const (
	safeWayToReadTarget = "make the backup target readable, or remove it from backup.targets if it is lost"
	safeWayToReachNode  = "start that node, or remove it with 'cryptoserve cluster remove NODE' if it is lost"
)

// awaitedRisks describes an incomplete check of the targets.
func (v *survey) awaitedRisks() loss.Risks {
	if len(v.awaited) > 0 {
		return slices.Clone(v.awaited)
	}

	return loss.Risks{{
		Evidence: "the backup targets have not been read since this node started",
		SafeWay:  "wait for the check of the backup targets",
	}}
}

// unreadRisks describes the places in coverage.unread.
func unreadRisks(places []string) (risks loss.Risks) {
	for _, place := range places {
		safeWay := safeWayToReadTarget
		if place == unreachableDirectory {
			safeWay = safeWayToReachNode
		}
		risks = append(risks, unreadRisk(place, safeWay))
	}
	return risks
}

func unreadRisk(place, safeWay string) loss.Risk {
	return loss.Risk{Evidence: "the check for lost writes cannot read " + place, SafeWay: safeWay}
}
