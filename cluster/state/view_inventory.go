package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/keys"
)

// KeyInventory lists the key material that has not been destroyed or retired. It reads every key version.
func (v *View) KeyInventory() keys.Inventory {
	found := keys.Inventory{}
	for _, t := range tables {
		t.addToInventory(v.txn, found)
	}
	return found
}

func (k *recordKind[R]) addToInventory(txn *memdb.Txn, found keys.Inventory) {
	if k.material != nil && k.material.inventory != nil {
		k.material.inventory(txn, found)
	}
}

// inventoryOf returns an inventory function that calls add with each record of a table.
func inventoryOf[R any](table string, add func(*R, keys.Inventory)) func(*memdb.Txn, keys.Inventory) {
	return func(txn *memdb.Txn, found keys.Inventory) {
		for r := range allRecords(txn, table) {
			add(r.(*R), found)
		}
	}
}
