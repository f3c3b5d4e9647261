package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func setAcceptedFinding(txn *memdb.Txn, c command.SetAcceptedFinding) command.Outcome {
	cluster := first[entity.Cluster](txn, tableCluster, indexID, "")

	var accepted []entity.AcceptedFinding
	for _, f := range cluster.Accepted {
		if f.Code != c.Finding.Code {
			accepted = append(accepted, f)
		}
	}
	if c.Finding.Detail != "" {
		accepted = append(accepted, c.Finding)
	}

	return replace(txn, tableCluster, cluster, func(n *entity.Cluster) { n.Accepted = accepted })
}
