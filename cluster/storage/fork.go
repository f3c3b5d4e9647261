package storage

import (
	"fmt"
	"path/filepath"

	"cryptoserve/engine/sys/atomicfile"
)

// forkFile exists from a resume that accepts data loss until the node has applied the start of the new history. It holds
// that history's ID, in decimal. It has no MAC, because any content requests a history.
const forkFile = "fork"

// MarkFork durably records that the cluster must start the history with the given ID.
func MarkFork(dir string, history uint64) error {
	return atomicfile.Replace(filepath.Join(dir, forkFile), fmt.Appendf(nil, "%d\n", history))
}

// PendingFork returns the ID that MarkFork recorded, or 0 if dir is not marked. A damaged marker yields 1.
func PendingFork(dir string) (uint64, error) { return readMarker(dir, forkFile) }

// ClearFork undoes MarkFork.
func ClearFork(dir string) error { return removeMarker(dir, forkFile) }
