package appliance

import (
	"context"
	"fmt"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/cluster"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/hsm"
)

// unprovisioned is what a node says before its first run: nothing about its machine.
var unprovisioned = wire.State{State: wire.StateUnprovisioned, Reasons: []wire.Reason{{
	Code: wire.StateUnprovisioned, Detail: "This node has not been set up.",
	NextStep: "Run 'cryptoserve init' on its machine, or let it join a cluster with 'cryptoserve join CODE'.",
}}}

// auditRecordRoom is more than the audit record of one operation needs, in bytes. With less left and no next segment the
// node refuses operations, so it must not be sent any. Batches have longer records and are refused earlier.
const auditRecordRoom = 8192

// alarmDays is how many days before the disk of the audit log is full its operator is told.
const alarmDays = 21

// judgement is what the states of the parts mean for the node. Its reasons are in the order of the parts.
type judgement struct {
	state   string
	reasons []wire.Reason
}

func (j *judgement) add(state string, kind fault.Kind, detail, next string) {
	j.addCode(state, kind.Code(), detail, next)
}

func (j *judgement) addCode(state, code, detail, next string) {
	if j.state != wire.StateFailed {
		j.state = state
	}
	j.reasons = append(j.reasons, wire.Reason{Code: code, Detail: detail, NextStep: next})
}

// trouble adds what does not keep the node from serving.
func (j *judgement) trouble(t *fleet.Trouble) {
	if t != nil {
		j.addCode(wire.StateDegraded, t.Code, t.Detail, t.NextStep)
	}
}

// judge says what the node is, why, and what to do. Anybody may ask, so no text of the system, such as a path, is in it.
// The exception is the local socket of a blocked node, which the operator must pass to a command.
func judge(token hsm.Status, grace time.Duration, records audit.Status, ledger cluster.Status, others others, now time.Time) judgement {
	j := judgement{state: wire.StateOperational, reasons: []wire.Reason{}}
	j.token(token, grace, now)
	j.audit(records)
	switch {
	case !others.current && others.refuse > 0:
		j.add(wire.StateFailed, fault.StaleReplica, lostOthers+" Other nodes do not accept it as a member.", "Look at 'cryptoserve cluster members' on "+
			"another node. If this one was removed, stop it; to use the machine again clear its data directory and token and join as a new node.")
	case !others.current && ledger.Voteless != "":
		j.add(wire.StateFailed, fault.StaleReplica, "The node does not serve yet: "+ledger.Voteless+".",
			votelessNextStep(ledger, others.socket))
	case !others.current:
		j.add(wire.StateFailed, fault.StaleReplica, lostOthers, "Look at the network between the nodes, at the other nodes and at the disk of this "+
			"one; the node resumes automatically when it reaches a majority.")
	case !ledger.Healthy:
		j.add(wire.StateDegraded, fault.LedgerUnavailable, "Changes cannot be recorded. Encrypt and decrypt go on.",
			"Look at the disk of the data directory: space, health and speed. The node's log says why.")
	}
	if ledger.PutBack && ledger.Voteless == "" {
		outcome := "Other nodes gave it what was missing."
		if ledger.Resumed {
			outcome = "An operator resumed the cluster without all nodes, so writes may be lost."
		}
		j.reasons = append(j.reasons, wire.Reason{
			Code:     "records-put-back",
			Detail:   "When this node started, its records were those of an older copy. " + outcome,
			NextStep: "Find out who put back its disk, folder or virtual machine: two nodes at a time lose changes. A restart ends this notice.",
		})
	}
	j.trouble(others.splitBrain)
	j.trouble(others.backups)
	j.trouble(others.certificates)
	j.trouble(others.masterKey)
	j.trouble(others.rotation)
	j.trouble(others.notTaken)
	j.trouble(others.auditLog)
	j.trouble(others.unsigned)
	for _, t := range others.sinks {
		j.trouble(t)
	}
	if t := others.clock; t != nil { // the node serves normally, so its state stays
		j.reasons = append(j.reasons, wire.Reason{Code: t.Code, Detail: t.Detail, NextStep: t.NextStep})
	}
	if others.former != "" { // nothing is wrong with the node either
		j.reasons = append(j.reasons, wire.Reason{
			Code: "certificate-ends", Detail: others.former, NextStep: "Give them the certificate that 'cryptoserve cluster ca' prints.",
		})
	}
	if u := others.upgrade; u != nil { // nothing is wrong with the node, so its state stays
		j.reasons = append(j.reasons, wire.Reason{Code: "upgrade-not-finalised", Detail: u.Detail, NextStep: u.NextStep})
	}
	for _, notice := range others.notices {
		j.reasons = append(j.reasons, wire.Reason{Code: notice.Code, Detail: notice.Detail, NextStep: notice.NextStep})
	}
	return j
}

// others is how this node stands with the rest of the cluster.
type others struct {
	current bool   // it may answer from its records
	refuse  int    // how many nodes do not accept it as a member
	socket  string // path of the local socket; empty for none
	upgrade *fleet.Upgrade
	notices []fleet.Notice
	backups *fleet.Trouble

	splitBrain   *fleet.Trouble
	certificates *fleet.Trouble
	clock        *fleet.Trouble
	masterKey    *fleet.Trouble
	rotation     *fleet.Trouble
	notTaken     *fleet.Trouble // the configuration that was read again
	auditLog     *fleet.Trouble // a signed log that was changed
	unsigned     *fleet.Trouble // a log that is not signed any more
	sinks        []*fleet.Trouble
	former       string // that the former certificate of the cluster CA ends
}

const lostOthers = "The node has no contact with a majority of the cluster, so it cannot know whether rights were taken away. " +
	"It serves contexts with consistency strict only, and those only when the majority answers."

