package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/fence"
	"cryptoserve/cluster/rollback"
	"cryptoserve/cluster/state"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/record/directory"
)

// ErrClosed is what calls of a closed node give.
var ErrClosed = errors.New("the node is closed")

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
