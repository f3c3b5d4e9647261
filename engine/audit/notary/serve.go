package notary

import (
	"context"
	"errors"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/audit/tree"
	"cryptoserve/engine/fault"
)

// Newest returns the latest checkpoint, or nil if none has been signed.
func (n *Notary) Newest() *Signed { return n.newest.Load() }

// HandleAddCheckpoint cosigns another node's checkpoint if it is consistent with the last one that this node cosigned.
// It takes the body of an add-checkpoint request and returns the status and body of the response.
func (n *Notary) HandleAddCheckpoint(ctx context.Context, body []byte) (status int, response []byte, err error) {
	return n.witness.HandleAddCheckpoint(ctx, body)
}

var (
	errNoProof = fault.New(fault.NotFound, "audit.proof", "record not found in this node's audit log")
	errNoTile  = fault.New(fault.NotFound, "audit.tile", "checkpoint or tile not found in this node's audit log")
)

// Prove returns the inclusion proof for a record as a c2sp.org/tlog-proof file. The file's "extra" line holds the
// record's receipt. If the latest checkpoint does not cover the record yet, Prove waits for one that does.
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
	proof, err := n.ProveIn(n.CheckpointFor(s, index), index)
	if err != nil {
		return nil, err
	}
	proof.Extra = []byte(of.String()) // makes the proof self-contained
	return proof.Marshal(), nil
}

// ProveIn returns the inclusion proof for the record at an index, against one of the log's checkpoints.
func (n *Notary) ProveIn(signed []byte, index int64) (*checkpoint.Proof, error) {
	return checkpoint.Prove(signed, index, n.tree)
}

// CheckpointFor returns the checkpoint against which to prove the record at an index.
func (n *Notary) CheckpointFor(latest *Signed, index int64) []byte {
	if n.ProofCheckpoint == nil {
		return latest.Text
	}
	signed := n.ProofCheckpoint(latest.Origin, index)
	earlier, err := checkpoint.Parse(signed)
	if err != nil || earlier.N > latest.N {
		return latest.Text
	}
	// If retention has removed the start of a tile, an export uses one proof for the rest of the tile, so the checkpoint
	// must cover all of it.
	start := index &^ (checkpoint.TileWidth - 1)
	if _, err := n.tree.ReadHashes([]int64{tlog.StoredHashIndex(0, start)}); err != nil &&
		earlier.N < start+checkpoint.TileWidth {
		return latest.Text
	}
	if root, err := tlog.TreeHash(earlier.N, n.tree); err != nil || root != earlier.Hash {
		return latest.Text
	}
	return signed
}

// awaitCheckpoint waits for a checkpoint that covers the given record. If the record does not exist, it returns the
// latest checkpoint.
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
			return nil, fault.Wrap(fault.Unavailable, "audit.proof", "no signed checkpoint covers the record yet; retry in a few seconds", ctx.Err())
		}
	}
}

// File returns a file of the log, given its path as defined by c2sp.org/tlog-tiles: "checkpoint", "tile/L/N",
// "tile/L/N.p/W" or "tile/entries/N".
func (n *Notary) File(path string) ([]byte, error) {
	s := n.newest.Load()
	if s == nil {
		return nil, errNoTile
	}
	if path == "checkpoint" {
		return s.Text, nil
	}
	t, ok := checkpoint.ParseTile(path, s.N)
	if !ok {
		return nil, errNoTile
	}
	var err error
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
