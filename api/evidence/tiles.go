package evidence

import (
	"errors"
	"fmt"
	"strings"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit/checkpoint"
)

const (
	tileHeight = checkpoint.TileHeight
	tileWidth  = checkpoint.TileWidth
)

// tileStore holds the exported Merkle tree tiles of one log. It downloads missing tiles with its fetch function, which
// is nil during offline verification.
type tileStore struct {
	dir   exportDir
	node  string
	fetch func(path string) ([]byte, error)
	err   error // accumulated write errors
}

func (t *tileStore) Height() int { return tileHeight }

func (t *tileStore) name(tile tlog.Tile) string {
	return t.node + "/" + tilePath(tile)
}

// tilePath returns a tile's path in the c2sp.org/tlog-tiles layout. This is the path that package tlog uses, without
// the tile height.
func tilePath(tile tlog.Tile) string {
	return strings.Replace(tile.Path(), fmt.Sprintf("tile/%d/", tileHeight), "tile/", 1)
}

// parseTilePath is the inverse of tilePath.
func parseTilePath(name string) (tlog.Tile, bool) {
	rest, ok := strings.CutPrefix(name, "tile/")
	tile, err := tlog.ParseTilePath(fmt.Sprintf("tile/%d/%s", tileHeight, rest))
	return tile, ok && err == nil
}

func (t *tileStore) ReadTiles(list []tlog.Tile) ([][]byte, error) {
	data := make([][]byte, len(list))
	for i, tile := range list {
		var err error
		if data[i], err = t.dir.read(t.name(tile)); err != nil && t.fetch != nil {
			data[i], err = t.fetch(tilePath(tile))
		}
		if err != nil {
			return nil, err
		}
	}
	return data, nil
}

// SaveTiles stores downloaded tiles after tlog has verified them.
func (t *tileStore) SaveTiles(list []tlog.Tile, data [][]byte) {
	if t.fetch == nil {
		return
	}
	for i, tile := range list {
		if _, err := t.dir.Stat(t.name(tile)); err != nil {
			t.err = errors.Join(t.err, t.dir.write(t.name(tile), data[i]))
		}
	}
}

// signedTree is a log's Merkle tree at a checkpoint.
type signedTree struct {
	checkpoint.Checkpoint
	cluster    string
	first      uint64 // sequence number of the first leaf
	hashes     tlog.HashReader
	cached     []tlog.Hash // hashes of full tiles, starting at cachedFrom
	cachedFrom int64
}

// openTree returns the tree of a checkpoint. The caller must verify the signatures.
func openTree(signed []byte, node string, from *tileStore) (*signedTree, error) {
	c, err := checkpoint.Parse(signed)
	if err != nil {
		return nil, err
	}
	cluster, of, first, err := checkpoint.ParseOrigin(c.Origin)
	if err != nil || of != node {
		return nil, fmt.Errorf("the checkpoint belongs to log %q, not to node %s", c.Origin, node)
	}
	return &signedTree{Checkpoint: c, cluster: cluster, first: first, hashes: tlog.TileHashReader(c.Tree, from)}, nil
}

// lastSequence returns the number of the last record in the tree.
func (t *signedTree) lastSequence() uint64 { return t.first + uint64(t.N) - 1 } // #nosec G115 -- a size

// tile returns the root hash of the nth full tile.
func (t *signedTree) tile(n int64) (tlog.Hash, error) {
	if n < t.cachedFrom || n >= t.cachedFrom+int64(len(t.cached)) {
		// Read all hashes in the same parent tile together.
		from := n &^ (tileWidth - 1)
		to := min(from+tileWidth, t.N>>tileHeight)
		var indexes []int64
		for i := n; i < to; i++ {
			indexes = append(indexes, tlog.StoredHashIndex(tileHeight, i))
		}
		hashes, err := t.hashes.ReadHashes(indexes)
		if err != nil {
			return tlog.Hash{}, err
		}
		t.cached, t.cachedFrom = hashes, n
	}
	return t.cached[n-t.cachedFrom], nil
}

// leaves returns the leaf hashes in [from, to), which must be within one tile.
func (t *signedTree) leaves(from, to int64) ([]tlog.Hash, error) {
	var indexes []int64
	for i := from; i < to; i++ {
		indexes = append(indexes, tlog.StoredHashIndex(0, i))
	}
	return t.hashes.ReadHashes(indexes)
}

// subtreeHash returns the root hash of a complete subtree.
func subtreeHash(leaves []tlog.Hash) tlog.Hash {
	if len(leaves) == 1 {
		return leaves[0]
	}
	half := len(leaves) / 2
	return tlog.NodeHash(subtreeHash(leaves[:half]), subtreeHash(leaves[half:]))
}
