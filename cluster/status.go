package cluster

import (
	"fmt"
	"time"
)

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