func (j *judgement) token(token hsm.Status, grace time.Duration, now time.Time) {
	if !token.Down {
		return
	}
	what, next := "The token does not answer", "Reconnect the token, or look at its own log; the node reconnects automatically."
	if token.PINRefused {
		what, next = "The token refused the PIN", "Correct the PIN file, or connect the right token, and restart the node: it does not try a refused PIN again."
	}
	if left := grace - now.Sub(token.Since); left > 0 {
		j.add(wire.StateDegraded, fault.HSMUnavailable, what+"; cached keys serve for "+left.Round(time.Second).String()+" more.", next)
	} else {
		j.add(wire.StateFailed, fault.HSMUnavailable, what+"; it has not served since "+token.Since.UTC().Format(time.RFC3339)+".", next)
	}
}

func (j *judgement) audit(records audit.Status) {
	switch {
	case records.Latched:
		j.add(wire.StateFailed, fault.AuditUnavailable, "Audit records cannot be written; the node's log says why.",
			"Mend the disk of the audit folder, run 'cryptoserved audit verify DIR' on it, then restart the node.")
	case records.SpareMissing && records.BytesLeft < auditRecordRoom:
		j.add(wire.StateFailed, fault.AuditUnavailable, "There is no room for another audit record.",
			"Free space on the disk of the audit folder; the node then resumes automatically.")
	case records.SpareMissing:
		j.add(wire.StateDegraded, fault.AuditUnavailable, "There is no room for the next audit segment.",
			"Free space on the disk of the audit folder; when the current segment is full, operations are refused.")
	case records.DaysLeft > 0 && records.DaysLeft <= alarmDays:
		j.addCode(wire.StateDegraded, "audit-disk-filling", fmt.Sprintf("The disk of the audit log is full in about %d days if the log goes on "+
			"growing as it does. Then operations are refused.", records.DaysLeft),
			"Give the disk of the audit folder more space, or set a shorter audit.keep in the node's configuration file.")
	}
}

// canFail is how many more nodes can fail; nil while that is not known, and in a cluster that nobody can join.
func (n *node) canFail() *int {
	seen := n.seen.Load()
	if seen == nil || n.network == nil {
		return nil
	}
	return new(seen.Quorum.Spare())
}

// state says how this node is. It makes no call to the token or the disk.
func (n *node) state() wire.State {
	j := judge(n.hsm.Status(), n.cfg.HSM.GracePeriod(), n.audit.Status(), n.cluster.Status(), n.others(), time.Now())
	return wire.State{
		State: j.state, Reasons: j.reasons, Version: Version, Node: n.identity.NodeID, Cluster: n.identity.ClusterID,
		AuditDaysLeft: n.audit.Status().DaysLeft, CanFail: n.canFail(),
	}
}

// unfit tells why this node could not take the place of another one, apart from its replicated state.
func (n *node) unfit() string {
	if n.upgrades.leaving.Load() {
		return "it restarts into another program"
	}
	if token := n.hsm.Status(); token.Down {
		return "its token does not answer"
	}
	if audit := n.audit.Status(); audit.Latched || audit.SpareMissing && audit.BytesLeft < auditRecordRoom {
		return "its audit log cannot be written"
	}
	if n.pki.CheckPeer() != nil {
		return "its certificate cannot be renewed"
	}
	if n.pki.Server() != nil { // the engine is there before it
		if n.engine.AwaitsMasterKey() {
			return "its token lacks a master key: see 'cryptoserve cluster master-key'"
		}
	}
	return ""
}

// lookEvery is how often a node asks how the others are.
const lookEvery = 5 * time.Second

func (n *node) lookAtCluster(ctx context.Context) {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		n.seen.Store(n.engine.LookAtCluster(ctx))
		n.engine.WatchRotation(ctx)
		installed, _ := n.upgrades.installed.Version(ctx, Version) // empty when it does not run: an upgrade says why
		n.upgrades.known.Store(&installed)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (n *node) others() others {
	o := others{
		current: n.engine.Current(), upgrade: n.engine.Upgrade(), notices: n.engine.Notices(), backups: n.engine.BackupTrouble(),
		certificates: n.pki.Finding(host.Now()), masterKey: n.engine.MissingMasterKey(), former: n.pki.PreviousCANotice(host.Now()),
		notTaken: n.notTaken.Load(), auditLog: n.logTrouble(), unsigned: n.unsigned.Load(), sinks: sinkTroubles(n.sinks.Status(), host.Now()),
	}
	o.splitBrain = n.split.Load().trouble(time.Now())
	if socket := n.socket.Load(); socket != nil {
		o.socket = *socket
	}
	o.clock = n.clockTrouble()
	o.rotation = n.engine.StalledRotation()
	if n.network != nil {
		o.refuse = n.network.RefusedBy()
	}
	return o
}

// logNotices logs what waits for a person, when it is new. told holds the details of the last time.
func (n *node) logNotices(told map[string]bool) map[string]bool {
	now := map[string]bool{}
	for _, notice := range n.engine.Notices() {
		if now[notice.Detail] = true; !told[notice.Detail] {
			n.log.Warn("something waits for a person", "code", notice.Code, "detail", notice.Detail, "next_step", notice.NextStep)
		}
	}
	return now
}

// ready reports whether the node may be sent requests.
func (n *node) ready() error {
	if !n.engine.Current() {
		return fault.New(fault.StaleReplica, "appliance.ready", lostOthers)
	}
	if s := n.state(); s.State == wire.StateFailed {
		return fault.New(fault.Unavailable, "appliance.ready", s.Reasons[0].Detail)
	}
	if missing := n.engine.MissingMasterKey(); missing != nil && n.engine.AwaitsMasterKey() {
		return fault.New(fault.Unavailable, "appliance.ready", missing.Detail)
	}
	return nil
}
