package backups

import (
	"time"

	"cryptoserve/engine/service/nodes"
)

// currentBackupAge is the age up to which a backup counts as current before an upgrade is finalized.
const currentBackupAge = 24 * time.Hour

// BackupWarning explains why the cluster has no current backup, or returns "" if it has one. A current backup is recent,
// retrievable and holds every key in use.
func (s *Service) BackupWarning() string {
	var reason string
	switch status := s.BackupStatus(); {
	case !status.Expected:
		reason = "No current backup exists: none has been created"
	case !status.Checked:
		reason = "This node cannot verify that a current backup exists: it has not checked the backup target"
	case status.Latest.IsZero() || s.missingBackup() != nil:
		reason = "No current backup exists: the latest one cannot be retrieved"
	case s.now().Sub(status.Latest) > currentBackupAge:
		reason = "No current backup exists: the latest one is from " + nodes.FormatMillis(status.Latest.UnixMilli())
	case s.keysNotBackedUp(s.checker.result.Load()) > 0:
		reason = "No current backup exists: the latest one lacks keys that are in use"
	default:
		return ""
	}
	return reason + ". Run 'cryptoserve backup create'."
}
