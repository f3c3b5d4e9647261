package tree

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/sys/atomicfile"
)

const (
	headName = "head"
	// saveInterval is how often the tree's size and root hash are saved. At startup, the records added since the last
	// save are read from the log again.
	saveInterval = 10 * time.Second
	// runBytes is how many bytes of the log are read at a time.
	runBytes = 1 << 20
)

// ErrRemoved means that a proof needs the hashes of records that are no longer in the log.
var ErrRemoved = errors.New("audit: the records were removed from the log before they were added to its Merkle tree")

// Config configures a Tree.
type Config struct {
	Log *audit.Log
	Dir string // state directory; created if it does not exist
	// Logger receives operational messages. If nil, nothing is logged.
	Logger *slog.Logger
}

// Tree is the Merkle tree over a log. Grow and Close must be called from a single goroutine; the other methods are safe
// for concurrent use.
type Tree struct {
	Config

	reader  *audit.Reader
	grown   Head      // the latest result of Grow
	dirty   bool      // grown has not been saved
	saved   time.Time // time of the last save attempt
	unsaved bool      // the last save failed

	mu          sync.RWMutex
	dir         string      // subdirectory of the current tree
	first       uint64      // sequence number of the first leaf
	tiledLeaves int64       // number of leaves in complete tiles (groups of 256)
	edge        []tlog.Hash // leaf hashes after the last complete tile
	rows        *rows
	// removedSubtrees holds the root hashes of the complete subtrees whose records the retention policy has removed.
	// The map key is the subtree's tlog.StoredHashIndex.
	removedSubtrees map[int64]tlog.Hash
	leafCache       leafCache
}

// Head is a snapshot of a tree's size and root hash.
type Head struct {
	tlog.Tree

	First uint64 // sequence number of the first leaf
}

// Next returns the sequence number of the first record that the tree does not cover.
func (h Head) Next() uint64 { return h.First + uint64(h.N) } // #nosec G115 -- a size

// Open opens or creates the tree for a log.
func Open(c Config) (*Tree, error) {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	t := &Tree{Config: c, leafCache: leafCache{log: c.Log}}
	first, err := newest(c.Dir)
	if err == nil {
		err = t.begin(first)
	}
	if err != nil {
		return nil, fmt.Errorf("audit: tree: %w", err)
	}
	if err := t.resume(); err != nil {
		return nil, errors.Join(fmt.Errorf("audit: tree: %w", err), t.rows.close())
	}
	return t, nil
}

// newest returns the first sequence number of the newest tree in dir, or 1 if there is none.
func newest(dir string) (uint64, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	first := uint64(1)
	for _, e := range entries {
		if n, err := strconv.ParseUint(e.Name(), 10, 64); err == nil && e.IsDir() {
			first = max(first, n)
		}
	}
	return first, nil
}

// begin switches to the tree that starts at the given record and resets its size to zero.
func (t *Tree) begin(first uint64) error {
	dir := filepath.Join(t.Dir, fmt.Sprintf("%020d", first))
	if err := atomicfile.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	rows, err := openRows(dir)
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.rows != nil {
		err = errors.Join(t.rows.close(), t.reader.Close())
	}
	t.dir, t.first, t.tiledLeaves, t.edge, t.rows, t.removedSubtrees = dir, first, 0, nil, rows, nil
	t.leafCache.reset()
	t.reader = t.Log.ReadFrom(first)
	return err
}

