package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/fence"
	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
)

const (
	defaultSnapshotThreshold = 8192
	defaultTrailingLogs      = 10240
)

// Config configures a Node.
type Config struct {
	Dir       string       // exclusive to this node; created if missing
	Outside   string       // see storage.Config.ExternalMarkDir; optional
	NodeID    string       // unique in the cluster and stable across restarts
	ClusterID string       // ID in the cluster record; stable across restarts
	Log       *slog.Logger // nil discards
	// StorageKey is 32 uniformly random bytes, stable across restarts. Everything in Dir is encrypted or authenticated
	// under keys derived from it. The node keeps a reference, so zeroize it only after Close.
	StorageKey sensitive.Bytes
	// Covers holds the storage key derived from each master key generation except the first, indexed by generation.
	// After a master key rotation, Node.Cover uses the new storage key to add an outer layer of encryption to the disk.
	// The node keeps references to these storage keys.
	Covers map[uint32]sensitive.Bytes
	// MemoryFull reports whether Propose must reject new records. It may be nil.
	MemoryFull func() bool
	// SnapshotThreshold is the number of log entries between snapshots (default 8192, or fewer; see replayCost).
	// TrailingLogs is the number of log entries kept after a snapshot (default 10240).
	SnapshotThreshold uint64
	TrailingLogs      uint64
	// ElectionTimeout is the time without a leader before an election starts; the default is 1.5 s. Use lower values
	// only for tests and standalone nodes.
	ElectionTimeout time.Duration
	// ShortTiming shortens the lease and the elections, which speeds up tests. It must be the same on all nodes.
	ShortTiming bool

	// Network connects the node to its peers. If it is nil, the node is a permanent single-node cluster.
	Network Network
	// Address is this node's advertised address, and may be empty. The node sends it to its peers at startup, because a
	// peer that was down when the address changed knows only the old one.
	Address string
	// Join makes a node with an empty directory wait for a leader's configuration and log instead of bootstrapping a
	// new cluster.
	//
	// Seeds are the members that the node knew in its previous run or learned while joining. The local state may be
	// stale until there is a leader, so the node looks up in Seeds any member that is missing from that state.
	Join  bool
	Seeds []entity.Member
	// Standby is whether the node was a standby in its previous run, or is joining as one; see Node.Standby.
	Standby bool
	// Learn is called during startup with the active members that a peer reported. The Network can then accept
	// connections from members that this node's stale state does not list. Learn may be nil if the Network uses
	// Node.Member.
	Learn func([]entity.Member)
	// Clock measures leases. The default is fence.BootClock.
	Clock fence.Clock
	// Program is the software version, for display.
	Program string
	// Unfit reports a problem outside this package, such as an HSM failure, that keeps the node from serving. It
	// returns the reason, or "" if there is none. Such a node transfers its leadership. Unfit must not wait for a disk,
	// and may be nil.
	Unfit func() string
	// UnusableKeys returns the number of keys in the HSM that a standby cannot use, for its status. It may be nil.
	UnusableKeys func() int
	// Resuming, if not nil, is called when another member's Node.Resume is about to unblock this node. If it returns an
	// error, this node stays blocked.
	Resuming func(from string, acceptLoss bool) error

	disableRollbackGuard bool                                                                    // for tests
	promotionDelay       time.Duration                                                           // for tests: overrides promotionDelay
	wrapStores           func(raft.LogStore, raft.StableStore) (raft.LogStore, raft.StableStore) // for tests: injects storage faults
}

func (c Config) validate() error {
	switch {
	case c.Dir == "" || c.NodeID == "" || c.ClusterID == "":
		return errors.New("cluster: directory, node ID and cluster ID are required")
	case c.StorageKey.Len() != seal.KeyBytes:
		return fmt.Errorf("cluster: the storage key has %d bytes, expected %d", c.StorageKey.Len(), seal.KeyBytes)
	}
	return nil
}

func (c Config) raftConfig() *raft.Config {
	r := raft.DefaultConfig()
	r.ProtocolVersion = 3
	r.LocalID = raft.ServerID(c.NodeID)

	election := c.timing().election
	r.HeartbeatTimeout = election
	r.ElectionTimeout = election
	r.LeaderLeaseTimeout = election
	r.CommitTimeout = commitTimeout

	r.BatchApplyCh, r.MaxAppendEntries = true, raftBatch
	r.NoLegacyTelemetry = true
	r.SnapshotThreshold, r.TrailingLogs = defaultSnapshotThreshold, defaultTrailingLogs
	if c.SnapshotThreshold != 0 {
		r.SnapshotThreshold = c.SnapshotThreshold
	}
	if c.TrailingLogs != 0 {
		r.TrailingLogs = c.TrailingLogs
	}
	r.Logger = c.raftLog()
	return r
}
