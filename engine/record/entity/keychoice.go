package entity

// AllKeys in RestoreOptions.UseBackupKeys decides every KeyChoice for the backup.
const AllKeys = "all"

// KeyChoice is a decision between the cluster's and a backup's side of a key. Clients would notice either result, so a
// restore keeps the cluster's side unless the operator chooses the backup's.
type KeyChoice struct {
	// Key selects the key in RestoreOptions.UseBackupKeys. It reveals no name that the plan withholds.
	Key string
	// Text describes both sides in a sentence.
	Text string
	// UsesBackup means that the options chose the backup's side.
	UsesBackup bool
}
