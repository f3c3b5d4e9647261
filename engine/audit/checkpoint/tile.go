package checkpoint

import (
	"fmt"
	"strings"

	"golang.org/x/mod/sumdb/tlog"
)

// ParseTile parses a c2sp.org/tlog-tiles path, and reports whether a tree of the given size has that tile. Package tlog
// uses another form, which includes the tile height and has "data" in place of "entries".
func ParseTile(path string, size int64) (tlog.Tile, bool) {
	rest, ok := strings.CutPrefix(path, "tile/")
	if entries, is := strings.CutPrefix(rest, "entries/"); is {
		rest = "data/" + entries
	} else if strings.HasPrefix(rest, "data/") {
		ok = false
	}
	t, err := tlog.ParseTilePath(fmt.Sprintf("tile/%d/%s", TileHeight, rest))
	if !ok || err != nil || t.L > 5 || t.N > size { // the last condition prevents overflow below
		return tlog.Tile{}, false
	}
	return t, t.N<<TileHeight+int64(t.W) <= size>>(TileHeight*max(t.L, 0))
}
