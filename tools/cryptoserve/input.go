package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"

	"cryptoserve/api/cipherform"
	"cryptoserve/engine/sys/userfile"
)

// inputBytes is the server's size limit for a JSON request body.
const inputBytes = 16 << 20

// argument returns args[i], or "-" if it is absent.
func argument(args []string, i int) string {
	if i < len(args) {
		return args[i]
	}
	return "-"
}

// input reads the entire file named by args, or standard input if the name is absent or "-".
func (a *app) input(ctx context.Context, args []string) ([]byte, error) {
	name := argument(args, 0)
	data, err := a.read(ctx, name, inputBytes)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", inputName(name), err)
	}

	a.files.noteRead(name, len(data) == 0)
	return data, nil
}

// read reads at most limit bytes from a file, or from standard input for "-". It leaves no extra copies of the data in
// memory, and its errors omit the file name.
func (a *app) read(ctx context.Context, name string, limit int) ([]byte, error) {
	if name == "-" {
		return userfile.ReadAll(ctx, a.stdin, limit)
	}
	return userfile.Read(ctx, name, limit)
}

func inputName(name string) string {
	if name == "-" {
		return "standard input"
	}
	return name
}

// readFile reads a file, up to the given size limit. The "what" parameter describes the file in errors.
func readFile(what, name string, limit int) ([]byte, error) {
	data, err := userfile.Read(context.Background(), name, limit)
	if err != nil {
		return nil, fmt.Errorf("failed to read the %s from %s: %w", what, name, err)
	}
	return data, nil
}

// readWord reads a file that contains a single word, such as an invitation code.
func readWord(what, name string, limit int) (string, error) {
	data, err := readFile(what, name, limit)
	if err != nil {
		return "", err
	}
	defer clear(data)
	word, err := userfile.Token(data)
	if err != nil {
		return "", fmt.Errorf("failed to read the %s from %s: %w", what, name, err)
	}
	return word, nil
}

// readEncoded reads a small base64-encoded file, or a binary file if raw is set.
func (a *app) readEncoded(ctx context.Context, name, what string, raw bool) ([]byte, error) {
	data, err := a.input(ctx, []string{name})
	if err == nil && !raw {
		data, err = decodeText(data)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	return data, nil
}

// decodeText decodes the output of another command: base64, or the JSON from --output json.
func decodeText(text []byte) ([]byte, error) {
	return userfile.Base64(text, "ciphertext", "signature", "mac")
}

// inputSource is an input file or pipe of any size. Its first bytes are buffered so that its format can be detected.
type inputSource struct {
	head  []byte   // bytes read so far
	whole bool     // head is the entire input
	file  *os.File // set if the input is seekable
	rest  io.Reader
	size  int64 // -1 if unknown
}

// headBytes is the number of bytes read to detect a file's format.
const headBytes = 64

// open opens the file named by args, or standard input if the name is absent or "-". If the input fits within the
// limit, it is read into memory. The size of a pipe is not known in advance, so open reads from a pipe until it ends or
// exceeds the limit.
func (a *app) open(ctx context.Context, args []string, limit int64) (*inputSource, error) {
	name := argument(args, 0)
	m := &inputSource{size: -1, rest: a.stdin}
	var file *os.File
	read := limit + 1
	if name != "-" {
		var err error
		if file, err = userfile.Open(ctx, name); err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
		m.rest = file
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() && info.Size() > limit {
			m.file, m.size, read = file, info.Size(), headBytes
		}
	}
	var err error
	m.head, err = io.ReadAll(io.LimitReader(&contextReader{ctx: ctx, r: m.rest}, read))
	if m.file == nil && int64(len(m.head)) <= limit {
		m.whole, m.size = true, int64(len(m.head))
	}
	if file != nil && (m.whole || err != nil) {
		_ = file.Close() // read-only
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", inputName(name), withoutPath(err))
	}

	a.files.noteRead(name, len(m.head) == 0)
	return m, nil
}

// reader returns a reader for the entire input. It is seekable if the input is.
func (m *inputSource) reader() (io.Reader, error) {
	switch {
	case m.whole:
		return bytes.NewReader(m.head), nil
	case m.file != nil:
		_, err := m.file.Seek(0, io.SeekStart)
		return m.file, withoutPath(err)
	default:
		return io.MultiReader(bytes.NewReader(m.head), m.rest), nil
	}
}

// textStream returns a decoding reader if the input is a ciphertext in base64 or a column value, and nil otherwise.
func (m *inputSource) textStream() (io.Reader, error) {
	head := m.head[:min(len(m.head), headBytes)]
	beginning := userfile.Reader(bytes.NewReader(head))
	first := make([]byte, headBytes)
	n, _ := io.ReadFull(beginning, first) // head is truncated, so an error is expected
	if !cipherform.IsText(first[:n]) {
		return nil, nil
	}
	text, err := m.reader()
	if err != nil {
		return nil, fmt.Errorf("failed to read the input: %w", err)
	}
	return cipherform.NewReader(userfile.Reader(text))
}

func (m *inputSource) close() {
	if m.file != nil {
		_ = m.file.Close() // read-only
	}
}

// contextReader is a reader that returns when its context is canceled, even during a blocked read.
type contextReader struct {
	ctx context.Context // scoped to one command
	r   io.Reader
	buf []byte // private buffer, because an abandoned read may still write to it
}

func (s *contextReader) Read(p []byte) (int, error) {
	if p = p[:min(len(p), 1<<20)]; len(s.buf) < len(p) {
		s.buf = make([]byte, len(p))
	}
	type result struct {
		n   int
		err error
	}
	done := make(chan result, 1)
	go func(buf []byte) {
		n, err := s.r.Read(buf)
		done <- result{n, err}
	}(s.buf[:len(p)])
	select {
	case r := <-done:
		return copy(p, s.buf[:r.n]), r.err
	case <-s.ctx.Done():
		return 0, context.Cause(s.ctx)
	}
}
