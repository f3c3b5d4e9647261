package checkpoint

import (
	"fmt"
	"strconv"
	"strings"
)

const (
	// TileHeight is the height of a tile, and TileWidth is the number of hashes in a full tile (c2sp.org/tlog-tiles).
	TileHeight = 8
	TileWidth  = 1 << TileHeight
)

const originPrefix = "cryptoserve/"

// Origin returns the checkpoint origin of a node's log.
func Origin(cluster, node string) string { return originPrefix + cluster + "/" + node }

// OriginFrom is like Origin for a log that starts at the given record. A log that restarts after missing records is a
// new log with a distinct origin.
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
