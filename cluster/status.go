package cluster

import (
	"fmt"
	"time"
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
	// LogWrite is the duration of the slowest recent write to the Raft log. At 50 ms (a quarter of Raft's leader lease)
	// the disk needs attention, and at 100 ms leadership becomes unstable.
	LogWrite time.Duration
	Digests  DigestStatus
}

// Status returns the node's current status.
func (n *Node) Status() Status {
	s := Status{
		Leader: n.isLeader(), Voter: n.isVoter(n.cfg.NodeID), Voteless: n.votingSuspendedReason(),
		Term: n.raft.CurrentTerm(), Applied: n.View().Applied(),
		LastIndex: n.raft.LastIndex(), LogWrite: n.storage.SlowestWrite(),
	}
	s.Standby, s.PutBack, s.Digests = n.Standby(), n.rolledBack.Load() && !n.rebuilding, n.digestStatus()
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
		return fmt.Sprintf("an entry was not committed within %v; a Raft log disk is slow on this or another "+
			"node, or the other nodes have just started", commitWatchdogTimeout)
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
	return ""
}
