package userfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"
)

// pipeOpenTimeout is how long Open waits for a named pipe to have a writer.
const pipeOpenTimeout = 10 * time.Second

// Open opens a file for reading. Errors omit the name, in case the user passed a secret instead of a path.
func Open(ctx context.Context, name string) (*os.File, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, sanitizeError(err)
	}
	switch {
	case info.IsDir():
		return nil, &Error{Problem: "the path is a directory", Hint: "specify a file"}
	case info.Mode()&fs.ModeSocket != 0:
		return nil, &Error{Problem: "the path is a socket", Hint: "specify a file"}
	case info.Mode()&fs.ModeNamedPipe != 0:
		return openPipe(ctx, name)
	}
	f, err := os.Open(name) // #nosec G304 -- user-supplied path
	return f, sanitizeError(err)
}

// openPipe opens a named pipe, waiting up to pipeOpenTimeout for a writer.
func openPipe(ctx context.Context, name string) (*os.File, error) {
	type result struct {
		f   *os.File
		err error
	}
	done := make(chan result, 1)
	go func() {
		f, err := os.Open(name) // #nosec G304 -- user-supplied path
		done <- result{f, err}
	}()
	timer := time.NewTimer(pipeOpenTimeout)
	defer timer.Stop()
	select {
	case r := <-done:
		return r.f, sanitizeError(r.err)
	case <-timer.C:
		return nil, &Error{Problem: "the named pipe has no writer", Hint: "start the writing process first, or specify a regular file"}
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// Read reads a file of at most limit bytes.
func Read(ctx context.Context, name string, limit int) ([]byte, error) {
	f, err := Open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // read-only file
	return ReadAll(ctx, f, limit)
}

// ReadAll reads r to the end and fails if it exceeds limit bytes. It zeroizes intermediate buffers. It returns when ctx
// is canceled, even if r is blocked.
func ReadAll(ctx context.Context, r io.Reader, limit int) ([]byte, error) {
	type result struct {
		data []byte
		err  error
	}
	done := make(chan result, 1)
	go func() {
		data, err := readAll(r, limit)
		done <- result{data, err}
	}()
	select {
	case r := <-done:
		return r.data, r.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func readAll(r io.Reader, limit int) ([]byte, error) {
	data := make([]byte, 0, min(4096, limit+1))
	for {
		if len(data) == cap(data) {
			larger := make([]byte, len(data), min(2*cap(data), limit+1))
			copy(larger, data)
			clear(data)
			data = larger
		}
		n, err := r.Read(data[len(data):cap(data)])
		data = data[:len(data)+n]
		switch {
		case len(data) > limit:
			clear(data)
			return nil, TooLarge(limit)
		case errors.Is(err, io.EOF):
			return data, nil
		case err != nil:
			clear(data)
			return nil, sanitizeError(err)
		}
	}
}

// TooLarge returns the error for an input that exceeds limit bytes.
func TooLarge(limit int) error {
	return &Error{Problem: fmt.Sprintf("the input exceeds the limit of %d bytes", limit), Hint: "check that you specified the correct file"}
}

// sanitizeError removes the file name from err and adds a hint to permission errors.
func sanitizeError(err error) error {
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		err = path.Err
	}
	if errors.Is(err, fs.ErrPermission) {
		return &Error{Problem: "permission denied", Hint: "run the command as the file's owner, or ask the owner " +
			"for read permission"}
	}
	return err
}
