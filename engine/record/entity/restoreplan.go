package entity

// RestoreOptions holds the inputs of a restore plan other than the two states.
type RestoreOptions struct {
	// At is the time of the restore, and WaitFrom the time from which new waiting periods run, if that is later. Both are
	// in Unix milliseconds.
	At, WaitFrom int64
	// RollBack also withdraws the access that was granted after the backup.
	RollBack bool
	// UseBackupKeys holds the KeyChoice.Key of each choice that the operator decided for the backup, or AllKeys.
	UseBackupKeys []string
	// MergeSettings applies lost restrictions to the cluster settings, which the planner cannot decrypt.
	MergeSettings func(LostSettings) (MergedSettings, error)
}

// LostSettings describes the changes of the cluster settings that only a backup has seen.
type LostSettings struct {
	Current, Backup *ClusterSettings // Current is nil if the cluster has none
	// Parts has the name of each changed SettingsPart. Its value is true if the cluster has changed that part too.
	Parts map[string]bool
	// Operators and Tenant describe the state after the restore.
	Operators []*User
	Tenant    func(id string) *Tenant
}

// MergedSettings is the result of RestoreOptions.MergeSettings.
type MergedSettings struct {
	Settings *ClusterSettings // the next revision, or the current one if that does not change
	// Applied describes each change, such as "removes proxies[10.0.0.1]". Omitted names the lost parts that
	// still differ from the backup.
	Applied, Omitted []string
	// LocksOut means that no operator can log in with the resulting providers.
	LocksOut bool
}

// RestorePlan describes what an in-place restore does.
type RestorePlan struct {
	// Added lists the records that come back, and Changed the current records that are modified.
	Added, Changed Listing
	// Kept lists the current records and deletions that take precedence over the backup.
	Kept Listing
	// Skipped lists the lost records and the restrictions in the backup that cannot be restored.
	Skipped Listing
	// Choices lists the decisions that are the operator's.
	Choices []KeyChoice
	// Resumes means that a restore of the same backup was interrupted.
	Resumes bool
}

// ListingMax is the number of lines that a shortened Listing has.
const ListingMax = 100

// Listing is one list of a plan.
type Listing struct {
	Lines []string
	Count int
}
