package enginetest

import (
	"sync/atomic"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/memdb"
)

// Edit changes records directly. The state is first reloaded into a new database, so that Visits does not count for
// other states that came from the same snapshot.
func (n *Node) Edit(edit func(*memdb.Txn)) {
	n.tb.Helper()
	db := state.New()
	txn := db.Txn(true)
	n.Check(n.State.view.Load().EncodeItems(func(item []byte) error {
		_, err := state.DecodeItems(txn, item)
		return err
	}))
	edit(txn)
	txn.Commit()
	n.State.Rollback(Snapshot{db, n.State.Applied()})
}

// Visits returns the number of records that are read while a function runs. Call Edit first.
func (n *Node) Visits(run func()) int64 {
	view, visits := n.State.view.Load(), new(atomic.Int64)
	view.CountVisits(visits)
	defer view.CountVisits(nil)
	run()
	return visits.Load()
}
