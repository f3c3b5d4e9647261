package stream

import (
	"errors"
	"io"
)

// NewRangeReaderAt is NewRangeReader for a source with random access, of which it reads the header and the segments of
// the range only. The stream begins at offset 0 of r, and length says where it ends, so it must be known; what r holds
// behind it is not looked at. Use io.NewSectionReader for a stream that begins elsewhere.
func NewRangeReaderAt(r io.ReaderAt, length int64, key, associated []byte, from, to int64) (*Reader, error) {
	return newReaderAt(r, standard, length, key, associated, from, to)
}

func newReaderAt(r io.ReaderAt, l layout, length int64, key, associated []byte, from, to int64) (*Reader, error) {
	if length < 0 {
		return nil, errors.New("stream: random access needs the length of the stream")
	}
	src := io.NewSectionReader(r, 0, length)
	o, err := newReader(src, l, length, key, associated, from, to)
	if err != nil {
		return nil, err
	}
	// Behind the end there is only the last segment to open: it proves where the end is.
	if o.segment = min(o.first, o.count-1); o.segment > 0 {
		if _, err := src.Seek(o.segment*l.segment, io.SeekStart); err != nil {
			return nil, readError("read ciphertext", err)
		}
	}
	return o, nil
}
