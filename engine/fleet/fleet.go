// Package fleet has the use cases with the nodes of the cluster: members, joins and upgrades, and the backups of the
// replicated state.
package fleet

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"cryptoserve/engine/access/limit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// Nodes asks the nodes of the cluster.
type Nodes interface {
	// Nodes returns how each active member is now, this one too, in order of id. One that does not answer in time is
	// not reachable.
	Nodes(ctx context.Context) []directory.NodeStatus
	// Digests returns the digest of each member's state at one index, where they can agree on one in time.
	Digests(ctx context.Context) []directory.NodeDigest
	// TransferLeadership hands the leadership to a member, or to any that is up to date when the id is empty.
	TransferLeadership(ctx context.Context, to string) error
}

// KeyExporter hands the keys of the token to the token of a joining node.
type KeyExporter interface {
	// TransferKeys wraps the master key and the wrapping keys for a join key, SubjectPublicKeyInfo DER, with RSA-OAEP
	// by that hash.
	TransferKeys(ctx context.Context, joinKey []byte, oaepHash algs.Name) (directory.KeyTransfer, error)
	// KeyCheckValues says which keys the token has.
	KeyCheckValues() directory.KeyCheckValues
}

// Config holds what a Fleet works with. Only Token and NodeID are required.
type Config struct {
	HSM    derive.HSM
	NodeID string // this node
	// Nodes and Keys are needed for a cluster that others can join.
	Nodes Nodes
	Keys  KeyExporter
	// Standalone returns the member record of a node without a cluster port. It is nil on any other node.
	Standalone func() directory.Member
	// MasterKeys is needed to replace the master key.
	MasterKeys MasterKeyStore
	// Archive and Targets are needed for backups; the names of targets are different. Program is the version of the
	// program.
	Archive Archive
	Targets []BackupTarget
	Version string
	// NodeInfo asks every active member, this node too, for what is not replicated; those that do not answer are left out.
	// Nil knows nothing.
	NodeInfo func(ctx context.Context) []NodeInfo
	// Authority returns the certificate of the cluster CA, DER, which is renewed beside the log. Nil means the one in
	// the record of the cluster.
	Authority func() []byte
	// NewAuthority makes another CA for the certificates of the API. It is needed to replace the one before.
	NewAuthority func(ctx context.Context) (directory.Authority, error)
	// RemoteTargets returns the directories of other nodes with their backups, to read from, and the nodes that do not
	// tell; nil knows none.
	RemoteTargets func(ctx context.Context) []BackupTarget
	// Seal seals nodes and returns an error for each that it could not. By is the id of the user who wants it.
	Seal func(ctx context.Context, ids []string, by string) []error
	// Shutdown stops nodes as part of a cluster shutdown. It has the same arguments and results as Seal.
	Shutdown func(ctx context.Context, ids []string, by string) []error
	// Upgrade restarts a node into the program that is installed on its machine, and returns the versions from and to
	// which it changes.
	Upgrade func(ctx context.Context, id, by string, interrupt bool) (from, to string, err error)
	// Restored runs after the state was replaced by that of a backup.
	Restored func()
}

// Fleet carries out these use cases. Goroutines may share it.
type Fleet struct {
	base      *usecase.Base
	replica   usecase.Store
	log       *slog.Logger
	now       func() time.Time
	config    Config
	backups   backupState
	checker   backupChecker
	keyCount  keyCountCache
	joinPolls *limit.Buckets[[32]byte]
	notices   noticeCache
	masters   masterKeyState
	started   time.Time

	confirming sync.Mutex // held by ConfirmClock
}

// maxJoinPollers is how many nodes that ask to join the limits remember.
const maxJoinPollers = 100_000

// New returns a Fleet.
func New(base *usecase.Base, c Config) *Fleet {
	f := &Fleet{
		base: base, replica: base.Store, log: base.Log, now: base.Now, config: c,
		joinPolls: limit.NewBuckets[[32]byte](maxJoinPollers),
	}
	f.started, f.backups.dueSince = f.now(), map[bool]time.Time{}
	f.backups.busy, f.checker.running = make(chan struct{}, 1), make(chan struct{}, 1)
	f.backups.ctx, f.backups.cancel = context.WithCancel(context.Background())
	return f
}

// StopBackups ends the backups that run.
func (f *Fleet) StopBackups() { f.backups.cancel() }
