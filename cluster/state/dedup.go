package state

import (
	"fmt"

	"github.com/hashicorp/go-memdb"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

// StoredOutcome is the outcome of a command.Once, stored in case the command is repeated.
type StoredOutcome struct {
	ID    [16]byte `cbor:"1,keyasint"`
	Index uint64   `cbor:"2,keyasint"` // of the entry that brought it first
	command.Outcome
}

// logIndexKey is an index of the log as a part of a key: twenty digits, so that the order of keys is that of numbers.
func logIndexKey(index uint64) string { return fmt.Sprintf("%020d", index) }

// applyOnce applies the command in the entry at index, unless an entry brought it before. The proposer had applied After when it
// made the command, so the first entry that brings it is behind After; while After is not more than DedupWindow behind index, neither
// is that one, and its outcome is still there.
func applyOnce(txn *memdb.Txn, index uint64, c command.Once) command.Outcome {
	if before := first[StoredOutcome](txn, tableOutcomes, indexID, string(c.ID[:])); before != nil {
		return before.Outcome
	}
	if index > command.DedupWindow && c.After < index-command.DedupWindow {
		return rejection(fault.LedgerUnavailable, "the change came so late that it is not known whether it was made before; look, and repeat it if it was not")
	}
	inside, err := c.Inner()
	if err != nil {
		return rejection(fault.Malformed, "there is no command in it") // Decode has read it: this does not happen
	}
	out := apply(txn, inside)
	if first[directory.Cluster](txn, tableCluster, indexID, "") == nil {
		return out // it was refused for that
	}
	expireOutcomes(txn, index)
	put(txn, tableOutcomes, &StoredOutcome{c.ID, index, out})
	return out
}

// expireOutcomes drops the outcomes that are DedupWindow entries old.
func expireOutcomes(txn *memdb.Txn, index uint64) {
	for index >= command.DedupWindow {
		oldest := first[StoredOutcome](txn, tableOutcomes, indexLogIndex+"_prefix")
		if oldest == nil || oldest.Index > index-command.DedupWindow {
			return
		}
		drop(txn, tableOutcomes, oldest)
	}
}
