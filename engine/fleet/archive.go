package fleet

import (
	"context"
	"io"

	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// Archive reads and replaces the replicated state.
type Archive interface {
	// Take returns the newest state of this node.
	Take() (*StateBackup, error)
	// Read reads what StateBackup.Write wrote, to its end, into a state of its own.
	Read(r io.Reader) (LoadedState, error)
}

// StateBackup is a state that is to be written.
type StateBackup struct {
	Cluster      string
	Index        uint64 // of the newest entry in it
	Term         uint64
	Digest       [32]byte
	Records      uint64
	Write        func(io.Writer) error
	KeyInventory func() keys.Inventory
}

// LoadedState is a state that was read from a backup, whole and with its digest proved.
type LoadedState interface {
	// Report checks all records.
	Report() StateReport
	// Losses names the records of the present state that a restore would change or drop: the first hundred, and how
	// many there are.
	Losses() (names []string, count int)
	// Cluster returns the record of the cluster that it was made in; nil is none.
	Cluster() *directory.Cluster
	// MasterKeys are the generations of the master key that it knows, from the second on.
	MasterKeys() []*directory.MasterKey
	// KeyInventory lists the key material in it.
	KeyInventory() keys.Inventory
	// Dependents returns the name of the tenant of such a generation, if any, and names the keys that need it.
	Dependents(m *directory.MasterKey) (tenant string, names []string)
	// MasterNeeds counts the records that need each generation at a time, in Unix milliseconds.
	MasterNeeds(at int64) map[uint32]map[keys.Need]int
	// Restore replaces the current state, on the leader. At is in Unix milliseconds.
	Restore(ctx context.Context, at int64) error
}

// StateReport describes the contents of a backup.
type StateReport struct {
	Cluster      string
	Index        uint64
	Term         uint64
	Digest       [32]byte
	Records      uint64
	Tables       []TableCount
	Problems     []string // inconsistent records, by id; the first hundred
	ProblemCount int      // how many problems there are
	// MissingMasterKeys describes each generation of the backup that this node's HSM lacks.
	MissingMasterKeys []string
	// Kept lists the safeguards and keys of the current state that a restore keeps because the backup's are weaker or
	// missing: the first hundred of KeptFound.
	Kept      []string
	KeptCount int
	// Changed lists the records of the current state that a restore changes or drops: the first hundred of
	// ChangedFound.
	Changed      []string
	ChangedCount int
}

// TableCount is how many records of a kind there are.
type TableCount struct {
	Name    string
	Records uint64
}
