package stream

import (
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
)

// ErrClosed is returned by a Writer after Close.
var ErrClosed = errors.New("stream: the writer is closed")

// Writer encrypts a stream. It buffers one segment and writes only whole segments. It is not safe for concurrent use.
type Writer struct {
	w       io.Writer
	aead    cipher.AEAD
	nonce   nonce
	buf     []byte // current segment, preceded by the header for segment 0
	start   int    // offset of the segment in buf
	end     int    // end of the buffered plaintext in buf; never exceeds full
	full    int    // end of a full segment's plaintext, leaving room for the tag
	segment int64  // the number of the segment in buf
	err     error  // first error; blocks further writes so that no nonce is reused
}

// NewWriter returns a Writer that encrypts to w under a uniformly random 32-byte key. The associated data is not stored
// and must be passed to the reader. Neither slice is retained. Nothing is written until the first segment is full or
// Close is called. NewWriter fails on a wrong key length or a cryptographic module failure.
//
// To abort, do not call Close; readers will detect the stream as truncated. Do not defer Close, because that would turn
// partial output into a valid stream.
func NewWriter(w io.Writer, key, associated []byte) (*Writer, error) {
	var random [saltBytes + prefixBytes]byte
	_, _ = rand.Read(random[:]) // crypto/rand.Read never returns an error
	return newWriter(w, standard, key, associated, random[:saltBytes], random[saltBytes:])
}

// newWriter is like NewWriter with an explicit layout, salt and prefix. A salt and prefix must never be reused with the
// same key.
func newWriter(w io.Writer, l layout, key, associated, salt, prefix []byte) (*Writer, error) {
	aead, err := newAEAD(key, salt, associated)
	if err != nil {
		return nil, err
	}
	header := make([]byte, 0, HeaderBytes)
	header = append(header, HeaderBytes)
	header = append(header, salt...)
	header = append(header, prefix...)
	return sealTo(w, l, aead, header, prefix), nil
}

func sealTo(w io.Writer, l layout, aead cipher.AEAD, header, prefix []byte) *Writer {
	s := &Writer{w: w, aead: aead, nonce: newNonce(prefix), buf: make([]byte, l.segment), full: int(l.segment) - tagBytes}
	s.start = copy(s.buf, header)
	s.end = s.start
	return s
}

// Write encrypts p and returns the number of bytes consumed. After any error (a wrapped write error, ErrTooLong or
// ErrClosed), the Writer is unusable.
func (s *Writer) Write(p []byte) (int, error) {
	taken := 0
	for s.err == nil && len(p) > 0 {
		// Hold a full segment until more data arrives, because the last segment needs a different nonce.
		capacity := s.full - s.end
		switch {
		case capacity == 0:
			s.err = s.seal(s.buf[s.start:s.end], false)
			continue
		case s.end == s.start && len(p) > capacity: // a full, non-final segment can be encrypted without copying
			s.err = s.seal(p[:capacity], false)
			if s.err != nil {
				return taken, s.err
			}
		default:
			capacity = copy(s.buf[s.end:s.full], p)
			s.end += capacity
		}
		p = p[capacity:]
		taken += capacity
	}
	return taken, s.err
}

// ReadFrom encrypts data from r until io.EOF, reading directly into the segment buffer, and returns the number of bytes
// read. After any error, including one from r, the Writer is unusable and Close fails, so partial input never becomes a
// valid stream.
func (s *Writer) ReadFrom(r io.Reader) (int64, error) {
	var total int64
	for s.err == nil {
		// Read one extra byte, into the space for the tag, to determine whether this segment is the last.
		n, ended, err := fill(r, s.buf[s.end:s.full+1])
		s.end += n
		total += int64(n)
		if err != nil {
			s.err = fmt.Errorf("stream: read plaintext: %w", err)
			break
		}
		if ended {
			return total, nil
		}
		next := s.buf[s.full]
		s.err = s.seal(s.buf[s.start:s.full], false)
		s.buf[0] = next
		s.end = 1
	}
	return total, s.err
}

// Close writes the final segment, which marks the stream as complete. It does not close w. After a failure it writes
// nothing and returns the earlier error. A second Close returns ErrClosed.
func (s *Writer) Close() error {
	if s.err != nil {
		return s.err
	}
	if s.err = s.seal(s.buf[s.start:s.end], true); s.err != nil {
		return s.err
	}
	s.err = ErrClosed
	return nil
}

// seal encrypts and writes one segment and empties the buffer. The plaintext must either be exactly the buffered data
// or not overlap the buffer at all.
func (s *Writer) seal(plaintext []byte, last bool) error {
	if s.segment >= MaxSegments-1 && !last {
		return ErrTooLong // the last segment number is reserved for the final segment
	}
	sealed := s.aead.Seal(s.buf[:s.start], s.nonce.at(s.segment, last), plaintext, nil)
	s.segment++
	s.start, s.end = 0, 0
	n, err := s.w.Write(sealed)
	if err == nil && n < len(sealed) {
		err = io.ErrShortWrite
	}
	if err != nil {
		return fmt.Errorf("stream: write ciphertext: %w", err)
	}
	return nil
}

// maxIdle limits consecutive reads that return neither data nor an error. At this limit, the fill function returns
// io.ErrNoProgress.
const maxIdle = 100

// fill reads until buf is full or r returns io.EOF. Unlike io.ReadFull, it distinguishes the end of r from an
// io.ErrUnexpectedEOF returned by r, which is how net/http reports a broken connection.
func fill(r io.Reader, buf []byte) (n int, ended bool, err error) {
	for idle := 0; n < len(buf); {
		k, err := r.Read(buf[n:])
		n += k
		switch {
		case err == io.EOF:
			return n, n < len(buf), nil
		case err != nil && n < len(buf):
			return n, false, err
		case k > 0:
			idle = 0
		default:
			if idle++; idle == maxIdle {
				return n, false, io.ErrNoProgress
			}
		}
	}
	return n, false, nil
}
