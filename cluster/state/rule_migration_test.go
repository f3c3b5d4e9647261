package state

import (
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/entity"
)

func TestDestroyingAMigratedLegacyMasterDeletesItsObject(t *testing.T) {
	for _, migrated := range []bool{false, true} {
		db, master := worldAtProtocol(t, 4), statetest.NewMaster("ten-a", 9)
		master.Wrapped = statetest.Fill(40, 0x99)
		edit(db, func(txn *memdb.Txn) {
			replace(txn, tableCluster, first[entity.Cluster](txn, tableCluster, indexID, ""),
				func(n *entity.Cluster) { n.Migrated = migrated })
			put(txn, tableMasters, &master)
			eraseLegacyMaster(txn, &master, "ten-a")
		})
		if got := deleting(db, master.Wrapped); got != migrated {
			t.Errorf("migrated: %v, deletion scheduled: %v", migrated, got)
		}
	}
}
