package auditquery

import (
	"testing"

	"cryptoserve/engine/record/entity"
)

// TestActiveLogs has a node begin another log after its clock was set back.
func TestActiveLogs(t *testing.T) {
	logs := ActiveLogs([]*entity.AuditLog{
		{Node: "node_1", Origin: "cryptoserve/bank/node_1", At: 9000},
		{Node: "node_1", Origin: "cryptoserve/bank/node_1/7", At: 10},
		{Node: "node_1", Origin: "cryptoserve/bank/node_1/5", At: 5000},
		{Node: "node_2", Origin: "cryptoserve/bank/node_2", At: 1},
	})
	if len(logs) != 2 || logs["node_1"].At != 10 || logs["node_2"].At != 1 {
		t.Errorf("the logs that grow are %v", logs)
	}
}
