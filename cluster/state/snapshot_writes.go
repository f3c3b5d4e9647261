package state

import (
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/stamp"
)

// SeenWrites returns the writes that the state has seen. It is empty before protocol version 5.
//
// No command may remove any, because followers would then reject the leader's snapshot. Only Backup.CopyInto does,
// before the node has peers.
func (v *View) SeenWrites() stamp.Vector {
	if h := historyOf(v.txn); h != nil {
		return h.vector()
	}
	return nil
}

// ScanSeenWrites returns the number of records in an authenticated sequence from EncodeItems, without loading them. If
// the history record is among them, it stores the state's SeenWrites in seen.
func ScanSeenWrites(encoded []byte, seen *stamp.Vector) (n uint64, err error) {
	wanted := tableNamed(tableHistory).number

	var i item
	for ; len(encoded) > 0; n++ {
		if encoded, err = command.UnmarshalFirstTrusted(encoded, &i); err != nil {
			return n, err
		}
		if i.Table != wanted {
			continue
		}

		var h history
		if _, err := command.UnmarshalFirstTrusted(i.Record, &h); err != nil {
			return n, err
		}
		*seen = h.vector()
	}
	return n, nil
}
