package state

import (
	"fmt"

	"github.com/hashicorp/go-memdb"

	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

// maxAuditLogs is how many logs a node can have had: another one begins when records are missing.
const maxAuditLogs = 16

// AuditLogs returns what is known of the audit logs of all nodes, those that were removed too.
func (v *View) AuditLogs() []*directory.AuditLog {
	return all[directory.AuditLog](v.txn, tableAuditLogs, indexID)
}

// AuditLog returns what is known of the audit log with an origin.
func (v *View) AuditLog(origin string) *directory.AuditLog {
	return first[directory.AuditLog](v.txn, tableAuditLogs, indexID, origin)
}

// recordCheckpoint takes only what the token of the log's own node signed: a node cannot speak for the log of another one.
func recordCheckpoint(txn *memdb.Txn, c command.RecordCheckpoint) command.Outcome {
	next := c.Log
	if !next.Valid() {
		return rejection(fault.Malformed, "the checkpoint is not whole")
	}
	token, key, err := checkpoint.HSMKey(next.Keys)
	if err != nil {
		return rejection(fault.Malformed, "the checkpoint is not one that the node signed")
	}
	if !validAuditLogKeys(&next) { // one that nobody can read would spoil the policy of the whole cluster
		return rejection(fault.Malformed, "a key of the audit log is none")
	}
	signed, err := checkpoint.Open(next.Checkpoint, token)
	if err != nil || signed.Origin != next.Origin || signed.N != next.Size || signed.Hash != next.Root || !originBelongsToNode(txn, next.Origin, next.Node) {
		return rejection(fault.Malformed, "the checkpoint is not one that the node signed")
	}
	if m := first[directory.Member](txn, tableMembers, indexID, next.Node); m != nil && m.Key != key {
		return rejection(fault.Conflict, "another key signed the checkpoint than that of the node")
	}
	now := first[directory.AuditLog](txn, tableAuditLogs, indexID, next.Origin)
	switch {
	case now == nil:
		logs := 0
		for _, l := range all[directory.AuditLog](txn, tableAuditLogs, indexID) {
			if l.Node == next.Node {
				logs++
			}
		}
		if logs >= maxAuditLogs {
			return rejection(fault.Conflict, fmt.Sprintf("the node has begun %d audit logs already", logs))
		}
	case next.Size < now.Size || next.Size == now.Size && next.Root != now.Root:
		return rejection(fault.Conflict, fmt.Sprintf("the cluster knows another audit log of this node, with %d records", now.Size))
	default:
		if _, before, err := checkpoint.HSMKey(now.Keys); err != nil || before != key {
			return rejection(fault.Conflict, "another key signed for this audit log before")
		}
	}
	put(txn, tableAuditLogs, &next)
	return accepted
}

// originBelongsToNode reports whether an origin is that of a node's first log, or of one that it began behind missing records.
func originBelongsToNode(txn *memdb.Txn, origin, node string) bool {
	here := first[directory.Cluster](txn, tableCluster, indexID, "")
	cluster, of, _, err := checkpoint.ParseOrigin(origin)
	return err == nil && here != nil && cluster == here.ID && of == node
}

func validAuditLogKeys(l *directory.AuditLog) bool {
	for _, key := range l.Keys {
		if _, err := checkpoint.NewVerifier(key); err != nil {
			return false
		}
	}
	_, err := checkpoint.NewWitnessVerifier(l.Witness)
	return err == nil
}
