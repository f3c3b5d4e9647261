// Package spool keeps on disk what a client sends of a stream while it does not yet take its answer. Many HTTP clients write a whole
// request before they read: without a place for the rest of it both sides would wait for each other.
//
// A Store is a folder. A Queue is what one request has there: bytes go in at one end and come out at the
// other, in order. Its file has no name, and each block in it is sealed under a key that only the queue has, so that nothing readable is
// left behind by a power cut or on a stolen disk.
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

// BlockBytes is the most that one Write takes.
const BlockBytes = 64 << 10

const (
	headerBytes = 4  // of a block: the length of what is sealed
	overhead    = 28 // nonce and tag of AES-GCM
	keyBytes    = 32
)

// ErrFull means that there is no room now, in the limit or on the disk.
var ErrFull = errors.New("spool: full")

// Store is a folder for queues. Goroutines share it.
type Store struct {
	dir     string
	minFree int64
}

// New returns a store in a folder, which it makes. It always leaves minFree bytes of the disk free for others.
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

// Queue is a first-in, first-out of bytes on disk. One goroutine writes and one reads.
type Queue struct {
	store  *Store
	resize func(int64) error
	file   *os.File
	aead   cipher.AEAD
	block  []byte // of the writer
	unread []byte // of the reader: what it has not given out of its block
	plain  []byte // backs unread

	mu         sync.Mutex
	changed    sync.Cond
	head, tail int64 // places in the file: where the next block is read and written
	end        error // after the last block; nil while more may come
	closed     bool
}

// Queue returns an empty queue, which the caller closes. resize is called first with the bytes that the queue will hold, and may refuse: then there
// is no room. Only the first block is taken without it, so that a caller without any block can always go on.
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

// Write adds at most BlockBytes. With ErrFull it has added nothing.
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
	q.block = binary.BigEndian.AppendUint32(q.block[:0], uint32(len(p)+overhead)) //nolint:gosec // G115: BlockBytes at most
	q.block = q.aead.Seal(q.block, nil, p, offsetAAD(q.tail))                     //nolint:gosec // G407: the AEAD makes a random nonce for each block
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

// Read waits for bytes, or for the end.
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

var errCorrupt = errors.New("spool: what was read is not what was written")

// truncate releases the disk space of an empty queue. It is called with the lock held.
func (q *Queue) truncate() {
	if q.file.Truncate(0) == nil {
		q.head, q.tail = 0, 0
		_ = q.resize(0) // to give back is never refused
	}
	q.changed.Broadcast()
}

// WaitDrained waits until the queue is empty, and reports false when it was closed before.
func (q *Queue) WaitDrained() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.head != q.tail && !q.closed {
		q.changed.Wait()
	}
	return !q.closed
}

// Close removes what is left and wakes all waiters with an error.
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
