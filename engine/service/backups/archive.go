package backups

import (
	"context"
	"io"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/record/stamp"
)

// Archive exports the replicated state for a backup and loads it for a restore.
type Archive interface {
	// Take returns a snapshot of this node's current state.
	Take() (*StateBackup, error)
	// Read decodes the complete output of StateBackup.Write into a separate state. The live state is not affected.
	Read(r io.Reader) (LoadedState, error)
	// ReadKeys is like Read, but builds no state. It returns the backup's keys, and the live master keys that its keys and
	// secrets depend on.
	ReadKeys(r io.Reader) (inventory keys.Inventory, needed []*entity.MasterKey, err error)
	// ReadPast is like Read, but decodes only the history, which is much cheaper.
	ReadPast(r io.Reader) (*stamp.Past, error)
}

// StateBackup is a snapshot of the replicated state that is ready to be written to a backup.
type StateBackup struct {
	Cluster      string
	Index        uint64 // Raft index of the last applied entry
	Term         uint64
	Digest       [32]byte
	Records      uint64
	Write        func(io.Writer) error
	KeyInventory func() keys.Inventory
}

// LoadedState is a state that was read in full from a backup and whose digest was verified.
type LoadedState interface {
	// LimitNames makes Report, Plan and Dependents withhold the names in each tenant for which visible returns false.
	LimitNames(visible func(tenant string) bool)
	// Report checks the consistency of all records and summarizes the backup.
	Report() StateReport
	// Plan returns what restoring the backup in place would do to the current state.
	Plan(entity.RestoreOptions) (entity.RestorePlan, error)
	// Past describes the backup's history, and Difference compares its records with the current state.
	Past() *stamp.Past
	Difference() entity.BackupDifference
	// Cluster returns the record of the cluster that created the backup, or nil if the backup has none.
	Cluster() *entity.Cluster
	// MasterKeys returns the master key generations (numbered versions of the master key) recorded in the backup. Only
	// generations created by a rotation have a record, so the list starts with generation 2.
	MasterKeys() []*entity.MasterKey
	// KeyInventory lists the key material in the backup.
	KeyInventory() keys.Inventory
	// HSMOnlyVersions lists the resident and adopted versions that have a record in the backup.
	HSMOnlyVersions() []keys.TenantVersion
	// Dependents returns the name of the tenant that owns master key generation m, if any, and the names of the keys
	// that depend on m.
	Dependents(m *entity.MasterKey) (tenant string, names []string)
	// HoldsKeysOf reports whether the backup holds a key or secret of a tenant under a master key generation.
	HoldsKeysOf(tenant string, generation uint32) bool
	// MasterNeeds counts, by kind, the records that depend on each master key generation at the given time (Unix
	// milliseconds).
	MasterNeeds(at int64) map[uint32]map[keys.Need]int
	// Restore applies the plan through the given function, which must return once this node has applied the command.
	Restore(o entity.RestoreOptions, propose func(command.Command) (command.Outcome, error)) error
	// Rebuild makes the backup the state of a new cluster at the given time, in Unix milliseconds.
	Rebuild(ctx context.Context, at int64) error
}

// StateReport describes the contents of a backup.
type StateReport struct {
	Preview // empty for a site restore

	Cluster      string
	Index        uint64
	Term         uint64
	Digest       [32]byte
	Records      uint64
	Tables       []TableCount
	Problems     []string // the first 100 inconsistent records, by ID
	ProblemCount int      // total number of inconsistent records
	// MissingMasterKeys describes each master key generation that the backup uses but this node's HSM lacks.
	MissingMasterKeys []string
	// Excluded lists the keys that the backup does not contain, each tested on this node.
	Excluded []ExcludedKey
	// Relation places the backup in this cluster's history.
	Relation stamp.Relation
}

// TableCount is the number of records in one table.
type TableCount struct {
	Name    string
	Records uint64
}
