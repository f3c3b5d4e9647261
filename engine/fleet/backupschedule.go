package fleet

import (
	"context"
	"errors"
	"slices"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/backup"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

const (
	// backupRetry is the delay before a failed scheduled backup or rehearsal is retried. It doubles with each further
	// failure, up to maxBackupRetry.
	backupRetry    = 5 * time.Minute
	maxBackupRetry = time.Hour
	// backupTimeout is the time limit for a scheduled backup or rehearsal. If a run is still recorded as pending after
	// this time, the node that started it is assumed to have stopped.
	backupTimeout = 2 * time.Hour
	// takeoverDelay is how long followers wait for the leader to start a due backup or rehearsal before they start it
	// themselves.
	takeoverDelay = 2 * time.Minute
)

// RunBackupSchedule checks the latest backup and starts any backup or rehearsal that is due. Every node calls it once a
// minute. It does not block; the returned channel is closed when the work has finished or was skipped.
//
// The leader normally performs the run. Another node takes over if the backup target is not configured on the leader or
// the leader's attempt failed.
func (f *Fleet) RunBackupSchedule(now time.Time, leads bool) <-chan struct{} {
	done := make(chan struct{})
	if f.config.Archive == nil || !f.backups.scheduling.CompareAndSwap(false, true) {
		close(done)
		return done
	}
	f.base.InBackground(func() {
		defer close(done)
		defer f.backups.scheduling.Store(false)
		f.checkBackups(f.backups.ctx, checkTimeout)
		if s := f.schedule(); s != nil && f.backups.ctx.Err() == nil {
			f.runSchedule(s, now, leads)
		}
	})
	return done
}

func (f *Fleet) runSchedule(s *entity.BackupSchedule, now time.Time, leads bool) {
	dest, err := f.target(s.Target)
	backups, rehearsals := f.summarizeRuns(false, now), f.summarizeRuns(true, now)
	scheduled := backups.due(s.EveryMinutes, now)
	backUp := f.shouldStartRun(false, scheduled || f.triggerDue(backups, now), backups, now, leads, err == nil)
	rehearse := f.shouldStartRun(true, rehearsals.due(s.RehearseMinutes, now), rehearsals, now, leads, err == nil)
	if !backUp && !rehearse || !f.backups.acquire(0) { // if busy, retry in the next round
		return
	}
	defer f.backups.release()
	ctx, cancel := context.WithTimeout(f.backups.ctx, backupTimeout)
	defer cancel()
	switch {
	case err != nil:
		f.recordMissingTarget(ctx, s.Target, !backUp)
		return
	case backUp:
		f.scheduledBackup(ctx, dest, s, !scheduled)
	}
	if rehearse {
		f.scheduledRehearsal(ctx, dest)
	}
}

// shouldStartRun reports whether it is this node's turn to start a backup or rehearsal that is due. The leader goes
// first, and followers wait for takeoverDelay. A node waits longer if it lacks the backup target or if its own last
// attempt failed. A leader that lacks the target eventually starts the run, but only to record the failure.
func (f *Fleet) shouldStartRun(rehearse, due bool, h runHistory, now time.Time, leads, hasTarget bool) bool {
	view := f.replica.View()
	if !due || isStandby(view, f.config.NodeID) {
		delete(f.backups.dueSince, rehearse)
		return false
	}
	if seen := f.backups.dueSince[rehearse]; seen.IsZero() || seen.After(now) {
		f.backups.dueSince[rehearse] = now
	}
	delay := time.Duration(0)
	if others := slices.ContainsFunc(view.Members(), func(m *entity.Member) bool {
		return m.Primary() && m.ID != f.config.NodeID
	}); others {
		if !leads {
			delay = takeoverDelay
		}
		if !hasTarget || h.failed != nil && h.failed.Node == f.config.NodeID {
			delay += 2 * takeoverDelay // let the other nodes try first
		}
	}
	return (hasTarget || leads) && now.Sub(f.backups.dueSince[rehearse]) >= delay
}

// recordMissingTarget records a scheduled backup or rehearsal as failed because no node has its backup target
// configured.
func (f *Fleet) recordMissingTarget(ctx context.Context, target string, rehearse bool) {
	run := f.newRun(&BackupTarget{Name: target})
	action := rbac.CreateBackup
	if run.Rehearse = rehearse; rehearse {
		action = rbac.RehearseBackup
	}
	f.runScheduled(ctx, action, run, func(*audit.Record) error {
		return f.finishRun(ctx, run, fault.New(fault.Unavailable, opBackup,
			"no eligible node has a backup target named "+target+
				"; add it to backup.targets in the node configuration, "+
				"or select another target with 'cryptoserve backup schedule --target'"))
	})
}

// claimRun records the start of a scheduled run in the replicated state. It fails if another node has already started
// the same run.
func (f *Fleet) claimRun(ctx context.Context, run *entity.BackupRun) error {
	follows := ""
	for _, r := range f.replica.View().BackupRuns() {
		if r.Scheduled && r.Rehearse == run.Rehearse {
			follows = r.ID
		}
	}
	run.Pending, run.Scheduled = true, true
	f.backups.claimed.Store(run.ID)
	_, err := f.replica.Propose(ctx, command.RecordBackup{Run: *run, Follows: follows})
	return err
}

// runScheduled executes a scheduled run and writes its audit records.
func (f *Fleet) runScheduled(
	ctx context.Context, action rbac.Action, run *entity.BackupRun, work func(r *audit.Record) error,
) {
	if err := f.claimRun(ctx, run); err != nil {
		if !errors.Is(err, fault.Conflict) && !errors.Is(err, fault.NotLeader) {
			f.log.Warn("failed to start scheduled backup or rehearsal", "error", err)
		}
		return
	}
	c := f.base.PeriodicCall("")
	r := c.Begin(action)
	r.Resource = run.Backup
	c.SkipLease() // an internal call has no permission that could be revoked
	if err := f.base.AuditBeforeAndAfter(c, &r, func() error { return work(&r) }); err != nil {
		f.log.Error("scheduled backup or rehearsal failed", "action", string(action), "error", err)
	}
}

func (f *Fleet) scheduledBackup(ctx context.Context, dest *BackupTarget, s *entity.BackupSchedule, triggered bool) {
	run := f.newRun(dest)
	run.Triggered = triggered
	f.runScheduled(ctx, rbac.CreateBackup, run, func(r *audit.Record) error {
		_, err := f.backUp(ctx, dest, run)
		r.Resource = run.Backup
		if err == nil {
			f.prune(ctx, dest, s)
		}
		return err
	})
}

// scheduledRehearsal rehearses the newest backup of this cluster.
func (f *Fleet) scheduledRehearsal(ctx context.Context, dest *BackupTarget) {
	run := f.newRun(dest)
	run.Rehearse = true
	f.runScheduled(ctx, rbac.RehearseBackup, run, func(r *audit.Record) error {
		id, err := f.latestIn(ctx, dest)
		if err != nil {
			return f.finishRun(ctx, run, err)
		}
		r.Resource = id
		_, err = f.rehearse(ctx, dest, id, run, noNames)
		return err
	})
}

// prune deletes the backups that have expired under the schedule's retention policy. Failed deletions are retried after
// the next scheduled backup.
func (f *Fleet) prune(ctx context.Context, dest *BackupTarget, s *entity.BackupSchedule) {
	if !f.base.Clock().Trusted() {
		f.log.Warn("skipped pruning backups: clock is not trusted", "target", dest.Name)
		return
	}
	keys, err := f.backupKeys(ctx)
	if err != nil {
		f.log.Warn("failed to prune backups", "error", err)
		return
	}
	defer destroyAll(keys)
	found, err := f.listTarget(ctx, dest, keys)
	if err != nil {
		f.log.Warn("failed to prune backups", "target", dest.Name, "error", err)
		return
	}
	view := f.replica.View()
	runs := view.BackupRuns()
	list := make([]backup.Stored, 0, len(found))
	for _, b := range found {
		rehearsed := rehearsalOf(runs, b.ID)
		list = append(list, backup.Stored{
			Name: backup.FileName(b.ID), Manifest: b.Manifest,
			Valid: b.Problem == "" && (rehearsed == nil || rehearsed.Succeeded()),
		})
	}
	keep := backup.Retention{Newest: int(s.Keep), Daily: int(s.Days), Weekly: int(s.Weeks), Monthly: int(s.Months)}
	for _, name := range backup.Prune(view.Cluster().ID, list, keep, f.now()) {
		if err := dest.Storage.Delete(ctx, name); err != nil && !errors.Is(err, backup.ErrNotFound) {
			f.log.Warn("failed to delete expired backup",
				"backup", backup.IDOf(name), "target", dest.Name, "error", err)
			continue
		}
		f.log.Info("deleted expired backup", "backup", backup.IDOf(name), "target", dest.Name)
	}
}

func (f *Fleet) schedule() *entity.BackupSchedule {
	if c := f.replica.View().Cluster(); c != nil {
		return c.Backups
	}
	return nil
}

// activeSchedule returns the backup schedule, or nil if there is none or its backup interval is zero.
func (f *Fleet) activeSchedule() *entity.BackupSchedule {
	if s := f.schedule(); s != nil && s.EveryMinutes > 0 {
		return s
	}
	return nil
}

// SetBackupSchedule replaces the backup schedule and retention policy. The revision in s must match that of the current
// schedule, or be 0 if there is no schedule.
func (f *Fleet) SetBackupSchedule(
	ctx context.Context, c *usecase.Call, s entity.BackupSchedule,
) (*entity.BackupSchedule, error) {
	r := c.Begin(rbac.SetBackupSchedule)
	r.Resource = s.Target
	err := f.base.ChangeAs(ctx, c, &r, rbac.SetBackupSchedule, func(*entity.User) (command.Command, error) {
		if targets := f.BackupTargets(); s.Target == "" && len(targets) == 1 {
			s.Target = targets[0].Name
		}
		if _, err := f.target(s.Target); err != nil {
			return nil, err
		}
		if err := s.Validate(); err != nil {
			return nil, fault.New(fault.Malformed, opBackup, err.Error())
		}
		s.Revision++
		return command.SetBackupSchedule{Schedule: s}, nil
	})
	if err != nil {
		return nil, err
	}
	return &s, nil
}

// BackupSchedule returns the backup schedule, or nil if there is none.
func (f *Fleet) BackupSchedule(_ context.Context, c *usecase.Call) (*entity.BackupSchedule, error) {
	r := c.Begin(rbac.ListBackups)
	_, err := f.base.AuthorizeUser(c, rbac.ListBackups)
	var s *entity.BackupSchedule
	if err == nil {
		s = f.schedule()
	}
	if err := f.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return s, nil
}
