package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

var requestChanged = rejection(fault.Conflict, "the pending request has changed")

// keepsRequests reports whether the state machine stops a request from replacing that of another user. The use cases
// check that too, but cannot see a concurrent request.
func keepsRequests(txn *memdb.Txn) bool {
	return first[entity.Cluster](txn, tableCluster, indexID, "").Since6()
}
