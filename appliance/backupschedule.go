package appliance

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"cryptoserve/appliance/finding"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/directory"
)

// firstBackupTimeout bounds how long initial setup waits for the first backup.
const firstBackupTimeout = 8 * time.Second

// defaultSchedule is the backup schedule of a new installation. It prefers a target outside the data directory.
func (c *Config) defaultSchedule() *directory.BackupSchedule {
	targets := c.Backup.Targets
	if len(targets) == 0 {
		return nil
	}
	i := slices.IndexFunc(targets, func(t BackupTargetConfig) bool { return !t.inside(c.DataDir) })
	return &directory.BackupSchedule{
		EveryMinutes: 60, RehearseMinutes: 24 * 60, Target: targets[max(i, 0)].Name, Keep: 24, Days: 7, Weeks: 4, Revision: 1,
	}
}

// inside reports whether the target is a directory below dir.
func (t *BackupTargetConfig) inside(dir string) bool {
	below, err := filepath.Rel(dir, t.Directory)
	return t.Directory != "" && err == nil && filepath.IsLocal(below)
}

// firstBackup runs the schedule of a new node once, so that its first keys are safe when setup returns. A failure
// shows in status. A copy inside the data directory would not make them safe, so setup does not wait for one.
func (n *node) firstBackup(ctx context.Context) {
	outside := func(t BackupTargetConfig) bool { return !t.inside(n.config.DataDir) }
	if !slices.ContainsFunc(n.config.Backup.Targets, outside) {
		return
	}
	select {
	case <-n.engine.BackupDuties(now(), true):
	case <-time.After(firstBackupTimeout):
	case <-ctx.Done():
	}
}

// backupFindings returns what the operator should know about backups, apart from what degrades the node. A development
// node reports nothing until backups are used on it. Nor does a stale node, whose state may lack the latest backups.
func (n *node) backupFindings() (list []finding.Finding) {
	if !n.engine.Current() {
		return nil
	}
	s := n.engine.BackupStatus()
	if n.dev && !s.Scheduled && !s.Expected {
		return nil
	}
	for _, t := range s.Warnings {
		list = append(list, finding.Finding{Code: t.Code, Detail: t.Detail, NextStep: t.NextStep})
	}
	switch {
	case n.dev:
	case !s.Scheduled:
		list = append(list, finding.Finding{
			Code: "backup-unscheduled", Detail: "No backups are scheduled, so new keys are not backed up automatically.",
			NextStep: "Configure backup.targets, then run 'cryptoserve backup schedule --every 1h --target NAME'.",
		})
	case s.OnHost:
		list = append(list, finding.Finding{
			Code: "backup-on-host", Detail: "Scheduled backups are stored on the node's own disk and would be lost with it.",
			NextStep: "If the target should be a share, mount it. Otherwise add a share or bucket to backup.targets and " +
				"run 'cryptoserve backup schedule --target NAME'.",
		})
	}
	return list
}

// backupTimes returns when the latest retrievable backup was created and when a rehearsal last succeeded; zero is never.
// Until the target has been checked, it relies on the recorded runs.
func (n *node) backupTimes(s fleet.BackupStatus) (made, rehearsed time.Time) {
	if made, rehearsed = lastBackups(n.cluster.View().BackupRuns()); s.Checked {
		made = s.Latest
	}
	return made, rehearsed
}
