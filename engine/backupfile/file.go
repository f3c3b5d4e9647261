package backupfile

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"strings"

	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/sensitive"
)

// frameBytes is the number of plaintext bytes in one frame. The body of a backup is a sequence of separately encrypted
// frames.
const frameBytes = 64 << 10

// Write writes a backup to w in constant memory. It calls body to produce the plaintext. The key must be 32 uniformly
// random bytes. Write returns m with the computed fields filled in. After an error, the data written to w is not a
// valid backup.
func Write(w io.Writer, key sensitive.Bytes, m Manifest, body func(io.Writer) error) (Manifest, error) {
	written, err := write(w, key, m, body)
	if err != nil {
		return Manifest{}, fmt.Errorf("backup: write: %w", err)
	}
	return written, nil
}

func write(w io.Writer, key sensitive.Bytes, m Manifest, body func(io.Writer) error) (Manifest, error) {
	k, check, err := sealKey(key)
	if err != nil {
		return m, err
	}
	m.Format, m.KeyCheck, m.Authentic = Format, check, true
	head, err := m.encode()
	if err != nil {
		return m, err
	}
	sealed, err := k.Seal(nil, manifestData(head), nil)
	if err != nil {
		return m, err
	}
	out := &hashingWriter{w: w, hash: sha256.New()}
	if _, err := out.Write(append(bytes.Clone(head), sealed...)); err != nil {
		return m, err
	}
	frames, err := seal.NewFrameWriter(out, k, bodyData(head, sealed))
	if err != nil {
		return m, err
	}
	b := &bodyWriter{frames: frames, buffer: make([]byte, 0, frameBytes)}
	if err := body(b); err != nil {
		return m, err
	}
	if err := frames.Write(b.buffer, true); err != nil {
		return m, err
	}
	m.Bytes, m.SHA256 = out.n, out.hash.Sum(nil)
	_, err = w.Write(append(binary.BigEndian.AppendUint64(nil, uint64(m.Bytes)), m.SHA256...)) //nolint:gosec // a length
	return m, err
}

// bodyWriter splits the backup's plaintext into frames of frameBytes bytes and encrypts them. It leaves the last
// frame's data in buffer, and the caller must write it as the final frame.
type bodyWriter struct {
	frames *seal.FrameWriter
	buffer []byte
}

func (b *bodyWriter) Write(p []byte) (n int, err error) {
	for len(p) > 0 {
		if len(b.buffer) == frameBytes {
			if err := b.frames.Write(b.buffer, false); err != nil {
				return n, err
			}
			b.buffer = b.buffer[:0]
		}
		part := p[:min(len(p), frameBytes-len(b.buffer))]
		b.buffer = append(b.buffer, part...)
		n, p = n+len(part), p[len(part):]
	}
	return n, nil
}

type hashingWriter struct {
	w    io.Writer
	hash hash.Hash
	n    int64
}

func (c *hashingWriter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.hash.Write(p[:n])
	c.n += int64(n)
	return n, err
}

// Reader decrypts the body of a backup. It returns only authenticated data, and returns io.EOF only after verifying
// that the file is complete. Callers that must not act on partial data have to read until io.EOF. A Reader is not safe
// for concurrent use.
type Reader struct {
	source *trailerReader
	frames *seal.FrameReader
	rest   []byte
	last   bool
	err    error
}

// Open reads the head of a backup from r, authenticates the manifest with the matching key from keys, and returns the
// manifest and a reader for the body. The keys must not be destroyed until the body has been read.
//
// Open and the Reader return ErrNotBackup, ErrNewer, ErrWrongKey or ErrDamaged, wrapped with a suggested fix, or an
// error from r.
func Open(r io.Reader, keys ...sensitive.Bytes) (Manifest, *Reader, error) {
	m, body, err := open(r, keys)
	if err != nil {
		return Manifest{}, nil, &ReadError{"open", err}
	}
	return m, body, nil
}

