package seal

import (
	"bufio"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// A framed stream encrypts long data as a sequence of separately encrypted frames:
//
//	stream ID (16 random bytes) || frames
//	frame = length (big-endian uint32) || output of Key.Seal
//
// Each frame's associated data is the stream's associated data || stream ID || uint64(frame number) || last. last is
// one byte: 1 for the final frame and 0 otherwise. This detects reordered, dropped, repeated or substituted frames and
// truncation. No data may follow the final frame.
const (
	// StreamIDBytes is the length of the stream ID that precedes the first frame.
	StreamIDBytes = 16
	// MaxFrame is the maximum size in bytes of one encrypted frame, without its length prefix. It limits a reader's
	// memory use.
	MaxFrame = 1 << 20

	frameLengthBytes = 4
	// FrameOverhead is the number of bytes by which an encrypted frame is longer than its plaintext.
	FrameOverhead = frameLengthBytes + Overhead
)

// frames holds the stream state common to readers and writers.
type frames struct {
	key        *Key
	associated []byte
	id         []byte
	number     uint64
}

func (f *frames) data(last bool) []byte {
	b := make([]byte, 0, len(f.associated)+len(f.id)+8+1)
	b = append(append(b, f.associated...), f.id...)
	b = binary.BigEndian.AppendUint64(b, f.number)
	if last {
		return append(b, 1)
	}
	return append(b, 0)
}

// FrameWriter writes an encrypted framed stream. It is not safe for concurrent use.
type FrameWriter struct {
	w io.Writer
	frames
}

// NewFrameWriter starts a stream by writing its ID to w. The associated data must identify the stream's purpose. It is
// not stored, so the reader must supply the same value.
func NewFrameWriter(w io.Writer, key *Key, associated []byte) (*FrameWriter, error) {
	id := make([]byte, StreamIDBytes)
	_, _ = rand.Read(id) // crypto/rand.Read never returns an error
	if _, err := w.Write(id); err != nil {
		return nil, err
	}
	return &FrameWriter{w, frames{key: key, associated: associated, id: id}}, nil
}

// Write encrypts and writes one frame. It must not be called again after the last frame.
func (f *FrameWriter) Write(plaintext []byte, last bool) error {
	if n := len(plaintext) + Overhead; n > MaxFrame {
		return fmt.Errorf("a frame of %d bytes exceeds the size limit", n)
	}
	blob, err := f.key.Seal(make([]byte, frameLengthBytes, frameLengthBytes+len(plaintext)+Overhead), f.data(last), plaintext)
	if err != nil {
		return err
	}
	binary.BigEndian.PutUint32(blob, uint32(len(blob)-frameLengthBytes)) //nolint:gosec // at most MaxFrame
	f.number++
	_, err = f.w.Write(blob)
	return err
}

// FrameReader reads an encrypted framed stream. It is not safe for concurrent use.
type FrameReader struct {
	r      *bufio.Reader
	offset int64
	frames
}

// NewFrameReader reads the stream ID from r. The stream must extend to the end of r.
func NewFrameReader(r io.Reader, key *Key, associated []byte) (*FrameReader, error) {
	id := make([]byte, StreamIDBytes)
	if _, err := io.ReadFull(r, id); err != nil {
		return nil, fmt.Errorf("failed to read the stream header: %w", err)
	}
	return &FrameReader{bufio.NewReader(r), StreamIDBytes, frames{key: key, associated: associated, id: id}}, nil
}

// Number returns the number of the next frame, counted from 0.
func (f *FrameReader) Number() uint64 { return f.number }

// Offset returns the byte offset of the next frame in the stream.
func (f *FrameReader) Offset() int64 { return f.offset }

// Next returns the plaintext of the next frame and reports whether it is the last. Errors include the frame number and
// wrap one of the following:
//
//   - ErrDamaged, if authentication fails.
//   - io.EOF or io.ErrUnexpectedEOF, if the stream is truncated.
//   - The error from the underlying reader.
func (f *FrameReader) Next() (plaintext []byte, last bool, err error) {
	var n [frameLengthBytes]byte
	if _, err := io.ReadFull(f.r, n[:]); err != nil {
		return nil, false, fmt.Errorf("frame %d cannot be read: %w", f.number, err)
	}
	length := binary.BigEndian.Uint32(n[:])
	if length < Overhead || length > MaxFrame {
		return nil, false, fmt.Errorf("frame %d has invalid length %d", f.number, length)
	}
	blob := make([]byte, length)
	if _, err := io.ReadFull(f.r, blob); err != nil {
		return nil, false, fmt.Errorf("frame %d cannot be read: %w", f.number, err)
	}
	// Treat the frame as the last one if no data follows it. The last-frame flag is part of the associated data, so
	// authentication fails if the stream was truncated here.
	_, err = f.r.Peek(1)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, false, fmt.Errorf("failed to read past frame %d: %w", f.number, err)
	}
	last = err != nil
	plaintext, err = f.key.Open(nil, f.data(last), blob)
	if err != nil {
		return nil, false, fmt.Errorf("frame %d failed authentication: it was modified or moved, or the stream is "+
			"truncated after it: %w",
			f.number, err)
	}
	f.number++
	f.offset += frameLengthBytes + int64(length)
	return plaintext, last, nil
}

// FrameFile provides random access to a framed stream. It is safe for concurrent use.
type FrameFile struct {
	r    io.ReaderAt
	size int64
	frames
}

// OpenFrames opens a framed stream of size bytes and reads its ID.
func OpenFrames(r io.ReaderAt, size int64, key *Key, associated []byte) (*FrameFile, error) {
	f, err := NewFrameReader(io.NewSectionReader(r, 0, size), key, associated)
	if err != nil {
		return nil, err
	}
	return &FrameFile{r, size, f.frames}, nil
}

// From returns a reader that starts at the given frame. The arguments must come from FrameReader.Number and
// FrameReader.Offset on an earlier read of the same stream.
func (f *FrameFile) From(number uint64, offset int64) *FrameReader {
	next := f.frames
	next.number = number
	return &FrameReader{bufio.NewReader(io.NewSectionReader(f.r, offset, f.size-offset)), offset, next}
}

// ID returns the stream's unique ID.
func (f *FrameFile) ID() []byte { return f.id }
