package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/fence"
	"cryptoserve/cluster/rollback"
	"cryptoserve/cluster/state"
	"cryptoserve/cluster/storage"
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

// ErrClosed is what calls of a closed node give.
var ErrClosed = errors.New("the node is closed")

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

// memoryTransport is that of a cluster of one voter: it reaches nobody.
func memoryTransport(node string) raftTransport {
	_, t := raft.NewInmemTransport(raft.ServerAddress(node))
	return newRaftTransport(t, node)
}

// Of the connections for Raft.
const (
	transportTimeout = 2 * time.Second
	transportPool    = 3 // to each node
)

func (n *Node) newTransport() raftTransport {
	if n.net == nil {
		return memoryTransport(n.cfg.NodeID)
	}
	return newRaftTransport(raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:  resolver{n.net.Streams(), n.cfg.NodeID, n.Address},
		MaxPool: transportPool, MaxRPCsInFlight: 1, Timeout: transportTimeout, Logger: n.cfg.raftLog(),
	}), n.cfg.NodeID).withRPCFilter(n)
}

// Node is a member of the cluster: it proposes commands and holds the state that they made. Goroutines may share it.
type Node struct {
	cfg      Config
	net      Network // nil for a cluster of one that stays so
	storage  *storage.Store
	trans    raftTransport
	raft     *raft.Raft
	fsm      *fsm
	fence    *fence.Fence
	watchdog *watchdog

	guard            rollback.Guard
	checkingRollback atomic.Bool                        // while this node asks whether it remembers all that it promised
	rolledBack       atomic.Bool                        // it found that it did not when it started
	learnedMembers   atomic.Pointer[[]directory.Member] // the active members that another node knows, until this one has a lease
	addressChanges   sync.Map                           // id of a member to a move

	rollbackCheckVoters atomic.Pointer[[]string] // the voters in the latest round of recall
	blockage            atomic.Pointer[Blockage] // of this node or another voter in that round
	resumed             atomic.Bool              // an operator unblocked this node
	shutdown            atomic.Bool              // see PlanShutdown

	// solo is set while this node is the only one in Raft's configuration: it needs no ticks then.
	solo                atomic.Bool
	refreshes           fence.Collector // of all nodes, on the leader
	commitAnnouncements chan struct{}
	barriers            barrierGroup
	barrierTerm         uint64 // the term in which this node has led and applied everything before; of reconcileLoop

	snapshotLock chan struct{} // has a value while somebody holds the snapshots
	// proposalMu is held by each entry of this leader until it is applied, and by Restore against them all.
	proposalMu sync.RWMutex
	soloMu     sync.Mutex // of renewSoloLease and endSolo

	ctx         context.Context // of the loops
	stop        context.CancelFunc
	loops       sync.WaitGroup
	closeOnce   sync.Once
	closeErr    error
	closed      chan struct{}
	raftStopped chan struct{}
}

// Open starts the node. It makes a new log when the directory is empty. Without a Network it returns when this node leads and
// has applied everything that was committed before, or when ctx ends; with one it returns when Raft runs, and Ready tells when the
// node can serve.
//
// Errors: storage.ErrInUse, storage.ErrWrongKey, storage.ErrDamaged, each with what an operator can do next. Damage is named (the index of the
// log entry, the page of the database, the name of the snapshot); nothing is repaired and nothing dropped.
func Open(ctx context.Context, cfg Config) (*Node, error) {
	n, err := open(ctx, cfg)
	if err != nil {
		return nil, fmt.Errorf("cluster: open %s: %w", cfg.Dir, err)
	}
	return n, nil
}

