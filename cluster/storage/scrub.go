package storage

import (
	"bytes"
	"context"
	"errors"
	"os"
	"sync"

	"github.com/hashicorp/raft"
)

// scrubPages is the number of database pages examined per lock acquisition. With 4 KiB pages, that is 1 MiB.
const scrubPages = 256

// scrubber zeroes the free pages of raft.db, in which bbolt leaves old data until it reuses them.
//
// All database access takes the scrubber's lock, so no transaction runs while pages are zeroed. With no transaction in
// progress, the newer of bbolt's two meta pages alone determines which pages are in use. A crash during scrubbing is
// harmless, because only free pages are modified.
type scrubber struct {
	path string
	mu   sync.RWMutex
}

// scrub zeroes all free pages, one range at a time.
func (s *scrubber) scrub(ctx context.Context) (err error) {
	f, err := os.OpenFile(s.path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	for from, size := int64(0), int64(1); from < size; {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if from, size, err = s.scrubRange(f, from); err != nil {
			return err
		}
	}
	return f.Sync()
}

// scrubRange examines scrubPages pages, starting at the given file offset, and zeroes those that are free. It returns
// the next offset and the file size.
func (s *scrubber) scrubRange(f *os.File, from int64) (next, size int64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	info, err := f.Stat()
	if err != nil {
		return 0, 0, err
	}
	c := &pageCheck{file: f, size: info.Size(), seen: map[uint64]bool{0: true, 1: true}} // the meta pages
	root, err := c.meta()
	if err != nil {
		return 0, 0, err
	}
	if err := c.buckets(root); err != nil {
		return 0, 0, err
	}
	page, zero := make([]byte, c.pageSize), make([]byte, c.pageSize)
	next = from
	for range scrubPages {
		if next+c.pageSize > c.size {
			return c.size, c.size, nil
		}
		if !c.seen[uint64(next/c.pageSize)] { //nolint:gosec // an offset is not negative
			if _, err := f.ReadAt(page, next); err != nil {
				return 0, 0, err
			}
			if !bytes.Equal(page, zero) {
				if _, err := f.WriteAt(zero, next); err != nil {
					return 0, 0, err
				}
			}
		}
		next += c.pageSize
	}
	return next, c.size, nil
}

// wrapLog returns a log store that takes the scrubber's lock for every operation.
func (s *scrubber) wrapLog(store raft.LogStore) raft.LogStore { return &lockedLogStore{store, &s.mu} }

// wrapStable returns a stable store that takes the scrubber's lock for every operation.
func (s *scrubber) wrapStable(store raft.StableStore) raft.StableStore {
	return &lockedStableStore{store, &s.mu}
}

type lockedLogStore struct {
	store raft.LogStore
	mu    *sync.RWMutex
}

func (w *lockedLogStore) FirstIndex() (uint64, error) {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.store.FirstIndex()
}

func (w *lockedLogStore) LastIndex() (uint64, error) {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.store.LastIndex()
}

func (w *lockedLogStore) GetLog(index uint64, l *raft.Log) error {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.store.GetLog(index, l)
}

func (w *lockedLogStore) StoreLog(l *raft.Log) error { return w.StoreLogs([]*raft.Log{l}) }

func (w *lockedLogStore) StoreLogs(logs []*raft.Log) error {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.store.StoreLogs(logs)
}

func (w *lockedLogStore) DeleteRange(lowest, highest uint64) error {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.store.DeleteRange(lowest, highest)
}

type lockedStableStore struct {
	store raft.StableStore
	mu    *sync.RWMutex
}

func (w *lockedStableStore) Set(key, value []byte) error {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.store.Set(key, value)
}

func (w *lockedStableStore) Get(key []byte) ([]byte, error) {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.store.Get(key)
}

func (w *lockedStableStore) SetUint64(key []byte, n uint64) error {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.store.SetUint64(key, n)
}

func (w *lockedStableStore) GetUint64(key []byte) (uint64, error) {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.store.GetUint64(key)
}
