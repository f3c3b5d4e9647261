package state

import (
	"bytes"
	"fmt"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sys/seam"
)

// packed returns the packing of a kind that can have millions of records. It uses the encoding of snapshots, so that
// they can copy it.
func packed[R any]() *memdb.Packing {
	decode := func(encoded []byte) any {
		r := new(R)
		if _, err := command.UnmarshalFirstTrusted(encoded, r); err != nil {
			panic(fmt.Sprintf("cluster: decode a %T: %v", r, err)) // a snapshot of it would be unreadable too
		}
		return r
	}
	return &memdb.Packing{Encode: encodedRecord, Decode: decode, Forced: seam.ForcesPacking}
}

// packedVersions pins the versions that await their erasure, which the engine follows by their pointers.
func packedVersions() *memdb.Packing {
	packing := packed[keys.Version]()
	packing.Pinned = func(record any) bool { return record.(*keys.Version).DestroyAt != 0 }
	return packing
}

// sameRecord reports whether two records of a kind have the same contents, or are both nil.
func sameRecord[R any](a, b *R) bool {
	if a == nil || b == nil {
		return a == b
	}
	return bytes.Equal(encodedRecord(a), encodedRecord(b))
}

// ForcePacking makes all states pack even their smallest tables; see memdb.Packing.Forced. A test binary must call it
// before it uses a state.
func ForcePacking() {
	for _, t := range tables {
		if packing := t.indexes[indexID].Packing; packing != nil {
			packing.Forced = true
		}
	}
}