func open(ctx context.Context, cfg Config) (_ *Node, err error) {
	n, err := newNode(cfg)
	if err != nil {
		return nil, err
	}
	if n.storage, err = storage.Open(n.storageConfig()); err != nil {
		return nil, err
	}
	if n.net != nil && !cfg.Join && !cfg.disableRollbackGuard { // who joins has promised nothing yet
		n.checkingRollback.Store(true)
		n.guard.Start()
	}
	n.trans = n.newTransport()
	defer func() {
		if err != nil {
			err = errors.Join(err, n.Close())
		}
	}()
	n.fsm.onApplied, n.fsm.disk, n.fsm.stop = n.storage.SetApplied, n.storage, n.fail
	if n.storage.HasObsoleteData() {
		n.fsm.pendingPurges.Add(1)
	}
	if err := n.start(); err != nil {
		return nil, err
	}
	n.loops.Go(n.offloadLoop)
	if n.net == nil {
		return n, n.startSingleNode(ctx)
	}
	n.net.Handle(n.serve)
	if n.checkingRollback.Load() {
		n.loops.Go(n.runRollbackCheck)
	}
	n.loops.Go(n.refreshLoop)
	n.loops.Go(n.tickLoop)
	n.loops.Go(n.announceCommitLoop)
	n.loops.Go(n.reconcileLoop)
	return n, nil
}

// newNode returns a node that has opened nothing yet.
func newNode(cfg Config) (*Node, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	keys, err := storage.NewKeys(cfg.StorageKey, cfg.ClusterID)
	if err != nil {
		return nil, err
	}
	for generation, key := range cfg.Covers {
		if err := keys.AddOuterKey(generation, key); err != nil {
			return nil, err
		}
	}
	n := &Node{cfg: cfg, net: cfg.Network, closed: make(chan struct{}), raftStopped: make(chan struct{}), commitAnnouncements: make(chan struct{}, 1),
		snapshotLock: make(chan struct{}, 1)}
	n.ctx, n.stop = context.WithCancel(context.Background())
	n.fsm = newFSM(cfg.NodeID, cfg.Clock, keys)
	n.fsm.closed = n.closed
	n.fence = n.fsm.fence
	n.watchdog = newWatchdog(commitWatchdogTimeout, n.isLeader, func() bool { return n.storage.SlowestWrite() > commitWatchdogTimeout/2 }, n.failOnCommitStall)
	return n, nil
}

// storageConfig is how the node's directory is opened. An empty one becomes the log of a new cluster whose one voter is this node, or an empty
// log for a node that joins: a member gets the configuration with the entries.
func (n *Node) storageConfig() storage.Config {
	c := storage.Config{
		Dir: n.cfg.Dir, ExternalMarkDir: n.cfg.Outside, Keys: n.fsm.keys, Log: n.cfg.raftLog(), Closed: n.closed, Wrap: n.cfg.wrapStores,
		OnLogConflict: n.failOnLogConflict,
	}
	if n.cfg.Join {
		return c
	}
	c.Bootstrap = func(logs raft.LogStore, stable raft.StableStore, snaps raft.SnapshotStore) error {
		trans := memoryTransport(n.cfg.NodeID)
		return errors.Join(raft.BootstrapCluster(n.cfg.raftConfig(), logs, stable, snaps, trans, n.singleNodeConfiguration()), trans.Close())
	}
	return c
}

// failOnLogConflict stops the node when the others have gone on without what it knows to be committed.
func (n *Node) failOnLogConflict(err error) {
	n.fail(fmt.Errorf("%w. It serves nothing any more and keeps its records, since key versions in them may be on no other node: before you "+
		"remove it, copy its data directory and token to a machine that no other node reaches, run 'cryptoserved cluster force-new' there, and "+
		"decrypt what only it can open", err))
}

// singleNodeConfiguration is the configuration of a cluster of this node.
func (n *Node) singleNodeConfiguration() raft.Configuration {
	id := raft.ServerID(n.cfg.NodeID)
	return raft.Configuration{Servers: []raft.Server{{ID: id, Address: raft.ServerAddress(id)}}}
}

// start loads the snapshot and starts Raft.
func (n *Node) start() (err error) {
	defer storage.RecoverDamage("the Raft log", &err)
	s := n.storage
	n.raft, err = raft.NewRaft(n.cfg.raftConfig(), n.fsm, s.Logs(), s.Stable(), s.Snapshots(), n.trans)
	if err == nil {
		return nil
	}
	if failure := s.SnapshotFailure(); failure != nil {
		return failure
	}
	if failure := n.fsm.restoreErr.Load(); failure != nil && s.Newest() != nil {
		return storage.Damaged("snapshot "+s.Newest().ID, (*failure).Error())
	}
	return fmt.Errorf("start Raft: %w", err)
}

