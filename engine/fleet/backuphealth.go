package fleet

import (
	"cmp"
	"fmt"
	"time"
)

// backupLateAfter is the grace period after which a scheduled run is reported as overdue.
const backupLateAfter = 15 * time.Minute

// BackupProblem returns a Problem if the last automatic backup or restore rehearsal failed, the latest backup is lost,
// or the next run is overdue. Otherwise it returns nil. It does not contact other nodes or backup targets.
func (f *Fleet) BackupProblem() *Problem {
	var lost *Problem
	if result := f.checker.result.Load(); result != nil && unusable(result.problem) {
		lost = f.missingBackup()
	}
	s := f.schedule()
	if s == nil {
		return lost
	}
	return cmp.Or(f.runProblem(false, s.EveryMinutes), lost, f.runProblem(true, s.RehearseMinutes))
}

func (f *Fleet) runProblem(rehearse bool, minutes uint32) *Problem {
	const next = "Run 'cryptoserve backup list --runs' to see recent attempts and their errors."
	if minutes == 0 {
		return nil
	}
	what := "backup"
	if rehearse {
		what = "restore rehearsal"
	}
	now := f.now()
	h := f.summarizeRuns(rehearse, now)
	if h.failed != nil {
		return &Problem{
			Code: "backup-failed", Detail: fmt.Sprintf("The last scheduled %s failed at %s; %s.", what, formatMillis(h.failed.At), describeLastSuccess(h.lastSuccess)), NextStep: next,
			Reason: h.failed.Failed,
		}
	}
	expected := time.UnixMilli(cmp.Or(h.lastSuccess, h.first)).Add(time.Duration(minutes) * time.Minute)
	if expected.Before(f.started) && f.started.UnixMilli() <= now.UnixMilli() {
		expected = f.started // allow time to catch up after a restart
	}
	if h.first == 0 || now.Sub(expected) < backupLateAfter || since(h.pending, now) < backupTimeout {
		return nil
	}
	return &Problem{Code: "backup-late", Detail: fmt.Sprintf("The next scheduled %s is overdue; %s.", what, describeLastSuccess(h.lastSuccess)), NextStep: next}
}

func describeLastSuccess(good int64) string {
	if good == 0 {
		return "none has succeeded yet"
	}
	return "the last success was at " + formatMillis(good)
}

// backupSummary describes the scheduled backups for the cluster status.
func (f *Fleet) backupSummary() string {
	if t := f.BackupProblem(); t != nil {
		return t.String()
	}
	switch s := f.BackupStatus(); {
	case !s.Scheduled && (!s.Expected || len(s.Warnings) == 0):
		return "not scheduled; see 'cryptoserve backup schedule --help'"
	case len(s.Warnings) > 0:
		return s.Warnings[0].String()
	case !s.Checked:
		return "scheduled; this node has not checked the target"
	case s.Latest.IsZero():
		return "on schedule; " + describeLastSuccess(0)
	default:
		return "on schedule; " + describeLastSuccess(s.Latest.UnixMilli())
	}
}
