package health

import (
	"fmt"
	"regexp"
	"strconv"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/cluster"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/hsm"
)

// Unprovisioned is the state of a node before initial setup. It reveals nothing about the host.
var Unprovisioned = wire.State{State: wire.StateUnprovisioned, Reasons: []wire.Reason{{
	Code: wire.StateUnprovisioned, Detail: "This node has not been set up.",
	NextStep: "Run 'cryptoserve init' on its machine, or let it join a cluster with 'cryptoserve join CODE'.",
}}}

// minAuditFreeBytes exceeds the size of the audit record for a single operation. With less space and no spare segment
// the node rejects operations, so it reports itself as failed. Batches have longer records and are rejected sooner.
const minAuditFreeBytes = 8192

// diskWarningDays is how many days in advance the node warns that the audit disk will be full.
const diskWarningDays = 21

// NoQuorum describes a node that has lost contact with the quorum.
const NoQuorum = "The node has no contact with a majority of the cluster, so it cannot know whether rights were taken away. " +
	"It serves contexts with consistency strict only, and those only when the majority answers."

// Report is a node's overall state and the reasons for it, in component order.
type Report struct {
	State   string
	Reasons []wire.Reason
}

// Conditions holds the inputs to Evaluate other than the HSM, audit log and Raft status.
type Conditions struct {
	Current    bool   // the node holds a lease
	RejectedBy int    // number of nodes that reject it as a member
	Socket     string // path of the local socket; empty for none
	Upgrade    *fleet.Upgrade
	Notices    []fleet.Notice
	Backups    *fleet.Problem

	SplitBrain   *fleet.Problem
	Certificates *fleet.Problem
	Clock        *fleet.Problem
	MasterKey    *fleet.Problem
	Rotation     *fleet.Problem
	Reload       *fleet.Problem // the last configuration reload failed
	AuditLog     *fleet.Problem // a signed audit log was forked
	Unsigned     *fleet.Problem // an audit log is no longer being signed
	Sinks        []*fleet.Problem
	PreviousCA   string // notice that the previous CA certificate expires soon
}

// Evaluate returns the node's state with reasons and next steps. The result is served without authentication, so it
// contains no system details such as paths. The exception is the local socket of a blocked node, which the operator
// must pass to a command.
func Evaluate(
	token hsm.Status, grace time.Duration, records audit.Status, raft cluster.Status, c Conditions, now time.Time,
) Report {
	r := Report{State: wire.StateOperational, Reasons: []wire.Reason{}}
	r.addHSM(token, grace, now)
	r.addAudit(records)
	switch {
	case !c.Current && c.RejectedBy > 0:
		r.add(wire.StateFailed, fault.StaleReplica, NoQuorum+" Other nodes do not accept it as a member.",
			"Look at 'cryptoserve cluster members' on "+
				"another node. If this one was removed, stop it; to use the machine again clear its data directory and token and join as a new node.")
	case !c.Current && raft.Voteless != "":
		r.add(wire.StateFailed, fault.StaleReplica, "The node does not serve yet: "+raft.Voteless+".",
			nonVoterNextStep(raft, c.Socket))
	case !c.Current:
		r.add(wire.StateFailed, fault.StaleReplica, NoQuorum,
			"Look at the network between the nodes, at the other nodes and at the disk of this "+
				"one; the node resumes automatically when it reaches a majority.")
	case !raft.Healthy:
		r.add(wire.StateDegraded, fault.LedgerUnavailable, "Changes cannot be recorded. Encrypt and decrypt go on.",
			"Look at the disk of the data directory: space, health and speed. The node's log says why.")
	}
	if raft.PutBack && raft.Voteless == "" {
		outcome := "Other nodes gave it what was missing."
		if raft.Resumed {
			outcome = "An operator resumed the cluster without all nodes, so writes may be lost."
		}
		r.Reasons = append(r.Reasons, wire.Reason{
			Code:     "records-put-back",
			Detail:   "When this node started, its records were those of an older copy. " + outcome,
			NextStep: "Find out who put back its disk, folder or virtual machine: two nodes at a time lose changes. A restart ends this notice.",
		})
	}
	r.addFinding(c.SplitBrain)
	r.addFinding(c.Backups)
	r.addFinding(c.Certificates)
	r.addFinding(c.MasterKey)
	r.addFinding(c.Rotation)
	r.addFinding(c.Reload)
	r.addFinding(c.AuditLog)
	r.addFinding(c.Unsigned)
	for _, t := range c.Sinks {
		r.addFinding(t)
	}
	if t := c.Clock; t != nil { // does not affect the node's state
		r.Reasons = append(r.Reasons, wire.Reason{Code: t.Code, Detail: t.Detail, NextStep: t.NextStep})
	}
	if c.PreviousCA != "" { // does not affect the node's state
		r.Reasons = append(r.Reasons, wire.Reason{
			Code: "certificate-ends", Detail: c.PreviousCA,
			NextStep: "Give them the certificate that 'cryptoserve cluster ca' prints.",
		})
	}
	if u := c.Upgrade; u != nil { // does not affect the node's state
		r.Reasons = append(r.Reasons, wire.Reason{
			Code: "upgrade-not-finalised", Detail: u.Detail, NextStep: u.NextStep,
		})
	}
	for _, notice := range c.Notices {
		r.Reasons = append(r.Reasons, wire.Reason{Code: notice.Code, Detail: notice.Detail, NextStep: notice.NextStep})
	}
	return r
}

