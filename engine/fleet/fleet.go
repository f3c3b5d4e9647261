// Package fleet implements cluster administration: membership, joins, upgrades, master key rotation, and backup and
// restore of the replicated state.
package fleet

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/engine/access/limit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// Nodes provides the Raft status of the cluster's members and transfers leadership.
type Nodes interface {
	// Nodes returns the current status of each active member, including this node, sorted by ID. A member that does not
	// respond in time is reported as unreachable.
	Nodes(ctx context.Context) []entity.NodeStatus
	// Digests returns each member's state digest, at a common Raft index if all members reach one in time.
	Digests(ctx context.Context) []entity.NodeDigest
	// TransferLeadership transfers leadership to the member with the given ID. An empty ID selects any up-to-date
	// member.
	TransferLeadership(ctx context.Context, to string) error
}

// KeyExporter wraps the keys in this node's HSM for transfer to a joining node's HSM.
type KeyExporter interface {
	// TransferKeys wraps the master key and the wrapping keys under joinKey, a DER SubjectPublicKeyInfo, using RSA-OAEP
	// with the given hash.
	TransferKeys(ctx context.Context, joinKey []byte, oaepHash algs.Name) (entity.KeyTransfer, error)
	// KeyCheckValues returns the check values of the keys in the HSM.
	KeyCheckValues() entity.KeyCheckValues
}

// Config holds the dependencies of a Fleet. Only HSM and NodeID are required.
type Config struct {
	HSM    derive.HSM
	NodeID string // this node
	// Nodes and Keys are required for other nodes to join the cluster.
	Nodes Nodes
	Keys  KeyExporter
	// Standalone returns the member record of a standalone node, which has no port for peer connections. The field is
	// nil on any other node.
	Standalone func() entity.Member
	// MasterKeys is required for master key rotation.
	MasterKeys MasterKeyStore
	// Archive and Targets are required for backups. Target names must be unique. Version is the software version
	// recorded in backup manifests.
	Archive Archive
	Targets []BackupTarget
	Version string
	// NodeInfo collects the node-local status of every active member, including this node. Unreachable members are
	// omitted. NodeInfo may be nil.
	NodeInfo func(ctx context.Context) []NodeInfo
	// Settings is required for changes to the cluster settings.
	Settings SettingsNodes
	// FIPS is the policy in effect on this node.
	FIPS algs.Policy
	// CheckFIPS counts what would stop working in FIPS mode "enabled", and lists the checks that could not be completed.
	// It is required with Settings.
	CheckFIPS func(ctx context.Context, operator *entity.User, validatedOnly bool) (issues int, failed []string)
	// FIPSSetting returns a member's FIPS configuration, or "" if it is unknown. FIPSSetting may be nil.
	FIPSSetting func(ctx context.Context, node string) string
	// Authority returns the current DER certificate of the cluster CA. That certificate is renewed outside the Raft
	// log, so the copy in the cluster record may be older. If Authority is nil, the copy in the cluster record is used.
	Authority func() []byte
	// NewAuthority creates a new CA for API certificates. It is required for CA rotation.
	NewAuthority func(ctx context.Context) (entity.Authority, error)
	// RemoteTargets returns the backup directories of the other nodes as read-only targets. A node that could not be
	// queried has an entry with Problem set. RemoteTargets may be nil.
	RemoteTargets func(ctx context.Context) []BackupTarget
	// Seal makes the given nodes log out of their HSMs and zeroize their keys. The "by" argument is the ID of the
	// requesting user. Seal returns one error per node, which is nil on success.
	Seal func(ctx context.Context, ids []string, by string) []error
	// CheckKeysOn tests every resident, migrated and adopted key on a member. It describes the first failure as a
	// predicate such as "cannot use key K", and returns "" if there is none.
	CheckKeysOn func(ctx context.Context, node string) string
	// Shutdown stops nodes as part of a cluster shutdown. It has the same arguments and results as Seal.
	Shutdown func(ctx context.Context, ids []string, by string) []error
	// Upgrade restarts a node into the version installed on its host and returns the previous and new versions.
	Upgrade func(ctx context.Context, id, by string, interrupt bool) (from, to string, err error)
	// Restart restarts a node into the version that it runs.
	Restart func(ctx context.Context, id, by string, interrupt bool) error
	// CheckKey verifies a resident or adopted version of the named tenant on this node with a test operation. It is
	// required for backups.
	CheckKey func(ctx context.Context, tenantName string, v *keys.Version) error
}

// Fleet implements the cluster administration use cases. It is safe for concurrent use.
type Fleet struct {
	base      *usecase.Base
	replica   usecase.Store
	log       *slog.Logger
	now       func() time.Time
	config    Config
	targets   atomic.Pointer[[]BackupTarget] // replaces config.Targets
	backups   backupState
	checker   backupChecker
	keyCount  keyCountCache
	joinPolls *limit.Buckets[[32]byte]
	notices   noticeCache
	masters   masterKeyState
	started   time.Time

	confirming sync.Mutex // held by ConfirmClock
}

// maxJoinPollers is the number of joining nodes that the poll rate limiter tracks.
const maxJoinPollers = 100_000

// New returns a Fleet with the given dependencies.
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

// StopBackups cancels any running automatic backup, rehearsal or target check.
func (f *Fleet) StopBackups() { f.backups.cancel() }
