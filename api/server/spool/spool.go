// Package spool buffers streamed request bodies on disk while the client is not reading the response. Many HTTP clients
// write a whole request before reading, and would deadlock without such a buffer.
//
// A Store is a directory, and a Queue is one request's FIFO buffer in it. A queue's file is unlinked, and each block is
// encrypted under a key that exists only in that queue's memory, so a power failure or stolen disk exposes no plaintext.
package spool

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"syscall"
)

// BlockBytes is the maximum size of one Write.
const BlockBytes = 64 << 10

const (
	headerBytes = 4  // block header: the ciphertext length
	overhead    = 28 // nonce and tag of AES-GCM
	keyBytes    = 32
)

// ErrFull is returned when the quota or the disk has no space left.
var ErrFull = errors.New("spool: full")

// Store creates queues in a directory. It is safe for concurrent use.
type Store struct {
	dir     string
	minFree int64
}

// New returns a Store in dir, creating the directory if necessary. The store leaves at least minFree bytes of the disk
// free.
func New(dir string, minFree int64) (*Store, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("spool: %w", err)
	}
	return &Store{dir: dir, minFree: minFree}, nil
}

// hasSpace reports whether the disk has space for n more bytes.
func (s *Store) hasSpace(n int64) bool {
	var disk syscall.Statfs_t
	err := syscall.Statfs(s.dir, &disk)
	return err == nil && int64(disk.Bavail)*disk.Bsize >= s.minFree+n //nolint:gosec // G115: no disk is that large
}

// Queue is an on-disk FIFO of bytes, for one writer goroutine and one reader goroutine.
type Queue struct {
	store  *Store
	resize func(int64) error
	file   *os.File
	aead   cipher.AEAD
	block  []byte // the writer's buffer
	unread []byte // the unread part of the reader's current block
	plain  []byte // backs unread

	mu         sync.Mutex
	changed    sync.Cond
	head, tail int64 // file offsets of the next read and write
	end        error // returned after the last block; nil until CloseWrite
	closed     bool
}

// Queue returns an empty queue, which the caller must close. Before the queue grows, it passes its new size in bytes to
// the resize callback, so that the caller can enforce a quota. If the callback fails, Write returns ErrFull. The first
// block is exempt from this check, so an empty queue always accepts a write.
func (s *Store) Queue(resize func(bytes int64) error) (*Queue, error) {
	file, err := os.CreateTemp(s.dir, "stream-")
	if err != nil {
		return nil, fmt.Errorf("spool: %w", err)
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(fmt.Errorf("spool: %w", err), file.Close())
	}
	key := make([]byte, keyBytes)
	_, _ = rand.Read(key) // never fails
	defer clear(key)
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	q := &Queue{store: s, resize: resize, file: file, aead: aead}
	q.changed.L = &q.mu
	return q, nil
}

// Write appends p, which must be at most BlockBytes long. If it returns ErrFull, nothing was written.
func (q *Queue) Write(p []byte) (int, error) {
	size := int64(headerBytes + len(p) + overhead)
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return 0, os.ErrClosed
	}
	if q.tail > 0 && (!q.store.hasSpace(size) || q.resize(q.tail+size) != nil) {
		return 0, ErrFull
	}
	q.block = binary.BigEndian.AppendUint32(q.block[:0], uint32(len(p)+overhead)) //nolint:gosec // G115: at most BlockBytes
	q.block = q.aead.Seal(q.block, nil, p, offsetAAD(q.tail))                     //nolint:gosec // G407: the AEAD generates a random nonce for each block
	if _, err := q.file.WriteAt(q.block, q.tail); err != nil {
		if q.tail > 0 && (errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)) {
			return 0, ErrFull
		}
		return 0, fmt.Errorf("spool: %w", err)
	}
	q.tail += size
	q.changed.Broadcast()
	return len(p), nil
}

// offsetAAD returns the associated data that binds a block to its offset in the file.
func offsetAAD(at int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(at)) } //nolint:gosec // G115: not negative

// CloseWrite ends the stream and sets the error that Read returns after the last byte, normally io.EOF.
func (q *Queue) CloseWrite(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.end = err
	q.changed.Broadcast()
}

// Read blocks until data is available or the queue is closed.
func (q *Queue) Read(p []byte) (int, error) {
	if len(q.unread) == 0 {
		if err := q.readBlock(); err != nil {
			return 0, err
		}
	}
	n := copy(p, q.unread)
	clear(q.unread[:n])
	q.unread = q.unread[n:]
	return n, nil
}

// readBlock waits for the next block and decrypts it.
func (q *Queue) readBlock() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.head == q.tail {
		switch {
		case q.closed:
			return os.ErrClosed
		case q.end != nil:
			return q.end
		}
		q.changed.Wait()
	}
	var head [headerBytes]byte
	if _, err := q.file.ReadAt(head[:], q.head); err != nil {
		return fmt.Errorf("spool: %w", err)
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > BlockBytes+overhead {
		return errCorrupt
	}
	sealed := make([]byte, n)
	if _, err := q.file.ReadAt(sealed, q.head+headerBytes); err != nil {
		return fmt.Errorf("spool: %w", err)
	}
	plain, err := q.aead.Open(q.plain[:0], nil, sealed, offsetAAD(q.head))
	if err != nil {
		return errCorrupt
	}
	q.plain, q.unread = plain, plain
	q.head += headerBytes + int64(n)
	if q.head == q.tail {
		q.truncate()
	}
	return nil
}

var errCorrupt = errors.New("spool: corrupt block")

// truncate releases the disk space of an empty queue. It is called with the lock held.
func (q *Queue) truncate() {
	if q.file.Truncate(0) == nil {
		q.head, q.tail = 0, 0
		_ = q.resize(0) // shrinking cannot fail
	}
	q.changed.Broadcast()
}

// WaitDrained blocks until the queue is empty. It returns false if the queue is closed.
func (q *Queue) WaitDrained() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.head != q.tail && !q.closed {
		q.changed.Wait()
	}
	return !q.closed
}

// Close discards any remaining data and wakes all waiters with an error.
func (q *Queue) Close() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return nil
	}
	q.closed, q.head, q.tail = true, 0, 0
	_ = q.resize(0)
	clear(q.plain)
	q.changed.Broadcast()
	return q.file.Close()
}

var _ io.ReadWriteCloser = (*Queue)(nil)
