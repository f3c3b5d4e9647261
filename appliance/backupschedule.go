package appliance

import (
	"context"
	"slices"
	"time"

	"cryptoserve/appliance/finding"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/fleet"
)

// firstBackupTimeout bounds how long initial setup waits for the first backup.
const firstBackupTimeout = 8 * time.Second

// firstBackup runs the schedule of a new node once, so that its first keys are safe when setup returns. A failure
// shows in status. A copy inside the data directory would not make them safe, so setup does not wait for one.
func (n *node) firstBackup(ctx context.Context) {
	outside := func(t BackupTargetConfig) bool { return !t.Inside(n.cfg.DataDir) }
	if !slices.ContainsFunc(n.cfg.Backup.Targets, outside) {
		return
	}
	select {
	case <-n.engine.BackupDuties(host.Now(), true):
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
