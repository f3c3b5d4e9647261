package cluster

import (
	"fmt"
	"time"

	"cryptoserve/cluster/storage"
)

// Status describes a node's Raft state and health.
type Status struct {
	Leader    bool
	Voter     bool
	Standby   bool // see Node.Standby
	Term      uint64
	Applied   uint64 // last applied log index
	LastIndex uint64 // index of the last entry in the log
	Healthy   bool   // proposals can succeed or, on a standby, the node is replicating
	Reason    string // why the node is unhealthy
	PutBack   bool   // a rollback was detected at startup
	Voteless  string // why the node cannot vote yet; empty if it can
	Waits     bool   // the rollback check needs responses from more voters
	Resumed   bool   // an operator has overridden the rollback check; see Node.Resume
	// Blocked is set while this node cannot vote and the startup rollback check blocks a quorum of running voters.
	// Node.Resume unblocks them.
	Blocked *Blockage
	// LogWrite is the duration of the slowest recent write to the Raft log.
	LogWrite time.Duration
	// DiskProblem says that this node's data disk is full, stalled, or so slow that leadership is unstable. It is empty otherwise.
	DiskProblem string
	Digests     DigestStatus
}

// Status returns the node's current status. It never waits for the disk.
func (n *Node) Status() Status {
	s := Status{
		Leader: n.isLeader(), Voter: n.isVoter(n.cfg.NodeID), Voteless: n.votingSuspendedReason(),
		Term: n.raft.CurrentTerm(), Applied: n.View().Applied(),
		LastIndex: n.raft.LastIndex(), LogWrite: n.storage.Latency().Slowest, DiskProblem: n.DiskProblem(),
	}
	s.Standby, s.PutBack, s.Digests = n.Standby(), n.rolledBack.Load() && !n.rebuilding, n.digestStatus()
	s.Waits, s.Resumed = n.guard.Waiting(), n.resumed.Load()
	if s.Voteless != "" {
		s.Blocked = n.blockage.Load()
	}
	s.Reason = n.unhealthyReason(s.Leader)
	s.Healthy = s.Reason == ""

	if !s.Healthy && s.DiskProblem != "" && n.stoppedErr() == nil {
		s.Reason = s.DiskProblem + "; " + s.Reason
	}
	return s
}

// DiskFull is the Status.DiskProblem of a node that has no space for its Raft log.
const DiskFull = "the data disk is full"

// DiskHeadroom returns the free space that a node with the given Config.Dir needs for its Raft log and snapshots.
func DiskHeadroom(dir string) int64 { return storage.Headroom(dir) }

// DiskProblem returns Status.DiskProblem. It is cheaper than Status.
func (n *Node) DiskProblem() string {
	latency := n.storage.Latency()
	sustained := min(latency.Sustained, latency.Slowest) // a node without a leader stops writing, and Slowest expires

	switch {
	case n.storage.Full():
		return DiskFull
	case n.diskStalled():
		return fmt.Sprintf("the data disk has not completed a write for %v", latency.Pending.Round(time.Second))
	case sustained >= electionTimeout/2:
		return fmt.Sprintf("the data disk takes %v for each write", sustained.Round(100*time.Millisecond))
	default:
		return ""
	}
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
	if n.diskStalled() {
		return "this node cannot store entries"
	}
	if stall := n.cfg.timing().stall; n.watchdog.oldestPending() >= stall {
		return fmt.Sprintf("an entry was not committed within %v; a Raft log disk is slow on this or another "+
			"node, or the other nodes have just started", stall)
	}
	if reason := n.votingSuspendedReason(); reason != "" {
		return reason
	}
	if n.Standby() {
		if !n.Replicating() {
			return "this standby cannot reach the leader, or has not caught up since it started"
		}
		return ""
	}
	if !leads && n.leader() == "" {
		return "the cluster has no leader"
	}
	if n.Expired(n.Lease()) {
		return "this node has no lease because it is lagging behind the leader or cannot reach it"
	}
	if n.fence.Age() >= overdueRenewal {
		return "this node cannot renew its lease because it is lagging behind the leader or cannot reach it"
	}
	return ""
}
