package backupfile

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/stall"
)

// Every call to a share must return within stall.Limit, so files are read, written and synced in pieces.
const (
	chunkBytes = 256 << 10
	syncBytes  = 8 << 20
)

// do runs a call to the directory's file system.
func (d *Directory) do(ctx context.Context, call func() error) error {
	return d.explainStall(d.guard.Do(ctx, call))
}

// query is like Directory.do for a call with a result.
func query[T any](ctx context.Context, d *Directory, call func() (T, error)) (T, error) {
	result, err := stall.Get(ctx, d.guard, call)
	return result, d.explainStall(err)
}

func (d *Directory) explainStall(err error) error {
	switch {
	case !errors.Is(err, stall.ErrNotResponding):
		return err
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("backup: %w: waited for %s: %w", ErrNotResponding, d.path, context.DeadlineExceeded)
	}
	return fmt.Errorf("backup: %w: check the share that is mounted at %s", ErrNotResponding, d.path)
}

// fileCalls runs the calls to one open file.
type fileCalls struct {
	ctx     context.Context //nolint:containedctx // lives as long as the file is open
	d       *Directory
	session *stall.Session
}

func (c fileCalls) do(call func() error) error { return c.d.explainStall(c.session.Do(c.ctx, call)) }

// writeFile stores the contents of r at a path, atomically and durably.
func (d *Directory) writeFile(ctx context.Context, path string, opts atomicfile.Options, r io.Reader) error {
	calls := fileCalls{ctx, d, d.guard.Session()}
	write := func(call func() error) error {
		return calls.do(func() error { return d.wrapError("write to", call()) })
	}
	var f *atomicfile.File
	defer calls.session.End(func() {
		if f != nil {
			f.Discard()
		}
	})
	err := write(func() (err error) {
		f, err = atomicfile.New(path, opts)
		return err
	})
	source, chunk := &contextReader{ctx: ctx, r: r}, make([]byte, chunkBytes)
	for more := true; more && err == nil; {
		n, readErr := io.ReadFull(source, chunk)
		if errors.As(readErr, new(sourceError)) {
			return d.wrapError("write to", readErr)
		}
		more = readErr == nil
		// The last piece is synced too, although Commit syncs again: if ctx is canceled meanwhile, nothing is committed.
		sync := !more || source.read%syncBytes == 0
		err = write(func() error { return appendTo(f, chunk[:n], sync) })
	}
	if err != nil {
		return err
	}
	return write(f.Commit)
}

func appendTo(f *atomicfile.File, data []byte, sync bool) error {
	if _, err := f.Write(data); err != nil || !sync {
		return err
	}
	return f.Temp().Sync()
}

// openFile returns a reader for the file that open returns. Reads fail once ctx is canceled.
func (d *Directory) openFile(ctx context.Context, open func() (*os.File, error)) (io.ReadCloser, error) {
	f := &sharedFile{fileCalls: fileCalls{ctx, d, d.guard.Session()}}
	err := f.do(func() (err error) {
		f.file, err = open()
		return err
	})
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &sourceCloser{contextReader{ctx: ctx, r: bufio.NewReaderSize(f, chunkBytes)}, f}, nil
}

// sourceCloser adds a Close method to a contextReader.
type sourceCloser struct {
	contextReader
	io.Closer
}

// sharedFile reads a file through its own buffer, because an abandoned read must not write to the caller's.
type sharedFile struct {
	fileCalls
	file  *os.File
	chunk [chunkBytes]byte
}

// Read implements io.Reader.
func (f *sharedFile) Read(p []byte) (int, error) {
	var n int
	size := min(len(p), chunkBytes)
	err := f.do(func() (err error) {
		n, err = f.file.Read(f.chunk[:size])
		return err
	})
	if err != nil {
		return 0, err
	}
	return copy(p, f.chunk[:n]), nil
}

// Close implements io.Closer.
func (f *sharedFile) Close() error {
	release := func() {
		if f.file != nil {
			_ = f.file.Close() // opened read-only
		}
	}
	if f.ctx.Err() != nil {
		go f.session.End(release) // the caller has stopped waiting for the share
	} else {
		f.session.End(release)
	}
	return nil
}
