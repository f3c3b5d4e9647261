package storage

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"io"
	"os"
)

// Layout of a bbolt file (go.etcd.io/bbolt/internal/common), in the byte order of the machine:
//
//	page      id(8) flags(2) count(2) overflow(4), then count elements of 16 bytes, then keys and values without gaps
//	branch    element: offset from the element to its key(4) key length(4) child page(8)
//	leaf      element: flags(4) offset to its key(4) key length(4) value length(4); flag 1 marks a bucket
//	bucket    value: root page(8) sequence(8); root page 0 means that one page follows in the value itself
//	meta      pages 0 and 1: magic(4) version(4) page size(4) flags(4) root bucket(16) freelist(8) pages(8)
//	          transaction(8) FNV-1a checksum(8) of the preceding fields
const (
	pageHeaderBytes  = 16
	elementBytes     = 16
	bucketBytes      = 16
	metaBytes        = 64
	metaMagic        = 0xed0cdaed
	metaVersion      = 2
	branchFlag       = 0x01
	leafFlag         = 0x02
	bucketFlag       = 0x01
	maxDepth         = 32
	minPageSizeBytes = 1 << 9
	maxPageSizeBytes = 1 << 16
)

var native = binary.NativeEndian

// pageCheck verifies the structure of raft.db before bbolt opens it. bbolt checksums only its two meta pages and
// silently falls back to the older one, which loses the last transaction. A corrupt tree page can hide entries or cause
// a panic, sometimes in a goroutine where it cannot be recovered. Entry contents are not checked here, because they
// have MACs.
//
// Pages that no tree references are free and are skipped.
type pageCheck struct {
	file     io.ReaderAt
	size     int64 // file size
	pageSize int64
	pages    uint64          // upper bound on page IDs
	seen     map[uint64]bool // pages referenced by the trees
}

// checkPages returns an error that names the first damaged page of the database file at path.
func checkPages(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // read-only
	info, err := f.Stat()
	if err != nil {
		return err
	}
	c := &pageCheck{file: f, size: info.Size(), seen: map[uint64]bool{}}
	root, err := c.meta()
	if err != nil {
		return err
	}
	return c.buckets(root)
}

func damagedPage(id uint64, format string, args ...any) error {
	return Damaged(fmt.Sprintf("page %d of raft.db", id), fmt.Sprintf(format, args...))
}

// meta checks both meta pages and returns the root page of the newest transaction.
func (c *pageCheck) meta() (root uint64, err error) {
	// Read the page size from the first meta page. That page's checksum, verified below, covers the size.
	var head [pageHeaderBytes + metaBytes]byte
	if _, err := c.file.ReadAt(head[:], 0); err != nil {
		return 0, damagedPage(0, "read failed: %v", err)
	}
	c.pageSize = int64(native.Uint32(head[pageHeaderBytes+8:]))
	if c.pageSize < minPageSizeBytes || c.pageSize > maxPageSizeBytes || c.pageSize&(c.pageSize-1) != 0 {
		return 0, damagedPage(0, "invalid page size of %d bytes", c.pageSize)
	}
	var newest uint64
	for id := range uint64(2) {
		if _, err := c.file.ReadAt(head[:], int64(id)*c.pageSize); err != nil {
			return 0, damagedPage(id, "read failed: %v", err)
		}
		m := head[pageHeaderBytes:]
		sum := fnv.New64a()
		sum.Write(m[:metaBytes-8])
		txid := native.Uint64(m[48:])
		switch {
		case native.Uint32(m) != metaMagic || native.Uint32(m[4:]) != metaVersion:
			return 0, damagedPage(id, "unknown meta page magic or version")
		case native.Uint64(m[56:]) != sum.Sum64():
			return 0, damagedPage(id, "checksum mismatch")
		case int64(native.Uint32(m[8:])) != c.pageSize || txid%2 != id || native.Uint64(head[:]) != id:
			return 0, damagedPage(id, "the meta page has the wrong ID, page size or transaction")
		case id == 1 && txid != newest+1 && newest != txid+1:
			return 0, damagedPage(id, "the transaction IDs of the two meta pages are not consecutive")
		}
		if id == 0 || txid > newest {
			newest, root, c.pages = txid, native.Uint64(m[16:]), native.Uint64(m[40:])
		}
	}
	if c.pages > uint64(c.size/c.pageSize) { //nolint:gosec // a file size is not negative
		return 0, Damaged("raft.db", fmt.Sprintf("the file is truncated: %d bytes for %d pages of %d bytes", c.size, c.pages, c.pageSize))
	}
	return root, nil
}

// buckets walks the root bucket, which must contain exactly the two raft-boltdb buckets.
func (c *pageCheck) buckets(root uint64) error {
	var names []string
	err := c.tree(root, nil, nil, 0, func(page uint64, flags uint32, key, value []byte) error {
		if flags != bucketFlag || len(value) < bucketBytes {
			return damagedPage(page, "the root contains an element that is not a bucket")
		}
		names = append(names, string(key))
		id := native.Uint64(value)
		if id != 0 {
			if len(value) != bucketBytes {
				return damagedPage(page, "a bucket header has an invalid size of %d bytes", len(value))
			}
			return c.tree(id, nil, nil, 0, plainValue)
		}
		_, err := c.elements(page, value[bucketBytes:], leafFlag, plainValue)
		return err
	})
	if err != nil {
		return err
	}
	if len(names) != 2 || names[0] != "conf" || names[1] != "logs" {
		return damagedPage(root, "the Raft log buckets are missing")
	}
	return nil
}

