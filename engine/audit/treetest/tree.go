// Package treetest provides in-memory Merkle trees for tests that need the tree that a checkpoint describes.
package treetest

import (
	"crypto/sha256"
	"fmt"

	"golang.org/x/mod/sumdb/tlog"
)

// Tree is a Merkle tree (RFC 6962). The zero value is empty.
type Tree struct {
	size   int64
	hashes []tlog.Hash
}

// Leaf returns the leaf that Grow adds at an index. As in an audit log, it is the hash of a line.
func Leaf(index int64) []byte {
	sum := sha256.Sum256(fmt.Appendf(nil, "line %d", index))
	return sum[:]
}

// Add appends a leaf.
func (t *Tree) Add(leaf []byte) {
	hashes, err := tlog.StoredHashes(t.size, leaf, t)
	if err != nil {
		panic(err) // ReadHashes never fails
	}
	t.hashes = append(t.hashes, hashes...)
	t.size++
}

// Grow appends leaves until the tree has the given size, and returns its head.
func (t *Tree) Grow(size int64) tlog.Tree {
	for t.size < size {
		t.Add(Leaf(t.size))
	}
	return t.Head()
}

// Head returns the tree's size and root hash.
func (t *Tree) Head() tlog.Tree {
	root, err := tlog.TreeHash(t.size, t)
	if err != nil {
		panic(err) // ReadHashes never fails
	}
	return tlog.Tree{N: t.size, Hash: root}
}

// ReadHashes implements tlog.HashReader.
func (t *Tree) ReadHashes(indexes []int64) ([]tlog.Hash, error) {
	found := make([]tlog.Hash, len(indexes))
	for i, n := range indexes {
		found[i] = t.hashes[n]
	}
	return found, nil
}
