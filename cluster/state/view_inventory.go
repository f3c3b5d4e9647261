package state

import (
	"iter"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/keys"
)

// KeyInventory lists the key material that has not been destroyed or retired. It reads every key version.
func (v *View) KeyInventory() keys.Inventory {
	found := keys.Inventory{}
	for part := range v.KeyInventoryParts() {
		part.AddTo(found)
	}
	return found
}

// KeyInventoryParts divides KeyInventory into parts, most of which outlast a write. It reads no records itself.
func (v *View) KeyInventoryParts() iter.Seq[keys.InventoryPart] {
	return func(yield func(keys.InventoryPart) bool) {
		for _, t := range tables {
			for part := range t.inventoryParts(v.txn) {
				if !yield(part) {
					return
				}
			}
		}
	}
}

func (k *recordKind[R]) inventoryParts(txn *memdb.Txn) iter.Seq[keys.InventoryPart] {
	return func(yield func(keys.InventoryPart) bool) {
		switch m := k.material; {
		case m == nil:
		case m.totalInventory != nil:
			yield(keys.InventoryPart{AddTo: func(found keys.Inventory) { m.totalInventory(txn, found) }})
		case m.inventory != nil:
			for id, records := range txn.Pages(k.name) {
				add := func(found keys.Inventory) {
					for r := range records {
						m.inventory(r.(*R), found)
					}
				}

				if !yield(keys.InventoryPart{ID: id, AddTo: add}) {
					return
				}
			}
		}
	}
}
