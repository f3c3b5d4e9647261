// Package hsmkeys manages the keys that exist only in an HSM: resident keys, and the keys in key stores. It verifies
// them on every member, and finds and deletes orphaned objects.
package hsmkeys

import (
	"log/slog"

	"cryptoserve/engine/keyring"
	"cryptoserve/engine/nodes"
	"cryptoserve/engine/usecase"
)

// Config holds what the node supplies.
type Config struct {
	// Resident manages the keys that the HSM stores as persistent objects.
	Resident ResidentStore
	// KeepsKeys reports that the HSM cannot wrap keys, so that it stores every HSM-protected key as such an object.
	KeepsKeys bool
	// JournalDir is where the node notes the resident keys that it is generating. If it is empty, a crash leaves orphans.
	JournalDir string
	// Peers is required in a multi-node cluster.
	Peers KeyPeers
	// KeyStores gives access to the key stores. If it is nil, no keys can be adopted.
	KeyStores KeyStores
}

// Deps holds the parts of the engine that the service uses. All are required.
type Deps struct {
	Keyring *keyring.Service
	Nodes   *nodes.Service
	// CheckBackups fails while an HSM object without a record may belong to a key that only a backup has.
	CheckBackups func() error
	// ConfirmBackups also fails while a backup target has not been read.
	ConfirmBackups func() error
}

// Service implements the package's operations. It is safe for concurrent use.
type Service struct {
	base    *usecase.Base
	store   usecase.Store
	log     *slog.Logger
	keyring *keyring.Service
	nodes   *nodes.Service

	checkBackups, confirmBackups func() error

	stores   storeSet
	resident residentState
}

// New returns a Service.
func New(base *usecase.Base, d Deps, c Config) *Service {
	return &Service{
		base: base, store: base.Store, log: base.Log, keyring: d.Keyring, nodes: d.Nodes,
		checkBackups: d.CheckBackups, confirmBackups: d.ConfirmBackups,
		stores:   newStoreSet(c.KeyStores),
		resident: residentState{store: c.Resident, peers: c.Peers, keepsKeys: c.KeepsKeys, journal: journal(c.JournalDir)},
	}
}
