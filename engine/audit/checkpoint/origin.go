package checkpoint

import (
	"fmt"
	"strconv"
	"strings"
)

const (
	// TileHeight is the height of a tile, and TileWidth how many hashes a whole one has (c2sp.org/tlog-tiles).
	TileHeight = 8
	TileWidth  = 1 << TileHeight
)

const originPrefix = "cryptoserve/"

// Origin names the log of a node.
func Origin(cluster, node string) string { return originPrefix + cluster + "/" + node }

// OriginFrom is Origin for a log that may begin behind missing records. That is another log than the one that had them.
func OriginFrom(cluster, node string, first uint64) string {
	if first <= 1 {
		return Origin(cluster, node)
	}
	return fmt.Sprintf("%s/%d", Origin(cluster, node), first)
}

// ParseOrigin is the opposite of OriginFrom.
func ParseOrigin(origin string) (cluster, node string, first uint64, err error) {
	parts := strings.Split(strings.TrimPrefix(origin, originPrefix), "/")
	first = 1
	if len(parts) == 3 {
		first, _ = strconv.ParseUint(parts[2], 10, 62) // what is wrong shows below
	}
	if len(parts) < 2 || OriginFrom(parts[0], parts[1], first) != origin {
		return "", "", 0, fmt.Errorf("%q is no log of an appliance", origin)
	}
	return parts[0], parts[1], first, nil
}
