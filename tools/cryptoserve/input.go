package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"

	"cryptoserve/engine/sys/userfile"
)

// inputBytes is the most that one request can carry: the server's limit of a JSON body.
const inputBytes = 16 << 20

// argument returns an argument, "-" if it is not there.
func argument(args []string, i int) string {
	if i < len(args) {
		return args[i]
	}
	return "-"
}

// input reads the whole input as it is: the file that args names, or standard input for "-" and for no name.
func (a *app) input(ctx context.Context, args []string) ([]byte, error) {
	name := argument(args, 0)
	data, err := a.read(ctx, name, inputBytes)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", inputName(name), err)
	}
	return data, nil
}

// read reads a file or, for "-", standard input of at most limit bytes. No copies stay behind in memory, and no error holds the
// name.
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

// readFile reads a file of at most limit bytes that an option or argument names.
func readFile(what, name string, limit int) ([]byte, error) {
	data, err := userfile.Read(context.Background(), name, limit)
	if err != nil {
		return nil, fmt.Errorf("read the %s from %s: %w", what, name, err)
	}
	return data, nil
}

// readWord reads a file with a single word, such as a code.
func readWord(what, name string, limit int) (string, error) {
	data, err := readFile(what, name, limit)
	if err != nil {
		return "", err
	}
	defer clear(data)
	word, err := userfile.Token(data)
	if err != nil {
		return "", fmt.Errorf("read the %s from %s: %w", what, name, err)
	}
	return word, nil
}

// readEncoded reads a small file that holds base64, or with raw the bytes themselves.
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

// decodeText decodes what a command wrote for another one: base64, or the JSON of --output json.
func decodeText(text []byte) ([]byte, error) {
	return userfile.Base64(text, "ciphertext", "signature", "mac")
}

// inputSource is an input of any size, of which the beginning has been read.
type inputSource struct {
	head  []byte   // the beginning, all of it when whole
	whole bool     //
	file  *os.File // when it can be read from its beginning again
	rest  io.Reader
	size  int64 // -1 when it is not known
}

// headBytes is what is read of a file before it is known what it is.
const headBytes = 64

// open opens the file that args names, or standard input for "-" and for no name, and reads it into memory if it has at
// most limit bytes. A pipe is read up to the limit.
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
		_ = file.Close() // only read
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", inputName(name), withoutPath(err))
	}
	return m, nil
}

// reader gives all of the material from its beginning, as something that can go back if the material can.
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

// textStream gives the binary ciphertext that a material of text in base64 holds; nil if it holds none.
func (m *inputSource) textStream() (io.Reader, error) {
	head := m.head[:min(len(m.head), headBytes)]
	beginning, err := userfile.Base64Reader(bytes.NewReader(head))
	if err != nil {
		return nil, err
	}
	first := make([]byte, headBytes)
	n, _ := io.ReadFull(beginning, first) // the text is cut, so it ends with an error
	if !isBinaryCiphertext(first[:n]) {
		return nil, nil
	}
	text, err := m.reader()
	if err != nil {
		return nil, fmt.Errorf("read the input: %w", err)
	}
	return userfile.Base64Reader(text)
}

func (m *inputSource) close() {
	if m.file != nil {
		_ = m.file.Close() // only read
	}
}

// contextReader ends a reader with its context, also while nothing comes.
type contextReader struct {
	ctx context.Context // of one command
	r   io.Reader
	buf []byte // of the read under way, which nobody may wait for any more
}

func (s *contextReader) Read(p []byte) (int, error) {
	if len(s.buf) < len(p) {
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
