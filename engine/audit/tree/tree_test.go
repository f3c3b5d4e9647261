package tree

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit"
	"cryptoserve/tools/dev/testenv"
)

// begun is the time of the first record. One follows each minute.
var begun = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fixture is a log with its tree, and all leaves that the log ever had.
type fixture struct {
	t      *testing.T
	config audit.Config
	key    *ecdsa.PrivateKey
	log    *audit.Log
	tree   *Tree
	leaves [][]byte
}

func newFixture(t *testing.T) *fixture {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	w := &fixture{t: t, key: key, config: audit.Config{Dir: t.TempDir(), Node: "node-1", SegmentBytes: 640 << 10, Durability: audit.Relaxed}}
	w.open()
	t.Cleanup(func() { _ = w.log.Close() })
	return w
}

func (w *fixture) open() {
	w.t.Helper()
	var err error
	w.log, err = audit.Open(w.config)
	check(w.t, err)
	w.openTree()
}

func (w *fixture) openTree() {
	w.t.Helper()
	var err error
	w.tree, err = Open(Config{Log: w.log, Dir: w.treeDir()})
	check(w.t, err)
}

func (w *fixture) treeDir() string { return filepath.Join(w.config.Dir, "tree") }

func (w *fixture) close() {
	w.t.Helper()
	check(w.t, w.tree.Close())
	check(w.t, w.log.Close())
}

func (w *fixture) append(n int) {
	w.t.Helper()
	for range n {
		at := begun.Add(time.Duration(len(w.leaves)) * time.Minute)
		receipt, err := w.log.Append(&audit.Record{Time: at, Action: "crypto.encrypt", Context: "user-pii", Result: audit.Success})
		check(w.t, err)
		w.leaves = append(w.leaves, receipt.Hash[:])
	}
	r := w.log.ReadFrom(w.log.Status().Sequence)
	_, err := r.Next(w.t.Context(), 1) // waits until it is on the disk
	check(w.t, errors.Join(err, r.Close()))
}

// keep has a keeper remove what is older than so many records, until something is so.
func (w *fixture) keep(records int, until func() bool) {
	w.t.Helper()
	now := begun.Add(time.Duration(len(w.leaves)) * time.Minute)
	k, err := audit.NewRetentionWorker(audit.RetentionConfig{
		Log: w.log, Key: w.key, Retention: time.Duration(records) * time.Minute, Now: func() time.Time { return now },
	})
	check(w.t, err)
	ctx, stop := context.WithCancel(w.t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		k.Run(ctx)
	}()
	for !until() {
		time.Sleep(time.Millisecond)
	}
	stop()
	<-ended
}

// reference has all stored hashes of the tree over leaves, made by the library alone.
type reference []tlog.Hash

func (r reference) ReadHashes(indexes []int64) ([]tlog.Hash, error) {
	hashes := make([]tlog.Hash, len(indexes))
	for i, index := range indexes {
		hashes[i] = r[index]
	}
	return hashes, nil
}

func referenceOf(t *testing.T, leaves [][]byte) (r reference) {
	t.Helper()
	for i, leaf := range leaves {
		hashes, err := tlog.StoredHashes(int64(i), leaf, r)
		check(t, err)
		r = append(r, hashes...)
	}
	return r
}

// grown compares the tree over the whole log with the one of the library, and returns it.
func (w *fixture) grown() Head {
	w.t.Helper()
	head, err := w.tree.Grow(w.t.Context())
	check(w.t, err)
	root, err := tlog.TreeHash(int64(len(w.leaves)), referenceOf(w.t, w.leaves))
	check(w.t, err)
	if head.N != int64(len(w.leaves)) || head.Hash != root || head.First != 1 {
		w.t.Fatalf("a tree of %d leaves, want %d; root %s, want %s", head.N, len(w.leaves), head.Hash, root)
	}
	return head
}

// proves checks proofs for some records, and that the tree has only grown since each of some sizes.
func (w *fixture) proves(head Head, from int64) {
	w.t.Helper()
	all := referenceOf(w.t, w.leaves)
	for n := from; n < head.N; n += 1 + (head.N-from)/50 {
		proof, err := tlog.ProveRecord(head.N, n, w.tree)
		check(w.t, err)
		check(w.t, tlog.CheckRecord(proof, head.N, head.Hash, n, tlog.RecordHash(w.leaves[n])))
		size := n + 1
		root, err := tlog.TreeHash(size, all)
		check(w.t, err)
		growth, err := tlog.ProveTree(head.N, size, w.tree)
		check(w.t, err)
		check(w.t, tlog.CheckTree(growth, head.N, head.Hash, size, root))
	}
}

func TestTreeIsThatOfTheRFC(t *testing.T) {
	w := newFixture(t)
	for _, n := range []int{1, 1, 5, 248, 1, 1, 255, 1000, 3000} {
		w.append(n)
		w.proves(w.grown(), 0)
	}
}

func TestTreeResumesAfterRestart(t *testing.T) {
	w := newFixture(t)
	for _, n := range []int{1, 254, 1, 1, 600, 2000} {
		w.append(n)
		w.grown()
		w.close()
		w.open()
	}
	w.append(10)
	w.proves(w.grown(), 0)
	// Records that came after the last head, as when the process was killed.
	w.append(700)
	w.grown()
	check(t, w.log.Close())
	w.open()
	w.proves(w.grown(), 0)
}