func plainValue(page uint64, flags uint32, _, _ []byte) error {
	if flags != 0 {
		return damagedPage(page, "a leaf contains an element that is not a plain value")
	}
	return nil
}

type visitLeaf func(page uint64, flags uint32, key, value []byte) error

// tree walks the subtree rooted at a page. Its keys must be in [from, to), where nil is unbounded.
func (c *pageCheck) tree(id uint64, from, to []byte, depth int, visit visitLeaf) error {
	if depth > maxDepth {
		return damagedPage(id, "the tree exceeds the maximum depth")
	}
	p, err := c.page(id)
	if err != nil {
		return err
	}
	bounded := func(key []byte) error {
		if bytes.Compare(key, from) < 0 || to != nil && bytes.Compare(key, to) >= 0 {
			return damagedPage(id, "a key is outside the page's range")
		}
		return nil
	}
	if native.Uint16(p[8:]) == leafFlag {
		n, err := c.elements(id, p, leafFlag, func(page uint64, flags uint32, key, value []byte) error {
			if err := bounded(key); err != nil {
				return err
			}
			return visit(page, flags, key, value)
		})
		if err == nil && n == 0 && depth > 0 {
			return damagedPage(id, "the page is empty")
		}
		return err
	}
	type child struct {
		id  uint64
		key []byte
	}
	var children []child
	_, err = c.elements(id, p, branchFlag, func(_ uint64, _ uint32, key, value []byte) error {
		children = append(children, child{native.Uint64(value), key})
		return bounded(key)
	})
	if err != nil {
		return err
	}
	if len(children) == 0 {
		return damagedPage(id, "the page is empty")
	}
	for i, ch := range children {
		next := to
		if i+1 < len(children) {
			next = children[i+1].key
		}
		if err := c.tree(ch.id, ch.key, next, depth+1, visit); err != nil {
			return err
		}
	}
	return nil
}

// page reads a page of a tree with its overflow pages.
func (c *pageCheck) page(id uint64) ([]byte, error) {
	if id < 2 || id >= c.pages {
		return nil, damagedPage(id, "the page is referenced but does not exist")
	}
	var header [pageHeaderBytes]byte
	at := int64(id) * c.pageSize //nolint:gosec // below c.pages, and so within the file
	if _, err := c.file.ReadAt(header[:], at); err != nil {
		return nil, damagedPage(id, "read failed: %v", err)
	}
	flags, overflow := native.Uint16(header[8:]), uint64(native.Uint32(header[12:]))
	switch {
	case native.Uint64(header[:]) != id:
		return nil, damagedPage(id, "its header has page ID %d", native.Uint64(header[:]))
	case flags != branchFlag && flags != leafFlag:
		return nil, damagedPage(id, "unknown page type %#x", flags)
	case overflow >= c.pages-id:
		return nil, damagedPage(id, "the page extends past the end of the file")
	}
	for i := id; i <= id+overflow; i++ {
		if c.seen[i] {
			return nil, damagedPage(i, "the page is referenced twice")
		}
		c.seen[i] = true
	}
	p := make([]byte, int64(overflow+1)*c.pageSize) //nolint:gosec // below c.pages, and so within the file
	if _, err := c.file.ReadAt(p, at); err != nil {
		return nil, damagedPage(id, "read failed: %v", err)
	}
	return p, nil
}

// elements calls visit for each element of a page, which must have the given flags, and returns the element count. For
// a branch page, the value passed to visit is the child page ID.
//
// bbolt writes keys and values contiguously, right after the array of element headers. A corrupt element count is
// therefore detected when the first key does not start where that array ends.
func (c *pageCheck) elements(id uint64, p []byte, flags uint16, visit visitLeaf) (int, error) {
	if len(p) < pageHeaderBytes || native.Uint16(p[8:]) != flags {
		return 0, damagedPage(id, "unexpected page type")
	}
	count := int(native.Uint16(p[10:]))
	end := pageHeaderBytes + count*elementBytes
	var before []byte
	for i := range count {
		at := pageHeaderBytes + i*elementBytes
		if end > len(p) || at+elementBytes > len(p) {
			return 0, damagedPage(id, "the page's %d elements exceed the page size", count)
		}
		e := p[at : at+elementBytes]
		elementFlags, pos, keyLen, valueLen := native.Uint32(e), native.Uint32(e[4:]), native.Uint32(e[8:]), native.Uint32(e[12:])
		if flags == branchFlag {
			elementFlags, pos, keyLen, valueLen = 0, native.Uint32(e), native.Uint32(e[4:]), 0
		}
		if uint64(at)+uint64(pos) != uint64(end) || uint64(end)+uint64(keyLen)+uint64(valueLen) > uint64(len(p)) {
			return 0, damagedPage(id, "element %d does not start where the previous one ends", i)
		}
		key := p[end : end+int(keyLen)]
		value := p[end+int(keyLen) : end+int(keyLen)+int(valueLen)]
		end += int(keyLen) + int(valueLen)
		if flags == branchFlag {
			value = e[8:]
		}
		if i > 0 && bytes.Compare(before, key) >= 0 {
			return 0, damagedPage(id, "the page's keys are not in order")
		}
		before = key
		if err := visit(id, elementFlags, key, value); err != nil {
			return 0, err
		}
	}
	if c.pageSize > 0 && int64(len(p)) >= c.pageSize && int64(len(p))-int64(end) >= c.pageSize {
		return 0, damagedPage(id, "the page has unused overflow pages")
	}
	return count, nil
}
