package directory

// RestoreOptions holds the inputs of a restore plan other than the two states.
type RestoreOptions struct {
	// At is the time of the restore, and WaitFrom the time from which new waiting periods run, if that is later. Both are
	// in Unix milliseconds.
	At, WaitFrom int64
	// RollBack also withdraws the access that was granted after the backup.
	RollBack bool
}

// RestorePlan describes what an in-place restore does.
type RestorePlan struct {
	// Added lists the records that come back, and Changed the current records that are modified.
	Added, Changed Listing
	// Kept lists the current records and deletions that take precedence over the backup.
	Kept Listing
	// Skipped lists the lost records and the restrictions in the backup that cannot be restored.
	Skipped Listing
	// Resumes means that a restore of the same backup was interrupted.
	Resumes bool
}

// ListingMax is the maximum number of lines in a Listing.
const ListingMax = 100

// Listing holds the first ListingMax lines of a list, and the length of the whole list.
type Listing struct {
	Lines []string
	Count int
}
