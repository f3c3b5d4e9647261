package auditquery

import (
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/record/entity"
)

// ActiveLogs returns the audit log that each node is currently writing, keyed by node ID. A node has several logs if it
// had to start a new one after losing records. The current log is the one with the highest first sequence number, so
// the result does not depend on node clocks.
func ActiveLogs(known []*entity.AuditLog) map[string]*entity.AuditLog {
	logs, begins := map[string]*entity.AuditLog{}, map[string]uint64{}
	for _, l := range known {
		// ParseOrigin is not expected to fail, because the state machine validates every origin before it stores the
		// log.
		if _, _, first, err := checkpoint.ParseOrigin(l.Origin); err == nil && first > begins[l.Node] {
			logs[l.Node], begins[l.Node] = l, first
		}
	}
	return logs
}
