package backups

import (
	"context"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

const (
	runTimeLayout = "20060102t150405.000z"
	// triggerInterval is the minimum time between two triggered backups. A triggered backup is an automatic backup
	// outside the schedule, for example after new keys were created.
	triggerInterval = 15 * time.Minute
)

// newRun returns the record of a backup, rehearsal or restore that starts now. Its ID sorts after the IDs of all
// recorded runs even if the clock has stepped back, so sorting by ID gives the order in which the runs started.
func (s *Service) newRun(dest *BackupTarget) *entity.BackupRun {
	now := s.now().UTC()
	stamp := now.Truncate(time.Millisecond)
	if runs := s.store.View().BackupRuns(); len(runs) > 0 {
		text, _, _ := strings.Cut(strings.TrimPrefix(runs[len(runs)-1].ID, "run_"), "_")
		if last, err := time.Parse(runTimeLayout, text); err == nil && !stamp.After(last) {
			stamp = last.Add(time.Millisecond)
		}
	}
	return &entity.BackupRun{
		ID: "run_" + stamp.Format(runTimeLayout) + "_" + usecase.RandomID(), Target: dest.Name, Node: s.nodes.ID,
		At: now.UnixMilli(),
	}
}

// isRun reports whether r is a rehearsal (if rehearse is true) or a backup (if it is false). Restores match neither.
func isRun(r *entity.BackupRun, rehearse bool) bool { return r.Rehearse == rehearse && !r.Restore }

// runHistory summarizes the recorded backup runs or rehearsal runs. Times are Unix milliseconds; 0 means never.
type runHistory struct {
	first       int64 // start of the oldest run
	lastSuccess int64 // last successful run, excluding triggered runs
	lastAttempt int64 // last run, excluding successful triggered runs
	triggered   int64 // last triggered run
	pending     int64 // last run still in progress
	// failed is the last automatic run if that run failed and none has succeeded since. The retryDelay field is the
	// backoff before the next attempt.
	failed     *entity.BackupRun
	retryDelay time.Duration
}

// summarizeRuns builds the history of backups or, if rehearse is set, of rehearsals. It ignores runs with a timestamp
// in the future, because they would suspend the schedule until that time.
func (s *Service) summarizeRuns(rehearse bool, now time.Time) runHistory {
	h := runHistory{retryDelay: backupRetry / 2}
	for _, r := range s.store.View().BackupRuns() {
		if !isRun(r, rehearse) || backupfile.FutureDated(time.UnixMilli(r.At), now) {
			continue
		}
		if h.first == 0 {
			h.first = r.At
		}
		if r.Triggered {
			h.triggered = r.At
		}
		if !r.Triggered || !r.Succeeded() {
			h.lastAttempt = r.At
		}
		switch {
		case r.Pending && r.Node == s.nodes.ID && r.ID != s.runs.claimed.Load(): // interrupted by a restart
		case r.Pending:
			h.pending = r.At
		case r.Succeeded():
			if h.failed, h.retryDelay = nil, backupRetry/2; !r.Triggered {
				h.lastSuccess = r.At
			}
		default:
			if h.retryDelay = min(2*h.retryDelay, maxBackupRetry); r.Scheduled {
				h.failed = r
			}
		}
	}
	h.retryDelay = max(h.retryDelay, backupRetry)
	return h
}

func since(milliseconds int64, now time.Time) time.Duration {
	return now.Sub(time.UnixMilli(milliseconds))
}

// due reports whether a scheduled run is due. All of these conditions must hold:
//
//   - The schedule's interval has elapsed since the last success.
//   - The retry delay has elapsed since the last attempt.
//   - No run is in progress.
func (h runHistory) due(minutes uint32, now time.Time) bool {
	every := time.Duration(minutes) * time.Minute
	return minutes > 0 && since(h.lastSuccess, now) >= every && since(h.lastAttempt, now) >= min(h.retryDelay, every) &&
		since(h.pending, now) >= backupTimeout
}

// triggerDue reports whether an unscheduled backup is due. Possible reasons are that a key in use is not in any
// retrievable backup, the latest backup was lost, or the last attempt failed.
func (s *Service) triggerDue(h runHistory, now time.Time) bool {
	if s.activeSchedule() == nil || since(h.triggered, now) < triggerInterval || since(h.pending, now) < backupTimeout {
		return false
	}
	if h.failed != nil {
		return since(h.lastAttempt, now) >= max(h.retryDelay, triggerInterval)
	}
	result := s.lastCheck()
	return result != nil && !result.skipped && (unusable(result.problem) || s.keysNotBackedUp(result) > 0)
}

// claimDirectory checks the marker file of a directory target before a backup is written to it. The marker
// distinguishes the real target from the empty mount point of an unmounted share.
func (s *Service) claimDirectory(ctx context.Context, dest *BackupTarget, run *entity.BackupRun) error {
	d, ok := dest.Storage.(*backupfile.Directory)
	view := s.store.View()
	cluster := view.Cluster()
	if !ok || cluster == nil {
		return nil
	}
	created, err := d.Claim(ctx, backupfile.History{
		Mounted: slices.Contains(cluster.MountedTargets, dest.Name),
		UsedHere: slices.ContainsFunc(view.BackupRuns(), func(r *entity.BackupRun) bool {
			return isRun(r, false) && r.Succeeded() && r.Target == dest.Name && r.Node == s.nodes.ID
		}),
	})
	if created {
		s.log.Info("marked directory as backup target", "target", dest.Name, "place", d.String())
	}
	if err == nil {
		run.Mounted, err = d.Mounted(ctx)
	}
	return err
}