// resume restores the tree from the saved head. If the files do not yield the saved root hash, as after a power
// failure, the tree is rebuilt.
func (t *Tree) resume() error {
	text, err := os.ReadFile(filepath.Join(t.dir, headName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	head, err := tlog.ParseTree(text)
	if err == nil {
		if err = t.replay(head); err == nil {
			return nil
		}
	}
	t.Logger.Warn("rebuilding audit Merkle tree from log", "dir", t.dir, "error", err)
	if err := os.Remove(filepath.Join(t.dir, headName)); err != nil {
		return err
	}
	return t.begin(t.first)
}

// replay restores the in-memory part of the tree: the trailing leaves that do not fill a 256-leaf tile. It rereads
// these leaves from the log and then checks that the root hash matches the saved one.
func (t *Tree) replay(head tlog.Tree) error {
	want := Head{head, t.first}
	if last := t.Log.Status().Durable; want.Next() > last+1 {
		return fmt.Errorf("the log ends at record %d, but the saved tree extends to record %d", last, want.Next()-1)
	}
	t.tiledLeaves = head.N &^ (tileWidth - 1)
	t.readRemoved()
	if oldest, err := t.Log.Oldest(); err != nil || oldest > t.next() {
		return errors.Join(err, fmt.Errorf("the log starts at record %d, but the saved tree, which ends at record "+
			"%d, needs earlier records", oldest, want.Next()-1))
	}
	t.reader = t.Log.ReadFrom(t.next())
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
	defer cancel()
	for t.size() < head.N {
		if err := t.grow(ctx, tileWidth<<9); err != nil {
			return err
		}
	}
	root, err := tlog.TreeHash(head.N, t)
	if err == nil && root != head.Hash {
		err = errors.New("the Merkle tree files do not match the saved root hash")
	}
	return err
}

func (t *Tree) size() int64  { return t.tiledLeaves + int64(len(t.edge)) }
func (t *Tree) next() uint64 { return t.first + uint64(t.size()) } // #nosec G115 -- a size

// readRemoved loads removedSubtrees from the retention statement and returns the number of removed records.
func (t *Tree) readRemoved() int64 {
	removal := t.Log.Removed()
	if removal == nil || len(removal.Tree) == 0 || t.first != 1 {
		return 0
	}
	size, end, subtrees := int64(removal.Sequence), int64(0), removal.Tree // #nosec G115 -- bounded when the statement is parsed
	t.removedSubtrees = map[int64]tlog.Hash{}
	for height := 62; height >= 0 && len(subtrees) > 0; height-- {
		if size>>height&1 == 1 {
			t.removedSubtrees[tlog.StoredHashIndex(height, end>>height)] = tlog.Hash(subtrees[0])
			end, subtrees = end+1<<height, subtrees[1:]
		}
	}
	return size
}

// Grow adds the records that are durable now to the tree and returns the new head. It does not wait for later ones,
// because a busy log always has more.
func (t *Tree) Grow(ctx context.Context) (Head, error) {
	for last := t.Log.Status().Durable; t.next() <= last; {
		if err := t.grow(ctx, runBytes); err != nil {
			return Head{}, err
		}
		if err := ctx.Err(); err != nil {
			return Head{}, err
		}
	}

	if t.grown.First != t.first || t.grown.N != t.size() {
		head, err := t.Head()
		if err != nil {
			return Head{}, err
		}
		t.grown = head
		t.dirty = true
	}

	if t.dirty && time.Since(t.saved) > saveInterval {
		// A failed save is not fatal; the next startup just reads more of the log.
		err := t.save(t.grown.Tree)
		if err != nil && !t.unsaved {
			t.Logger.Warn("failed to save audit Merkle tree; will retry", "error", err)
		}
		t.unsaved = err != nil
		t.dirty = t.unsaved
	}
	return t.grown, nil
}

// Head returns the tree's current size and root hash.
func (t *Tree) Head() (Head, error) {
	t.mu.RLock()
	size, first := t.size(), t.first
	t.mu.RUnlock()
	root, err := tlog.TreeHash(size, t)
	return Head{tlog.Tree{N: size, Hash: root}, first}, err
}

// grow adds the next records to the tree, reading about limit bytes of the log. After an error, such as a full disk,
// the next call resumes after the last record that was added.
func (t *Tree) grow(ctx context.Context, limit int) (err error) {
	defer func() {
		if err != nil {
			err = errors.Join(err, t.reader.Close())
			t.reader = t.Log.ReadFrom(t.next())
		}
	}()
	run, err := t.reader.Next(ctx, limit)
	if err != nil {
		return err
	}
	hashes, err := appendLeaves(make([]tlog.Hash, 0, run.Last-run.First+1), run.Text)
	if err != nil {
		return err
	}
	if run.First != t.next() && !t.skipRemoved(run.First) {
		t.Logger.Error("audit records are missing; starting a new Merkle tree after the gap", "from", t.next(), "to", run.First-1)
		return t.begin(run.First)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, h := range hashes {
		if t.edge = append(t.edge, h); len(t.edge) == tileWidth {
			if err := t.complete(); err != nil {
				t.edge = t.edge[:tileWidth-1]
				return err
			}
		}
	}
	return nil
}

// skipRemoved reports whether the retention policy removed exactly the records that precede the given sequence number.
// If so, it advances the tree past them, using the subtree hashes in the retention statement.
func (t *Tree) skipRemoved(first uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	size := t.readRemoved()
	if size == 0 || (Head{tlog.Tree{N: size}, t.first}).Next() != first {
		return false
	}
	t.tiledLeaves, t.edge = size&^(tileWidth-1), make([]tlog.Hash, size&(tileWidth-1))
	return true
}

// complete is called when t.edge holds a full tile of leaves. It stores the hash of every subtree that ends with that
// tile, and empties t.edge. The caller must hold t.mu.
func (t *Tree) complete() error {
	end := t.tiledLeaves + tileWidth
	for row := range t.rows {
		height := (row + 1) * tileHeight
		if end&(1<<height-1) != 0 {
			break
		}
		h, err := t.join(height, end>>height-1)
		if err == nil {
			err = t.rows.put(row, end>>height-1, h)
		}
		if err != nil {
			return err
		}
	}
	t.tiledLeaves, t.edge = end, t.edge[:0]
	return nil
}

// ReadHashes implements [tlog.HashReader].
func (t *Tree) ReadHashes(indexes []int64) ([]tlog.Hash, error) {
	hashes, err := t.readHashes(indexes)
	if errors.Is(err, ErrRemoved) { // retention may have removed the records after they were added
		t.mu.Lock()
		t.readRemoved()
		t.mu.Unlock()
		hashes, err = t.readHashes(indexes)
	}
	return hashes, err
}

func (t *Tree) readHashes(indexes []int64) ([]tlog.Hash, error) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	hashes := make([]tlog.Hash, len(indexes))
	for i, index := range indexes {
		height, n := tlog.SplitStoredHashIndex(index)
		var err error
		if hashes[i], err = t.hash(height, n); err != nil {
			return nil, err
		}
	}
	return hashes, nil
}

// hash returns the hash of the nth complete subtree of the given height. The caller must hold t.mu for reading or
// writing.
func (t *Tree) hash(height int, n int64) (tlog.Hash, error) {
	if h, ok := t.removedSubtrees[tlog.StoredHashIndex(height, n)]; ok {
		return h, nil
	}
	if height == 0 {
		return t.leaf(n)
	}
	if row := height/tileHeight - 1; height%tileHeight == 0 && row < rowCount {
		if h, err := t.rows.get(row, n); err != nil || h != (tlog.Hash{}) {
			return h, err
		}
	}
	return t.join(height, n)
}

// join computes the hash of a subtree from its two children.
func (t *Tree) join(height int, n int64) (tlog.Hash, error) {
	left, err := t.hash(height-1, 2*n)
	if err != nil {
		return tlog.Hash{}, err
	}
	right, err := t.hash(height-1, 2*n+1)
	return tlog.NodeHash(left, right), err
}

func (t *Tree) leaf(n int64) (h tlog.Hash, err error) {
	if n >= t.tiledLeaves {
		h = t.edge[n-t.tiledLeaves]
	} else if h, err = t.leafCache.get(n, t.first); err != nil {
		return h, err
	}
	if h == (tlog.Hash{}) {
		return h, ErrRemoved
	}
	return h, nil
}

// save syncs the hash files and records head as the point up to which they are complete.
func (t *Tree) save(head tlog.Tree) error {
	t.saved = time.Now()
	if err := t.rows.sync(); err != nil {
		return err
	}
	return atomicfile.Replace(filepath.Join(t.dir, headName), tlog.FormatTree(head))
}

// Close saves the tree and closes its files.
func (t *Tree) Close() error {
	head, err := t.Head()
	if err == nil {
		err = t.save(head.Tree)
	}
	return errors.Join(err, t.reader.Close(), t.rows.close())
}