// startSingleNode waits until this node, which is the only one, leads and has applied all that was committed before.
func (n *Node) startSingleNode(ctx context.Context) error {
	configuration := n.raft.GetConfiguration()
	if err := configuration.Error(); err != nil {
		return fmt.Errorf("read the membership: %w", err)
	}
	servers := configuration.Configuration().Servers
	if !slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == raft.ServerID(n.cfg.NodeID) }) {
		return fmt.Errorf("the node %q is not a member of the cluster in this directory; start it with the node id that the "+
			"directory was made with", n.cfg.NodeID)
	}
	if len(servers) > 1 {
		return fmt.Errorf("the cluster in this directory has %d nodes: start this one with a cluster port", len(servers))
	}
	for {
		select {
		case leads := <-n.raft.LeaderCh():
			if !leads {
				continue
			}
		case err := <-n.fsm.failures:
			return err
		case <-ctx.Done():
			return fmt.Errorf("wait until this node leads: %w", context.Cause(ctx))
		}
		err := n.await(ctx, n.raft.Barrier(0))
		if failure := n.fsm.failure(); failure != nil {
			return failure
		}
		if err == nil {
			n.beginSolo()
			return n.fsm.failure()
		}
		if ctx.Err() != nil {
			return fmt.Errorf("wait until the log is applied: %w", context.Cause(ctx))
		}
		// Leadership was lost: the next one comes through LeaderCh.
	}
}

// Ready returns when this node has applied all that was committed before the call, and holds a lease of which at least half is left: then
// it is renewed in time.
func (n *Node) Ready(ctx context.Context) error {
	if n.solo.Load() {
		return nil
	}
	if _, err := n.awaitBarrier(ctx, n.sharedBarrierIndex); err != nil {
		return err
	}
	for n.fence.Remaining() < fenceLease/2 {
		if !n.sleep(ctx, pollInterval) {
			return fmt.Errorf("cluster: this node is given no lease: %w", errors.Join(context.Cause(ctx), n.stoppedErr()))
		}
	}
	return nil
}

// fail stops the node for good: it takes and applies nothing any more, has no lease, and says nothing to others.
func (n *Node) fail(err error) {
	first := n.fsm.halt(err)
	n.endSolo()
	n.fence.Revoke()
	n.trans.mute()
	if first { // told last: whoever hears of it finds it so
		n.fsm.failures <- err
	}
}

// failOnCommitStall is called when an entry of this leader does not commit. Another node may be able to, once this one is silent.
func (n *Node) failOnCommitStall() {
	if countVoters(n.servers()) > 1 {
		n.fail(fmt.Errorf("an entry of this node, which led, was not committed within %v: the disk of its Raft log hangs or is very slow, "+
			"or its leadership was handed over only half; check the disk and start the node again", commitWatchdogTimeout))
	}
}

func (n *Node) isLeader() bool { return n.raft.State() == raft.Leader }

// Leads reports whether this node leads the cluster, as far as it knows.
func (n *Node) Leads() bool { return n.isLeader() }

// View is the state after one entry of the log, TenantView one tenant's part of it.
type (
	View       = state.View
	TenantView = state.TenantView
)

// View returns the newest applied state. It is one atomic load.
func (n *Node) View() *View { return n.fsm.view.Load() }

// Epoch changes whenever an applied command may have changed a right, a context or a key version's state, after View
// shows that change. It is one atomic load.
func (n *Node) Epoch() uint64 { return n.fsm.epoch.Load() }

// Digest returns the digest of the newest applied state and the index of the last entry in it.
func (n *Node) Digest() (index uint64, digest [32]byte) {
	v := n.View()
	return v.Applied(), v.Digest()
}

// Snapshot writes a snapshot now and shortens the log. It does nothing when there is nothing new.
func (n *Node) Snapshot() error {
	if err := n.raft.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return fmt.Errorf("cluster: take a snapshot: %w", err)
	}
	return nil
}

// Failed gives at most one error: why the node has stopped. It met a command that it does not know, or an entry that does not
// open, was removed from the cluster, or led and could not commit. It then refuses proposals, has no lease and must be closed; its
// views stay at the entry before.
func (n *Node) Failed() <-chan error { return n.fsm.failures }