func TestDamagedTreeIsRebuilt(t *testing.T) {
	testenv.Slow(t)
	testenv.HeavyUnderRace(t)
	w := newFixture(t)
	w.append(3000)
	head := w.grown()
	for name, change := range map[string]func(path string) error{
		"a flipped bit in the first row": func(dir string) error {
			b, err := os.ReadFile(filepath.Join(dir, "1"))
			b[100] ^= 1
			return errors.Join(err, os.WriteFile(filepath.Join(dir, "1"), b, 0o600))
		},
		"no first row":  func(dir string) error { return os.Remove(filepath.Join(dir, "1")) },
		"an empty head": func(dir string) error { return os.WriteFile(filepath.Join(dir, headName), nil, 0o600) },
		"a head far ahead": func(dir string) error {
			return os.WriteFile(filepath.Join(dir, headName), tlog.FormatTree(tlog.Tree{N: 1 << 40}), 0o600)
		},
		"no tree at all": os.RemoveAll,
	} {
		t.Run(name, func(t *testing.T) {
			check(t, w.tree.Close())
			check(t, change(filepath.Join(w.treeDir(), fmt.Sprintf("%020d", 1))))
			w.openTree()
			if again := w.grown(); again != head {
				t.Errorf("%+v, it was %+v", again, head)
			}
			w.proves(head, 0)
		})
	}
}

// TestTreeResumesAfterFullDisk has the files of the tree refuse what is written, at the end of a tile and in the middle of a run of records.
func TestTreeResumesAfterFullDisk(t *testing.T) {
	testenv.Slow(t)
	testenv.HeavyUnderRace(t)
	w := newFixture(t)
	w.append(300)
	// Nor can the head be saved.
	head := filepath.Join(w.treeDir(), fmt.Sprintf("%020d", 1), headName+".new")
	check(t, os.Mkdir(head, 0o700))
	w.grown()
	check(t, os.Remove(head))
	for row := range 2 {
		file := w.tree.rows[row]
		closed, err := os.Open(file.Name()) // for reading only
		check(t, err)
		w.tree.rows[row] = closed
		w.append(70_000*row + 600)
		for range 3 {
			if head, err := w.tree.Grow(t.Context()); err == nil {
				t.Fatalf("%+v, although nothing could be written", head)
			}
		}
		w.tree.rows[row] = file
		check(t, closed.Close())
		w.proves(w.grown(), 0)
	}
}

// TestTreeOutlivesRemoval removes the oldest records by rule. The tree stays the same one, also when it is made again or for the first time.
func TestTreeOutlivesRemoval(t *testing.T) {
	testenv.Slow(t)
	testenv.HeavyUnderRace(t)
	w := newFixture(t)
	w.append(8000)
	w.grown()
	w.keep(2000, func() bool {
		removal := w.log.Removed()
		return removal != nil && removal.Sequence > 1500
	})
	removed := int64(w.log.Removed().Sequence)
	w.catchUp()
	w.proves(w.grown(), removed)
	check(t, w.tree.Close())
	check(t, os.RemoveAll(w.treeDir()))
	w.openTree()
	w.proves(w.grown(), removed)
	if _, err := tlog.ProveRecord(int64(len(w.leaves)), 0, w.tree); !errors.Is(err, ErrRemoved) {
		t.Errorf("a record that came into no tree: %v", err)
	}
	w.close()
	w.open()
	w.append(600)
	w.proves(w.grown(), removed)
}

// catchUp learns the leaves of records that the log's keeper wrote.
func (w *fixture) catchUp() {
	w.t.Helper()
	r := w.log.ReadFrom(uint64(len(w.leaves) + 1))
	defer func() { check(w.t, r.Close()) }()
	for uint64(len(w.leaves)) < w.log.Status().Sequence {
		run, err := r.Next(w.t.Context(), 1<<20)
		check(w.t, err)
		for line := range bytes.Lines(run.Text) {
			body, _, _ := bytes.Cut(line, []byte(`,"hash":"`))
			leaf := sha256.Sum256(body)
			w.leaves = append(w.leaves, leaf[:])
		}
	}
}

// TestGapBeginsAnotherTree has somebody empty the folder: the log goes on behind a gap, and no tree claims the records before.
func TestGapBeginsAnotherTree(t *testing.T) {
	w := newFixture(t)
	w.config.StatementCopy = filepath.Join(t.TempDir(), "audit-statement")
	w.close()
	w.open()
	w.append(3000)
	w.keep(5000, func() bool {
		_, err := os.Stat(w.config.StatementCopy)
		return err == nil
	})
	w.grown()
	w.close()
	before := uint64(3000)
	for range 3 {
		entries, err := os.ReadDir(w.config.Dir)
		check(t, err)
		for _, e := range entries {
			if e.Name() != "tree" {
				check(t, os.Remove(filepath.Join(w.config.Dir, e.Name())))
			}
		}
		w.open()
		w.leaves = nil
		w.append(700)
		var first uint64
		for range 2 {
			head, err := w.tree.Grow(t.Context())
			check(t, err)
			root, err := tlog.TreeHash(700, referenceOf(t, w.leaves))
			check(t, err)
			if head.First <= before || head.N != 700 || head.Hash != root {
				t.Errorf("%+v, want 700 leaves behind record %d, and the root %s", head, before, root)
			}
			first = head.First
			w.close()
			w.open()
		}
		before = first + 700
		w.close()
	}
	w.open()
}
