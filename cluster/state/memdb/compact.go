package memdb

// Compact frees the unused space in all indexes of a write transaction. Call it after loading many records: inserting in
// order leaves each B-tree node with an array of twice the size that it uses, whereas a copy of the node has no excess.
func (t *Txn) Compact() {
	clear(t.owned)
	for slot := range t.trees {
		t.writable(index{slot: slot}).ScanMut(func(string, any) bool { return true }) // copies each node that it visits
	}
}
