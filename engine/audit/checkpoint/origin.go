package checkpoint

import (
	"fmt"
	"strconv"
	"strings"
)

const (
	// A tile is a fixed-size piece of the Merkle tree that is served as one file (c2sp.org/tlog-tiles). TileHeight is
	// the number of tree levels that a tile spans, and TileWidth is the number of hashes in a full tile.
	TileHeight = 8
	TileWidth  = 1 << TileHeight
)

const originPrefix = "cryptoserve/"

// Origin returns the origin of a node's audit log, which is the name that identifies the log in its checkpoints.
func Origin(cluster, node string) string { return originPrefix + cluster + "/" + node }

// OriginFrom is like Origin, for a log whose first record has the given sequence number. If a node loses records and
// restarts its log after the gap, the result counts as a new log and gets a different origin.
func OriginFrom(cluster, node string, first uint64) string {
	if first <= 1 {
		return Origin(cluster, node)
	}
	return fmt.Sprintf("%s/%d", Origin(cluster, node), first)
}

// ParseOrigin is the inverse of OriginFrom.
func ParseOrigin(origin string) (cluster, node string, first uint64, err error) {
	parts := strings.Split(strings.TrimPrefix(origin, originPrefix), "/")
	first = 1
	if len(parts) == 3 {
		first, _ = strconv.ParseUint(parts[2], 10, 62) // errors are caught by the round-trip check below
	}
	if len(parts) < 2 || OriginFrom(parts[0], parts[1], first) != origin {
		return "", "", 0, fmt.Errorf("%q is not the origin of an appliance audit log", origin)
	}
	return parts[0], parts[1], first, nil
}
