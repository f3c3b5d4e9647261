package main

import (
	"io/fs"

	"cryptoserve/engine/sys/atomicfile"
)

// ownedByRoot reports whether root owns a file. It is false on a system without user IDs.
func ownedByRoot(info fs.FileInfo) bool {
	uid, _, known := atomicfile.Owner(info)
	return known && uid == 0
}