// Status is what an operator asks a node.
type Status struct {
	Leader    bool
	Voter     bool
	Term      uint64
	Applied   uint64 // index of the last entry in the state
	LastIndex uint64 // index of the last entry in the log
	Healthy   bool   // proposals can succeed
	Reason    string // why not, when not healthy
	PutBack   bool   // when it started, its records were those of an older copy
	Voteless  string // why it takes part in no election since it started, and which nodes it needs; empty when it does
	Waits     bool   // it is voteless because it needs more voters, not because it is catching up
	Resumed   bool   // an operator has unblocked it since it started
	// Blocked is set while this node is voteless and Resume would let its quorum continue.
	Blocked *Blockage
	// LogWrite is the slowest recent write to the Raft log. From a quarter of the leader lease on (50 ms) an operator should look
	// at the disk; from half of it on leaders change.
	LogWrite time.Duration
}

// Status returns how the node is now.
func (n *Node) Status() Status {
	s := Status{
		Leader: n.isLeader(), Voter: n.isVoter(n.cfg.NodeID), PutBack: n.rolledBack.Load(), Voteless: n.votingSuspendedReason(),
		Term: n.raft.CurrentTerm(), Applied: n.View().Applied(),
		LastIndex: n.raft.LastIndex(), LogWrite: n.storage.SlowestWrite(),
	}
	s.Waits, s.Resumed = n.guard.Waiting(), n.resumed.Load()
	if s.Voteless != "" {
		s.Blocked = n.blockage.Load()
	}
	s.Reason = n.unhealthyReason(s.Leader)
	s.Healthy = s.Reason == ""
	return s
}

func (n *Node) unhealthyReason(leads bool) string {
	select {
	case <-n.closed:
		return ErrClosed.Error()
	default:
	}
	if err := n.fsm.failure(); err != nil {
		return "the node has stopped: " + err.Error()
	}
	if err := n.storage.WriteError(); err != nil {
		return err.Error()
	}
	if n.watchdog.tripped() {
		return fmt.Sprintf("an entry was not committed within %v: the disk of the Raft log is slow, here or on the other nodes, or they have just started", commitWatchdogTimeout)
	}
	if reason := n.votingSuspendedReason(); reason != "" {
		return reason
	}
	if !leads && n.leader() == "" {
		return "there is no leader"
	}
	if n.Expired(n.Lease()) {
		return "this node has no lease: it does not keep up with the leader, or cannot reach it"
	}
	return ""
}

// Close stops the node. What was acknowledged stays. It is safe to call it more than once.
func (n *Node) Close() error {
	n.closeOnce.Do(func() { n.closeErr = n.close() })
	return n.closeErr
}

// close hands the leadership over, then ends Raft before its transport, and the transport before the stores: Raft panics when it
// meets a closed store.
func (n *Node) close() error {
	verified := n.raft != nil && !n.checkingRollback.Load() && n.fsm.failure() == nil
	if n.raft != nil && n.stoppedErr() == nil && n.isLeader() && countVoters(n.servers()) > 1 {
		ctx, cancel := context.WithTimeout(context.Background(), leadershipTransferTimeout)
		_ = n.transferLeadership(ctx, "") // without, the others elect one
		cancel()
	}
	close(n.closed)
	n.stop()
	n.fence.Revoke()
	if n.net != nil {
		n.net.Handle(nil)
	}
	if n.raft != nil {
		if err := n.stopRaft(); err != nil {
			return err
		}
	}
	n.loops.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	release, err := n.lockSnapshots(ctx)
	if err != nil {
		return fmt.Errorf("cluster: the data directory is still written to: %w", err)
	}
	defer release()
	return errors.Join(n.trans.Close(), n.markShutdown(verified), n.storage.Close())
}

func (n *Node) stopRaft() error {
	stopped := make(chan error, 1)
	go func() {
		err := n.raft.Shutdown().Error()
		close(n.raftStopped)
		stopped <- err
	}()
	select {
	case err := <-stopped:
		if err != nil {
			return fmt.Errorf("cluster: stop Raft: %w", err)
		}
		return nil
	case <-time.After(closeTimeout):
		return fmt.Errorf("cluster: Raft did not stop within %v: its disk does not answer", closeTimeout)
	}
}
