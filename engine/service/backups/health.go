package backups

import (
	"cmp"
	"fmt"
	"time"

	"cryptoserve/engine/service/nodes"
)

// backupLateAfter is the grace period after which a scheduled run is reported as overdue.
const backupLateAfter = 15 * time.Minute

// BackupProblem returns a Problem if the last automatic backup or restore rehearsal failed, the latest backup is lost,
// or the next run is overdue. Otherwise it returns nil. It does not contact other nodes or backup targets.
func (s *Service) BackupProblem() *nodes.Problem {
	var lost *nodes.Problem
	if result := s.checker.result.Load(); result != nil && unusable(result.problem) {
		lost = s.missingBackup()
	}
	schedule := s.nodes.BackupSchedule()
	if schedule == nil {
		return lost
	}
	return cmp.Or(s.runProblem(false, schedule.EveryMinutes), lost, s.runProblem(true, schedule.RehearseMinutes))
}

func (s *Service) runProblem(rehearse bool, minutes uint32) *nodes.Problem {
	const next = "Run 'cryptoserve backup list --runs' to see recent attempts and their errors."
	if minutes == 0 {
		return nil
	}
	what := "backup"
	if rehearse {
		what = "restore rehearsal"
	}
	now := s.now()
	h := s.summarizeRuns(rehearse, now)
	if h.failed != nil {
		return &nodes.Problem{
			Code: "backup-failed", Detail: fmt.Sprintf("The last scheduled %s failed at %s; %s.", what, nodes.FormatMillis(h.failed.At), describeLastSuccess(h.lastSuccess)), NextStep: next,
			Reason: h.failed.Failed,
		}
	}
	expected := time.UnixMilli(cmp.Or(h.lastSuccess, h.first)).Add(time.Duration(minutes) * time.Minute)
	if expected.Before(s.started) && s.started.UnixMilli() <= now.UnixMilli() {
		expected = s.started // allow time to catch up after a restart
	}
	if h.first == 0 || now.Sub(expected) < backupLateAfter || since(h.pending, now) < backupTimeout {
		return nil
	}
	return &nodes.Problem{Code: "backup-late", Detail: fmt.Sprintf("The next scheduled %s is overdue; %s.", what, describeLastSuccess(h.lastSuccess)), NextStep: next}
}

func describeLastSuccess(good int64) string {
	if good == 0 {
		return "none has succeeded yet"
	}
	return "the last success was at " + nodes.FormatMillis(good)
}

func (s *Service) firstProblem() *nodes.Problem {
	if list := s.HistoryFindings(); len(list) > 0 {
		return &list[0]
	}
	return s.BackupProblem()
}

// BackupSummary describes the scheduled backups for the cluster status.
func (s *Service) BackupSummary() string {
	if t := s.firstProblem(); t != nil {
		return t.String()
	}
	switch status := s.BackupStatus(); {
	case !status.Scheduled && (!status.Expected || len(status.Warnings) == 0):
		return "not scheduled; see 'cryptoserve backup schedule --help'"
	case len(status.Warnings) > 0:
		return status.Warnings[0].String()
	case !status.Checked:
		return "scheduled; this node has not checked the target"
	case status.Latest.IsZero():
		return "on schedule; " + describeLastSuccess(0)
	default:
		return "on schedule; " + describeLastSuccess(status.Latest.UnixMilli())
	}
}
