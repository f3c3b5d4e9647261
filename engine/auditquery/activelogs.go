package auditquery

import (
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/record/directory"
)

// ActiveLogs returns the audit log that each node goes on with, by node: the one that begins last. The clocks of nodes
// have no say in it.
func ActiveLogs(known []*directory.AuditLog) map[string]*directory.AuditLog {
	logs, begins := map[string]*directory.AuditLog{}, map[string]uint64{}
	for _, l := range known {
		// the cluster takes no other origin
		if _, _, first, err := checkpoint.ParseOrigin(l.Origin); err == nil && first > begins[l.Node] {
			logs[l.Node], begins[l.Node] = l, first
		}
	}
	return logs
}
