package fleet

import "time"

// currentBackupAge is the age up to which a backup counts as current before an upgrade is finalized.
const currentBackupAge = 24 * time.Hour

// BackupWarning explains why the cluster has no current backup, or returns "" if it has one. A current backup is recent,
// retrievable and holds every key in use.
func (f *Fleet) BackupWarning() string {
	var reason string
	switch s := f.BackupStatus(); {
	case !s.Expected:
		reason = "No current backup exists: none has been created"
	case !s.Checked:
		reason = "This node cannot verify that a current backup exists: it has not checked the backup target"
	case s.Latest.IsZero() || f.missingBackup() != nil:
		reason = "No current backup exists: the latest one cannot be retrieved"
	case f.now().Sub(s.Latest) > currentBackupAge:
		reason = "No current backup exists: the latest one is from " + formatMillis(s.Latest.UnixMilli())
	case f.keysNotBackedUp(f.checker.result.Load()) > 0:
		reason = "No current backup exists: the latest one lacks keys that are in use"
	default:
		return ""
	}
	return reason + ". Run 'cryptoserve backup create'."
}
