package notary

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/audit/tree"
	"cryptoserve/engine/fault"
)

// Newest returns the newest checkpoint; nil before the first.
func (n *Notary) Newest() *Signed { return n.newest.Load() }

// HandleAddCheckpoint cosigns a checkpoint of another node, if it goes on from what this node cosigned before: the body of an add-checkpoint request, and the
// status and body of its answer.
func (n *Notary) HandleAddCheckpoint(ctx context.Context, body []byte) (status int, response []byte, err error) {
	return n.witness.HandleAddCheckpoint(ctx, body)
}

var (
	errNoProof = fault.New(fault.NotFound, "audit.proof", "the log of this node has no such record")
	errNoTile  = fault.New(fault.NotFound, "audit.tile", "the log of this node has no such part")
)

// Prove returns the proof that a record is in the log, as a file of c2sp.org/tlog-proof with the receipt in its extra line. It waits for the next
// checkpoint when the record is newer than the last one.
func (n *Notary) Prove(ctx context.Context, of audit.Receipt) ([]byte, error) {
	s, err := n.awaitCheckpoint(ctx, of.Sequence)
	if err != nil {
		return nil, err
	}
	if of.Sequence < s.First || of.Sequence >= s.Next() {
		return nil, errNoProof
	}
	index := int64(of.Sequence - s.First) // #nosec G115 -- less than N
	leaf, err := n.tree.ReadHashes([]int64{tlog.StoredHashIndex(0, index)})
	if errors.Is(err, tree.ErrRemoved) || err == nil && leaf[0] != tlog.RecordHash(of.Hash[:]) {
		return nil, errNoProof
	}
	if err != nil {
		return nil, err
	}
	proof, err := checkpoint.Prove(s.Text, index, n.tree)
	if err != nil {
		return nil, err
	}
	proof.Extra = []byte(of.String()) // who checks it needs nothing else
	return proof.Marshal(), nil
}

// awaitCheckpoint returns the first checkpoint that has a record, or the newest when there is no such record yet.
func (n *Notary) awaitCheckpoint(ctx context.Context, sequence uint64) (*Signed, error) {
	for {
		n.mu.Lock()
		changed := n.changed
		n.mu.Unlock()
		s := n.newest.Load()
		if s != nil && (sequence < s.Next() || sequence > n.Log.Status().Sequence) {
			return s, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, fault.Wrap(fault.Unavailable, "audit.proof", "the record is in no signed checkpoint yet: try again in some seconds", ctx.Err())
		}
	}
}

// File returns a file of the log as c2sp.org/tlog-tiles has it: checkpoint, tile/L/N, tile/L/N.p/W, or tile/entries/N.
func (n *Notary) File(path string) ([]byte, error) {
	s := n.newest.Load()
	if s == nil {
		return nil, errNoTile
	}
	if path == "checkpoint" {
		return s.Text, nil
	}
	t, err := parseTile(path)
	if err != nil {
		return nil, errNoTile
	}
	if t.N > s.N { // what follows would overflow
		return nil, errNoTile
	}
	if end := t.N<<checkpoint.TileHeight + int64(t.W); end > s.N>>(checkpoint.TileHeight*max(t.L, 0)) {
		return nil, errNoTile
	}
	var data []byte
	if t.L < 0 {
		data, err = n.tree.Entries(t.N<<checkpoint.TileHeight, t.W)
	} else {
		data, err = tlog.ReadTileData(t, n.tree)
	}
	if errors.Is(err, tree.ErrRemoved) {
		return nil, errNoTile
	}
	return data, err
}

// parseTile reads the path of a tile. The module has the same paths, with the height of the tiles and "data" for the entries.
func parseTile(path string) (tlog.Tile, error) {
	rest, ok := strings.CutPrefix(path, "tile/")
	if entries, is := strings.CutPrefix(rest, "entries/"); is {
		rest = "data/" + entries
	} else if strings.HasPrefix(rest, "data/") {
		ok = false
	}
	t, err := tlog.ParseTilePath(fmt.Sprintf("tile/%d/%s", checkpoint.TileHeight, rest))
	if !ok || err != nil || t.L > 5 {
		return tlog.Tile{}, errNoTile
	}
	return t, nil
}
