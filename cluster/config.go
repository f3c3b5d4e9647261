package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/fence"
	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/secret"
)

// The timers of Raft: writes go on 0.7 s after the leader died, and no election starts under full load. A log write
// must take less than half of leaderLease.
const (
	electionTimeout = 300 * time.Millisecond // and heartbeat timeout
	leaderLease     = 200 * time.Millisecond
	commitTimeout   = 20 * time.Millisecond

	// commitWatchdogTimeout is how long an entry of a leader may wait for its commit before the node counts as unhealthy.
	commitWatchdogTimeout = time.Second
	// closeTimeout bounds the wait for Raft when the node is closed, for a disk that does not answer.
	closeTimeout = 10 * time.Second
	// leadershipTransferTimeout bounds how long a leader that is closed tries to hand the leadership over.
	leadershipTransferTimeout = 2 * time.Second

	defaultSnapshotThreshold = 8192
	defaultTrailingLogs      = 10240
)

// Config is what Open needs.
type Config struct {
	Dir       string       // of this node alone; made when it does not exist
	Outside   string       // a folder that is not put back together with Dir: see storage.Config; empty for none
	NodeID    string       // unique in the cluster, the same at every start
	ClusterID string       // as in the record of the cluster, the same at every start
	Log       *slog.Logger // nil discards
	// StorageKey is 32 uniformly random bytes, the same at every start. Everything in Dir is sealed or authenticated
	// under keys derived from it. The node keeps a reference: destroy it after Close.
	StorageKey secret.Bytes
	// Covers are the storage keys of the later master keys that the token has, by generation: see Node.Cover. The node keeps references.
	Covers map[uint32]secret.Bytes
	// SnapshotThreshold is after how many entries Raft takes a snapshot, TrailingLogs how many entries stay in the log
	// behind one. Zero means 8192 and 10240.
	SnapshotThreshold uint64
	TrailingLogs      uint64
	// ElectionTimeout is after how long without a leader an election begins, which a node of one voter waits for at each start.
	// Zero means 300 ms. Less is for tests, and for a node that stays alone.
	ElectionTimeout time.Duration

	// Network is the way to the other nodes. Nil makes a cluster of one that stays so.
	Network Network
	// Address is where the other nodes reach this one. It tells them when it starts: they may have been off since it moved. May be empty.
	Address string
	// Join has a node with an empty directory wait until a leader sends it configuration and log, in place of making a new cluster.
	// Seeds are the members that the node knew before it started, or was told of when it joined. They count where its state, which
	// is old until there is a leader, has no record.
	Join  bool
	Seeds []directory.Member
	// Learn is given the active members that another node knows when this one starts and may be behind, so that the Network lets it
	// speak with them. Nil when the Network goes by Node.Member.
	Learn func([]directory.Member)
	// Clock is what leases are counted on: fence.BootClock if nil.
	Clock fence.Clock
	// Program is the version of the program, for people.
	Program string
	// Unfit tells why this node could not take the place of another one although its replicated state is well, such as a lost token;
	// empty when it could. Nil is never.
	Unfit func() string
	// Resuming is called before Resume on another member unblocks this node; an error prevents that. May be nil.
	Resuming func(from string, acceptLoss bool) error

	disableRollbackGuard bool                                                                    // for tests: without the guard of package rollback
	promotionDelay       time.Duration                                                           // for tests: in place of promotionDelay
	wrapStores           func(raft.LogStore, raft.StableStore) (raft.LogStore, raft.StableStore) // for tests: faults below the stores
}

func (c Config) validate() error {
	switch {
	case c.Dir == "" || c.NodeID == "" || c.ClusterID == "":
		return errors.New("cluster: directory, node id and cluster id must be given")
	case c.StorageKey.Len() != seal.KeyBytes:
		return fmt.Errorf("cluster: the storage key has %d bytes, not %d", c.StorageKey.Len(), seal.KeyBytes)
	}
	return nil
}

func (c Config) raftConfig() *raft.Config {
	r := raft.DefaultConfig()
	r.ProtocolVersion = 3
	r.LocalID = raft.ServerID(c.NodeID)
	r.HeartbeatTimeout, r.ElectionTimeout = electionTimeout, electionTimeout
	r.LeaderLeaseTimeout, r.CommitTimeout = leaderLease, commitTimeout
	if c.ElectionTimeout != 0 {
		r.HeartbeatTimeout, r.ElectionTimeout, r.LeaderLeaseTimeout = c.ElectionTimeout, c.ElectionTimeout, c.ElectionTimeout
	}
	r.BatchApplyCh = true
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