func (r *Report) add(state string, kind fault.Kind, detail, next string) {
	r.addCode(state, kind.Code(), detail, next)
}

func (r *Report) addCode(state, code, detail, next string) {
	if r.State != wire.StateFailed {
		r.State = state
	}
	r.Reasons = append(r.Reasons, wire.Reason{Code: code, Detail: detail, NextStep: next})
}

// addFinding adds a problem that degrades the node but does not stop it from serving. It ignores nil.
func (r *Report) addFinding(t *fleet.Problem) {
	if t != nil {
		r.addCode(wire.StateDegraded, t.Code, t.Detail, t.NextStep)
	}
}

func (r *Report) addHSM(token hsm.Status, grace time.Duration, now time.Time) {
	if !token.Down {
		return
	}
	what, next := "The token does not answer",
		"Reconnect the token, or look at its own log; the node reconnects automatically."
	if token.PINRefused {
		what, next = "The token refused the PIN", "Correct the PIN file, or connect the right token, and restart the node: it does not try a refused PIN again."
	}
	if left := grace - now.Sub(token.Since); left > 0 {
		r.add(wire.StateDegraded, fault.HSMUnavailable,
			what+"; cached keys serve for "+left.Round(time.Second).String()+" more.", next)
	} else {
		r.add(wire.StateFailed, fault.HSMUnavailable,
			what+"; it has not served since "+token.Since.UTC().Format(time.RFC3339)+".", next)
	}
}

func (r *Report) addAudit(records audit.Status) {
	switch {
	case records.Latched:
		r.add(wire.StateFailed, fault.AuditUnavailable, "Audit records cannot be written; the node's log says why.",
			"Mend the disk of the audit folder, run 'cryptoserved audit verify DIR' on it, then restart the node.")
	case auditFull(records):
		r.add(wire.StateFailed, fault.AuditUnavailable, "There is no room for another audit record.",
			"Free space on the disk of the audit folder; the node then resumes automatically.")
	case records.SpareMissing:
		r.add(wire.StateDegraded, fault.AuditUnavailable, "There is no room for the next audit segment.",
			"Free space on the disk of the audit folder; when the current segment is full, operations are refused.")
	case records.DaysLeft > 0 && records.DaysLeft <= diskWarningDays:
		r.addCode(wire.StateDegraded, "audit-disk-filling",
			fmt.Sprintf("The disk of the audit log is full in about %d days if the log goes on "+
				"growing as it does. Then operations are refused.", records.DaysLeft),
			"Give the disk of the audit folder more space, or set a shorter audit.keep in the node's configuration file.")
	}
}

// shellSafe matches a word that needs no quoting.
var shellSafe = regexp.MustCompile(`^[\w/.+-]+$`)

// nonVoterNextStep returns the next step for a node that is still a non-voter. socket is the path of its local socket,
// or empty if it has none.
func nonVoterNextStep(status cluster.Status, socket string) string {
	switch {
	case status.Blocked != nil && socket != "":
		command, risk := "cryptoserve cluster resume", " Nothing is lost unless a node was restored from an older copy."
		if socket != wire.NodeSocket {
			if !shellSafe.MatchString(socket) {
				socket = strconv.Quote(socket)
			}
			command += " --socket " + socket
		}
		if status.Blocked.RolledBack {
			command, risk = command+" --accept-data-loss", " Writes that only the stopped nodes have are then lost."
		}
		return "Start the stopped nodes. If that is not possible, run '" + command + "' on this node's host, " +
			"as root or the service account." + risk
	case status.Waits:
		return "Start the stopped nodes. If a quorum cannot be restored, follow runbooks/quorum-loss.md."
	default:
		return "Wait for the node to catch up. If this persists, run 'cryptoserve status' on the other nodes."
	}
}

// AuditWritable reports whether the audit log can take another record.
func AuditWritable(s audit.Status) bool { return !s.Latched && !auditFull(s) }

func auditFull(s audit.Status) bool { return s.SpareMissing && s.BytesLeft < minAuditFreeBytes }
