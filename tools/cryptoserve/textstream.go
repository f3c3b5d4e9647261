package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"

	"cryptoserve/api/cipherform"
)

// The types in this file write and read a ciphertext in base64 without holding it in memory.

// base64Sink writes its input to another sink as one line of base64.
type base64Sink struct {
	sink
	encoder io.WriteCloser
}

func newBase64Sink(out sink) *base64Sink {
	return &base64Sink{sink: out, encoder: newBase64Writer(out)}
}

func (s *base64Sink) Write(p []byte) (int, error) { return s.encoder.Write(p) }

func (s *base64Sink) Commit() error {
	err := s.encoder.Close()
	if err == nil {
		_, err = s.sink.Write([]byte("\n"))
	}
	if err != nil {
		return fmt.Errorf("write the result: %w", withoutPath(err))
	}
	return s.sink.Commit()
}

// base64Writer is a base64 encoder with a buffer, because the standard one writes 1 KiB at a time.
type base64Writer struct {
	io.WriteCloser
	buffer *bufio.Writer
}

func newBase64Writer(out io.Writer) *base64Writer {
	buffer := bufio.NewWriterSize(out, 256<<10)
	return &base64Writer{base64.NewEncoder(base64.StdEncoding, buffer), buffer}
}

// Close writes the rest of the text. It does not close the destination.
func (w *base64Writer) Close() error {
	if err := w.WriteCloser.Close(); err != nil {
		return err
	}
	return w.buffer.Flush()
}

// decodedFile reads the binary form of a text ciphertext in a file. It can seek to its start and its end, which is
// how a client learns the length for a range request. Seeking to the end decodes the whole file.
type decodedFile struct {
	ctx    context.Context // scoped to one command
	input  *inputSource
	r      io.Reader
	offset int64
}

func (f *decodedFile) Read(p []byte) (int, error) {
	if f.ctx.Err() != nil {
		return 0, context.Cause(f.ctx)
	}

	n, err := f.r.Read(p)
	f.offset += int64(n)
	return n, err
}

func (f *decodedFile) Seek(offset int64, whence int) (_ int64, err error) {
	switch {
	case offset != 0:
		err = errors.ErrUnsupported
	case whence == io.SeekStart:
		f.offset = 0
		f.r, err = f.input.textStream()
	case whence == io.SeekEnd:
		_, err = io.Copy(io.Discard, f)
	}
	return f.offset, err
}

// longCiphertext returns a reader for the ciphertext at the start of text if it overflows the buffer, and otherwise nil.
// The ciphertext is the first line, or all of text if it is wrapped base64.
func longCiphertext(text *bufio.Reader) (_ io.Reader, wrapped bool, _ error) {
	head, err := text.Peek(text.Size())
	switch {
	case errors.Is(err, io.EOF):
		return nil, false, nil
	case err != nil || !cipherform.IsText(head):
		return nil, false, err
	case !bytes.ContainsAny(head, "\r\n"):
		return lineReader{text}, false, nil
	}

	lines := head[:bytes.LastIndexByte(head, '\n')+1]
	if _, wrapped := parseMultiline(lines); wrapped {
		return text, true, nil
	}
	return nil, false, nil
}

// lineReader reads up to the next line break, and leaves that unread.
type lineReader struct{ text *bufio.Reader }

func (r lineReader) Read(p []byte) (int, error) {
	if _, err := r.text.Peek(1); err != nil {
		return 0, err
	}

	line, _ := r.text.Peek(min(len(p), r.text.Buffered())) // buffered data cannot fail
	switch end := bytes.IndexAny(line, "\r\n"); {
	case end == 0:
		return 0, io.EOF
	case end > 0:
		line = line[:end]
	}
	return r.text.Discard(copy(p, line))
}
