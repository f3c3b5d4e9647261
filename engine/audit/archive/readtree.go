package archive

import (
	"bytes"
	"context"
	"io/fs"
	"math/bits"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
)

// maxHashes limits the cached Merkle tree hashes of a log.
const maxHashes = 1 << 14

// File returns the log's last checkpoint or a tile of hashes, by its c2sp.org/tlog-tiles path, or fs.ErrNotExist.
func (r *Reader) File(ctx context.Context, path string) ([]byte, error) {
	return call(ctx, r, func(detached context.Context) (data []byte, _ error) {
		if r.end.Last == 0 {
			return nil, fs.ErrNotExist
		}
		if path == "checkpoint" {
			return r.end.checkpoint, nil
		}
		t, ok := checkpoint.ParseTile(path, r.index(r.end.Last)+1)
		if !ok || t.L < 0 {
			return nil, fs.ErrNotExist
		}
		if len(r.hashes) > maxHashes {
			clear(r.hashes)
		}
		tree := subtrees{Reader: r}
		for i := range int64(t.W) {
			height, n := t.L*checkpoint.TileHeight, t.N<<checkpoint.TileHeight+i
			h, cached := r.hashes[tlog.StoredHashIndex(height, n)]
			if !cached {
				var err error
				if h, err = tree.hash(detached, height, n); err != nil {
					return nil, err
				}
				r.hashes[tlog.StoredHashIndex(height, n)] = h
			}
			data = append(data, h[:]...)
		}
		return data, nil
	})
}

// subtrees computes the hashes of a log's complete subtrees. Each takes at most two parts, whatever its size: the part
// with its last leaf, and the previous part, whose inclusion proof has the hashes of everything before.
type subtrees struct {
	*Reader

	from   int64               // index of leaves[0]
	leaves []tlog.Hash         // of the current part
	before map[int64]tlog.Hash // the subtrees that precede it, by tlog.StoredHashIndex; nil until needed
}

// hash returns the hash of the nth subtree of a height.
func (s *subtrees) hash(ctx context.Context, height int, n int64) (tlog.Hash, error) {
	if last := (n+1)<<height - 1; last < s.from || last >= s.from+int64(len(s.leaves)) {
		p, err := s.loadRecord(ctx, s.start+uint64(last)) // #nosec G115 -- an index
		if err != nil {
			return tlog.Hash{}, err
		}
		s.from, s.leaves, s.before = s.index(p.first), nil, nil
		for line := range bytes.Lines(p.lines) {
			s.leaves = append(s.leaves, leafOf(line))
		}
	}
	if n<<height < s.from && s.before == nil {
		p, err := s.loadRecord(ctx, s.start+uint64(s.from)-1) // #nosec G115 -- an index
		if err == nil {
			s.before, err = p.subtreesUpToEnd()
		}
		if err != nil {
			return tlog.Hash{}, err
		}
	}
	return s.join(height, n), nil
}

func (s *subtrees) join(height int, n int64) tlog.Hash {
	switch {
	case (n+1)<<height <= s.from:
		return s.before[tlog.StoredHashIndex(height, n)]
	case height == 0:
		return s.leaves[n-s.from]
	}
	return tlog.NodeHash(s.join(height-1, 2*n), s.join(height-1, 2*n+1))
}

func leafOf(line []byte) tlog.Hash {
	hash, _ := audit.HashOf(line) // the line is verified
	return tlog.RecordHash(hash[:])
}

// subtreesUpToEnd returns the largest complete subtrees that make up the log up to the part's end. They are the left
// siblings in the inclusion proof of its last record (RFC 9162, section 2.1.3.2), and those that this record completes.
func (p *verifiedPart) subtreesUpToEnd() (map[int64]tlog.Hash, error) {
	proof, err := checkpoint.ParseProof([]byte(p.Proof))
	if err != nil {
		return nil, err
	}
	head, err := checkpoint.Parse(proof.Checkpoint)
	if err != nil {
		return nil, err
	}
	found, siblings := map[int64]tlog.Hash{}, proof.Hashes
	own, completes := leafOf(p.lastLine()), bits.TrailingZeros64(uint64(proof.Index+1)) // #nosec G115 -- an index
	for height := 0; len(siblings) > 0; height++ {
		n := proof.Index >> height
		if (n^1)<<height >= head.N {
			continue // the tree has no sibling at this height
		}
		if height < completes {
			own = tlog.NodeHash(siblings[0], own)
		} else if n&1 == 1 {
			found[tlog.StoredHashIndex(height, n-1)] = siblings[0]
		}
		siblings = siblings[1:]
	}
	found[tlog.StoredHashIndex(completes, proof.Index>>completes)] = own
	return found, nil
}