func open(r io.Reader, keys []sensitive.Bytes) (Manifest, *Reader, error) {
	source := newTrailerReader(r)
	m, head, err := readHead(source)
	if err != nil {
		return m, nil, source.explain(err)
	}
	var k *seal.Key
	var check Hex
	for _, key := range keys {
		if k, check, err = sealKey(key); err != nil {
			return Manifest{}, nil, err
		}
		if bytes.Equal(check, m.KeyCheck) {
			break
		}
	}
	sealed := make([]byte, seal.Overhead)
	if _, err := io.ReadFull(source, sealed); err != nil {
		return m, nil, source.explain(readError("the manifest's authentication tag", err))
	}
	_, err = k.Open(nil, manifestData(head), sealed)
	switch {
	case errors.Is(err, seal.ErrDamaged) && !bytes.Equal(check, m.KeyCheck):
		var rotated string
		if len(m.LaterKCV) > 0 {
			rotated = ". This key was created by a master key rotation, so HSM backups taken before the " +
				"rotation do not contain it"
		}
		return m, nil, fmt.Errorf("%w (or its manifest was modified): the manifest names cluster %s and the "+
			"master key with check value %s; use an HSM that holds this master key%s", ErrWrongKey, m.Cluster, m.SealedUnder(), rotated)
	case errors.Is(err, seal.ErrDamaged):
		return m, nil, damaged("the manifest failed authentication")
	case err != nil:
		return m, nil, err
	}
	m.Authentic = true
	frames, err := seal.NewFrameReader(source, k, bodyData(head, sealed))
	if err != nil {
		return m, nil, source.explain(readError("the body", err))
	}
	return m, &Reader{source: source, frames: frames}, nil
}

// Read implements io.Reader.
func (b *Reader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	for len(b.rest) == 0 {
		if b.err != nil {
			return 0, b.err
		}
		if b.rest, b.err = b.next(); b.err != nil && !errors.Is(b.err, io.EOF) {
			b.err = &ReadError{"read", b.err}
		}
	}
	n := copy(p, b.rest)
	b.rest = b.rest[n:]
	return n, nil
}

func (b *Reader) next() ([]byte, error) {
	if b.last {
		return nil, io.EOF
	}
	plaintext, last, err := b.frames.Next()
	if errors.Is(err, seal.ErrDamaged) { // its text suggests a wrong key, which the manifest has ruled out
		err = fmt.Errorf("frame %d failed authentication: it was modified or moved, or the stream is truncated after it",
			b.frames.Number())
	}
	if err != nil {
		return nil, b.source.explain(damaged("invalid body: " + err.Error()))
	}
	if last {
		b.last = true
		if err := b.source.checkTrailer(); err != nil {
			return nil, err
		}
	}
	return plaintext, nil
}

// trailerReader reads and hashes a backup file. It does not return the last trailerBytes bytes, which are the trailer,
// but keeps them for checkTrailer.
type trailerReader struct {
	r       *bufio.Reader
	hash    hash.Hash
	n       int64
	trailer []byte
	err     error // error from the source; io.EOF at its end
}

func newTrailerReader(r io.Reader) *trailerReader {
	return &trailerReader{r: bufio.NewReaderSize(r, frameBytes), hash: sha256.New()}
}

// Read implements io.Reader.
func (h *trailerReader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if h.err != nil && h.trailer != nil {
		return 0, h.err
	}
	ahead, err := h.r.Peek(min(len(p)+trailerBytes, frameBytes))
	n := len(ahead) - trailerBytes
	if n <= 0 && err != nil {
		h.err, h.trailer = err, bytes.Clone(ahead)
		return 0, err
	}
	n = copy(p, ahead[:n])
	h.hash.Write(p[:n])
	h.n += int64(n)
	_, err = h.r.Discard(n)
	return n, err
}

// explain returns the error to report when parsing the backup failed with err. A failure of the underlying reader takes
// precedence. If the file is too short to hold more than a trailer, explain inspects its bytes and reports either a
// truncated backup or ErrNotBackup. In all other cases it returns err.
func (h *trailerReader) explain(err error) error {
	switch {
	case h.err != nil && !errors.Is(h.err, io.EOF):
		return h.err
	case h.n > 0 || len(h.trailer) == 0:
		return err
	case strings.HasPrefix(string(h.trailer), magic) || strings.HasPrefix(magic, string(h.trailer)):
		return damaged("the backup file is truncated within its header")
	}
	return ErrNotBackup
}

// checkTrailer verifies that the length and SHA-256 hash in the trailer match the bytes that were read. The file must
// have been read to its end.
func (h *trailerReader) checkTrailer() error {
	if len(h.trailer) != trailerBytes {
		return damaged("the backup file is truncated within its trailer")
	}
	if binary.BigEndian.Uint64(h.trailer) != uint64(h.n) { //nolint:gosec // a length
		return damaged(fmt.Sprintf("the trailer records %d bytes, but the file has %d: the backup was truncated or extended",
			binary.BigEndian.Uint64(h.trailer), h.n))
	}
	if !bytes.Equal(h.trailer[8:], h.hash.Sum(nil)) {
		return damaged("the contents do not match the SHA-256 in the trailer")
	}
	return nil
}

// ReadError reports the step at which reading a backup failed. Err alone is the message for users.
type ReadError struct {
	Op  string
	Err error
}

func (e *ReadError) Error() string { return "backup: " + e.Op + ": " + e.Err.Error() }
func (e *ReadError) Unwrap() error { return e.Err }
