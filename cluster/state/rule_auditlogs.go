package state

import (
	"fmt"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// maxAuditLogs is the maximum number of audit logs per node. A node starts a new log when records are missing from its
// current log.
const maxAuditLogs = 16

// recordCheckpoint stores the latest checkpoint of an audit log. The checkpoint must be signed by the HSM of the node
// that owns the log, so a node cannot forge another node's checkpoint.
func recordCheckpoint(txn *memdb.Txn, c command.RecordCheckpoint) command.Outcome {
	next := c.Log
	if !next.Valid() {
		return rejection(fault.Malformed, "the checkpoint is not whole")
	}

	token, key, err := checkpoint.HSMKey(next.Keys)
	if err != nil {
		return rejection(fault.Malformed, "the checkpoint is not one that the node signed")
	}
	if !validAuditLogKeys(&next) { // one unparsable public key would break audit verification for all nodes
		return rejection(fault.Malformed, "a key of the audit log is none")
	}

	signed, err := checkpoint.Open(next.Checkpoint, token)
	matchesLog := err == nil && signed.Origin == next.Origin && signed.N == next.Size && signed.Hash == next.Root
	if !matchesLog || !originBelongsToNode(txn, next.Origin, next.Node) {
		return rejection(fault.Malformed, "the checkpoint is not one that the node signed")
	}
	if m := first[entity.Member](txn, tableMembers, indexID, next.Node); m != nil && m.Key != key {
		return rejection(fault.Conflict, "another key signed the checkpoint than that of the node")
	}

	now := first[entity.AuditLog](txn, tableAuditLogs, indexID, next.Origin)
	forked := now != nil && next.Size == now.Size && next.Root != now.Root
	switch {
	case now == nil:
		logs := 0
		for _, l := range all[entity.AuditLog](txn, tableAuditLogs, indexID) {
			if l.Node == next.Node {
				logs++
			}
		}
		if logs >= maxAuditLogs {
			return rejection(fault.Conflict, fmt.Sprintf("the node has begun %d audit logs already", logs))
		}
	case next.Size < now.Size || forked:
		return rejection(fault.Conflict, fmt.Sprintf("the cluster knows another audit log of this node, with %d records", now.Size))
	default:
		if _, before, err := checkpoint.HSMKey(now.Keys); err != nil || before != key {
			return rejection(fault.Conflict, "another key signed for this audit log before")
		}
	}

	put(txn, tableAuditLogs, &next)
	return accepted
}

// originBelongsToNode reports whether origin names one of the node's audit logs in this cluster.
func originBelongsToNode(txn *memdb.Txn, origin, node string) bool {
	here := first[entity.Cluster](txn, tableCluster, indexID, "")
	cluster, of, _, err := checkpoint.ParseOrigin(origin)
	return err == nil && here != nil && cluster == here.ID && of == node
}

func validAuditLogKeys(l *entity.AuditLog) bool {
	for _, key := range l.Keys {
		if _, err := checkpoint.NewVerifier(key); err != nil {
			return false
		}
	}

	_, err := checkpoint.NewWitnessVerifier(l.Witness)
	return err == nil
}
