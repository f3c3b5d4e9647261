package entity

import "cryptoserve/engine/record/keys"

// RestoreOptions holds the inputs of a restore plan other than the two states.
type RestoreOptions struct {
	// At is the time of the restore, and WaitFrom the time from which new waiting periods run, if that is later. Both are
	// in Unix milliseconds.
	At, WaitFrom int64
	// RollBack also withdraws the access that was granted after the backup.
	RollBack bool
	// Recovers means that the restore only recovers what was lost, even if the cluster has seen all of the backup's
	// writes. Deleted users, applications and policies then stay deleted.
	Recovers bool
	// ApprovedBy holds the IDs of the users who approved the restore. A rollback spares them, so that they can undo it.
	ApprovedBy []string
	// UseBackupKeys holds the KeyChoice.Key of each choice that the operator decided for the backup, or AllKeys.
	UseBackupKeys []string
	// Detail limits the entries that the plan holds.
	Detail PlanDetail
	// LocalUsage returns the LastProtect and MACs of a key version since this node started, whether or not it has
	// recorded them. If it is nil, every version may have been used.
	LocalUsage func(keyID string) keys.Usage
	// InHSM reports whether this node's HSM holds a master key generation. If it is nil, only the recorded holders count.
	InHSM func(*MasterKey) bool
	// MergeSettings applies lost changes to the cluster settings, which the planner cannot decrypt.
	MergeSettings func(LostSettings) (MergedSettings, error)
}

// LostSettings describes the changes of the cluster settings that only a backup has seen.
type LostSettings struct {
	Current, Backup *ClusterSettings // Current is nil if the cluster has none
	// Parts has the name of each changed SettingsPart. Its value is true if the cluster has changed that part too. If it
	// is empty, the backup can only supply the secrets that the cluster cannot decrypt.
	Parts map[string]bool
	// Distrusted means that the cluster has since revoked the access of the user who last changed the backup's settings,
	// or of an author of a lost part. DistrustedParts lists all parts with such an author, lost or not.
	Distrusted      bool
	DistrustedParts []string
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
	// NeedConsent names the login providers that were configured without the consent of their restored tenant.
	NeedConsent []string
	// LogsOut reports whether a user could lose access or a role at a login provider. It is nil if the providers stay as
	// they are.
	LogsOut func(*User) bool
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
	// Totals counts the entries of all lists by effect, including those that RestoreOptions.Detail omits.
	Totals [PlanEffects]PlanTotal
	// SkipsKeys means that Skipped includes key material, of which the backup may have the only copy.
	SkipsKeys bool
	// RepairsKeys means that Changed includes keys or secrets whose master key is lost, and which the backup makes
	// readable again.
	RepairsKeys bool
	// Resumes means that a restore of the same backup was interrupted.
	Resumes bool
}

// Entries returns the entries with an effect, the urgent ones first.
func (p *RestorePlan) Entries(effect PlanEffect) []*PlanEntry {
	var urgent, others []*PlanEntry
	for _, list := range []Listing{p.Changed, p.Skipped, p.Added, p.Kept} {
		for i := range list.Entries {
			switch e := &list.Entries[i]; {
			case e.Effect != effect:
			case e.Urgent:
				urgent = append(urgent, e)
			default:
				others = append(others, e)
			}
		}
	}
	return append(urgent, others...)
}

// ListingMax is the number of entries in a shortened list.
const ListingMax = 100

// Listing is one list of a plan. It holds its first ListingMax entries and those that RestoreOptions.Detail selects.
type Listing struct {
	Entries []PlanEntry
	Lines   []string // the text of each entry
	Count   int      // the length of the whole list
}

// PlanEntry says what a restore does with one record. Names and values may be Withheld.
type PlanEntry struct {
	Effect     PlanEffect
	Urgent     bool
	Tenant     string // the tenant's name, or "" for the appliance's records
	Kind, Name string
	Text       string // a sentence that includes the kind, the name and the changes
	Changes    []FieldChange
}

// FieldChange has the values of a field as the audit log shows them. An empty value means that the field is unset.
type FieldChange struct{ Field, Old, New string }

// PlanEffect says what a plan's entry means for the operator.
type PlanEffect uint8

// The effects, in order of urgency.
const (
	PlanStops   PlanEffect = iota // requests that succeed now may fail
	PlanRepeat                    // a lost write does not come back
	PlanChanged                   // any other change, or a record that comes back altered
	PlanDeleted                   // what the cluster has deleted since the backup does not come back
	PlanAdded                     // a record comes back as it was
	PlanKept                      // the cluster's state stays
	PlanEffects                   // the number of effects
)

// PlanTotal counts entries.
type PlanTotal struct {
	Count  int
	ByKind map[string]int
}

// Add counts an entry and returns the new count.
func (t *PlanTotal) Add(kind string) int {
	if t.ByKind == nil {
		t.ByKind = map[string]int{}
	}
	t.ByKind[kind]++
	t.Count++
	return t.Count
}

// PlanDetail selects the entries that a plan lists. The others are only counted.
type PlanDetail uint8

// The levels of detail.
const (
	DetailAll     PlanDetail = iota
	DetailChanges            // all but PlanAdded and PlanKept
	DetailBrief              // of those, the first ListingMax of each effect
)

// Lists reports whether the nth entry with an effect is listed. The first is number 1.
func (d PlanDetail) Lists(effect PlanEffect, n int) bool {
	return d == DetailAll || effect < PlanAdded && (d == DetailChanges || n <= ListingMax)
}
