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
	// saveInterval is the time between two heads on the disk. What came after the last one is read again at a start.
	saveInterval = 10 * time.Second
	// runBytes is how much of the log is taken in at once. While it is behind, the tree leaves the processor to the service for throttleFactor
	// times as long as that took.
	runBytes       = 1 << 20
	throttleFactor = 4
)

// ErrRemoved says that a proof needs the hashes of records that are not in the log any more.
var ErrRemoved = errors.New("audit: the records were removed from the log before they came into its tree")

// Config says which log the tree is over.
type Config struct {
	Log *audit.Log
	Dir string // for the tree's own files; it is made if it does not exist
	// Logger gets what an operator should know. If nil, nothing is logged.
	Logger *slog.Logger
}

// Tree is the Merkle tree over a log. One goroutine calls Grow and Close; all others share the rest.
type Tree struct {
	Config

	reader  *audit.Reader
	saved   time.Time // when it was last tried
	unsaved bool      // because that failed

	mu          sync.RWMutex
	dir         string      // of this tree
	first       uint64      // sequence number of the first leaf
	tiledLeaves int64       // how many leaves are in whole tiles
	edge        []tlog.Hash // of those behind them
	rows        *rows
	// removedSubtrees has the whole subtrees over records that a rule removed, by their index.
	removedSubtrees map[int64]tlog.Hash
	leafCache       leafCache
}

// Head is the state of a tree at one moment.
type Head struct {
	tlog.Tree

	First uint64 // sequence number of the record of the first leaf
}

// Next returns the sequence number of the record that comes next.
func (h Head) Next() uint64 { return h.First + uint64(h.N) } // #nosec G115 -- a size

// Open opens the tree of a log, or begins it.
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

// newest returns the first record of the newest tree in a folder, 1 when there is none.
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

// begin goes over to the tree that begins with a record, as if it had no leaf yet.
func (t *Tree) begin(first uint64) error {
	dir := filepath.Join(t.Dir, fmt.Sprintf("%020d", first))
	if err := os.MkdirAll(dir, 0o700); err != nil {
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

// resume goes on from the head on the disk. When the files do not give its root, as after a power cut, the tree is made again.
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
	t.Logger.Warn("the tree over the audit log is made again from the log", "dir", t.dir, "error", err)
	if err := os.Remove(filepath.Join(t.dir, headName)); err != nil {
		return err
	}
	return t.begin(t.first)
}

// replay takes in the leaves behind the last whole tile again, and compares.
func (t *Tree) replay(head tlog.Tree) error {
	want := Head{head, t.first}
	if last := t.Log.Status().Durable; want.Next() > last+1 {
		return fmt.Errorf("the log ends at record %d, and the tree went on to %d", last, want.Next()-1)
	}
	t.tiledLeaves = head.N &^ (tileWidth - 1)
	t.readRemoved()
	if oldest, err := t.Log.Oldest(); err != nil || oldest > t.next() {
		return errors.Join(err, fmt.Errorf("the log begins with record %d, and the tree went on to %d", oldest, want.Next()-1))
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
		err = errors.New("its files do not give the root that it had")
	}
	return err
}

func (t *Tree) size() int64  { return t.tiledLeaves + int64(len(t.edge)) }
func (t *Tree) next() uint64 { return t.first + uint64(t.size()) } // #nosec G115 -- a size

// readRemoved reads the whole subtrees over records that a rule removed, and returns how many records that are.
func (t *Tree) readRemoved() int64 {
	removal := t.Log.Removed()
	if removal == nil || len(removal.Tree) == 0 || t.first != 1 {
		return 0
	}
	size, end, subtrees := int64(removal.Sequence), int64(0), removal.Tree // #nosec G115 -- a statement's numbers are far below
	t.removedSubtrees = map[int64]tlog.Hash{}
	for height := 62; height >= 0 && len(subtrees) > 0; height-- {
		if size>>height&1 == 1 {
			t.removedSubtrees[tlog.StoredHashIndex(height, end>>height)] = tlog.Hash(subtrees[0])
			end, subtrees = end+1<<height, subtrees[1:]
		}
	}
	return size
}

// Grow takes in all records that are on the disk, and returns the tree over them.
func (t *Tree) Grow(ctx context.Context) (Head, error) {
	for t.next() <= t.Log.Status().Durable {
		began := time.Now()
		before := t.next()
		if err := t.grow(ctx, runBytes); err != nil {
			return Head{}, err
		}
		if t.next()-before < runBytes>>10 {
			continue
		}
		select {
		case <-time.After(throttleFactor * time.Since(began)):
		case <-ctx.Done():
			return Head{}, ctx.Err()
		}
	}
	head, err := t.Head()
	if err == nil && time.Since(t.saved) > saveInterval {
		// The tree is as good without: a start reads more of the log again.
		unsaved := t.save(head.Tree)
		if unsaved != nil && !t.unsaved {
			t.Logger.Warn("the tree over the audit log cannot be saved; it is tried again", "error", unsaved)
		}
		t.unsaved = unsaved != nil
	}
	return head, err
}

// Head returns the tree as Grow left it.
func (t *Tree) Head() (Head, error) {
	t.mu.RLock()
	size, first := t.size(), t.first
	t.mu.RUnlock()
	root, err := tlog.TreeHash(size, t)
	return Head{tlog.Tree{N: size, Hash: root}, first}, err
}

// grow adds the records that follow. After an error, as of a full disk, the next call goes on behind the last record that was added.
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
		t.Logger.Error("records are missing in the audit log: a new tree begins behind them", "from", t.next(), "to", run.First-1)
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

// skipRemoved goes on at a record if a rule removed all before it.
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

// complete writes down the subtrees that end with the last tile. The lock is held.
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

// ReadHashes returns hashes by their stored hash indexes, as [tlog.HashReader] has it: proofs are made of them.
func (t *Tree) ReadHashes(indexes []int64) ([]tlog.Hash, error) {
	hashes, err := t.readHashes(indexes)
	if errors.Is(err, ErrRemoved) { // a rule may have removed them after they came into the tree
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

// hash returns the hash of a whole subtree: the n-th of its height. The lock is held, at least for reading.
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

// join makes the hash of a subtree from those of its halves.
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

// save writes down up to where the files are complete.
func (t *Tree) save(head tlog.Tree) error {
	t.saved = time.Now()
	if err := t.rows.sync(); err != nil {
		return err
	}
	return atomicfile.Replace(filepath.Join(t.dir, headName), tlog.FormatTree(head))
}

// Close saves the tree.
func (t *Tree) Close() error {
	head, err := t.Head()
	if err == nil {
		err = t.save(head.Tree)
	}
	return errors.Join(err, t.reader.Close(), t.rows.close())
}
