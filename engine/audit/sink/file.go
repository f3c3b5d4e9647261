package sink

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/stall"
)

// File is a Target that appends one record per line to a file for a local log agent. Each batch is synced. If the file
// is moved, as by logrotate, the next batch creates a new file.
type File struct{ Path string }

// fileMode makes the file group-readable, so that the log agent does not need to run as root.
const fileMode = 0o640

// cancelGrace lets a write finish when the sink stops, because its records would otherwise be written again.
const cancelGrace = 2 * time.Second

func (t *File) open(ctx context.Context, o options) (collector, error) {
	c := &fileCollector{File: t, calls: stall.For(t.Path).Session(), encoder: encoder{format: o.format, node: o.node}}
	if err := c.do(ctx, c.openFile); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// do runs a call to the file system, which may be a share that hangs.
func (c *fileCollector) do(ctx context.Context, call func() error) error {
	patient, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(cancelGrace, cancel) })()
	err := c.calls.Do(patient, call)
	if errors.Is(err, stall.ErrNotResponding) {
		return fmt.Errorf("%s is %w", c.Path, err)
	}
	return err
}

func (c *fileCollector) openFile() error {
	info, err := os.Stat(c.Path)
	if err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file", c.Path)
	}
	isNew := errors.Is(err, fs.ErrNotExist)
	c.file, err = os.OpenFile(c.Path, os.O_CREATE|os.O_APPEND|os.O_RDWR, fileMode) // #nosec G302 G304 -- read by a log agent; operator-supplied path
	if err != nil {
		return atomicfile.Explain(err)
	}
	if isNew {
		err = c.file.Chmod(fileMode) // override the service's umask
		if atomicfile.Unsupported(err) || errors.Is(err, fs.ErrPermission) {
			err = nil // on some shares, the mount options determine the mode
		}
		err = errors.Join(err, atomicfile.SyncDir(filepath.Dir(c.Path)))
	}
	return errors.Join(err, c.endLine())
}

func (*File) ackDelay() time.Duration { return 0 }

type fileCollector struct {
	*File
	calls   *stall.Session
	file    *os.File
	encoder encoder
	text    []byte
}

// endLine appends a newline if the file ends with a partial line, as after a power failure or on a full disk. The sink
// then writes the truncated record again in full.
func (c *fileCollector) endLine() error {
	info, err := c.file.Stat()
	if err != nil || info.Size() == 0 {
		return err
	}
	last := make([]byte, 1)
	if _, err := c.file.ReadAt(last, info.Size()-1); err != nil || last[0] == '\n' {
		return err
	}
	_, err = c.file.WriteString("\n")
	return err
}

func (c *fileCollector) send(ctx context.Context, records []record) (int, error) {
	c.text = c.text[:0]
	for i := range records {
		c.text = append(c.encoder.append(c.text, &records[i]), '\n')
	}
	if err := c.do(ctx, c.write); err != nil {
		return 0, err
	}
	return len(records), nil
}

func (c *fileCollector) write() error {
	size, err := c.follow()
	if err != nil {
		return err
	}
	if _, err := c.file.Write(c.text); err != nil {
		return errors.Join(err, c.file.Truncate(size)) // a full disk may leave a partial line
	}
	return c.file.Sync()
}

// errMoved means that the file was moved or deleted, as by logrotate. It makes the sink reopen the path.
var errMoved = fmt.Errorf("the file was moved: %w", errClosedByCollector)

// follow returns the size of the open file, or errMoved if the path no longer refers to it.
func (c *fileCollector) follow() (int64, error) {
	own, err := c.file.Stat()
	if err != nil {
		return 0, err
	}
	there, err := os.Stat(c.Path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !os.SameFile(own, there) {
		return 0, errMoved
	}
	return own.Size(), err
}

func (c *fileCollector) ended() <-chan struct{} { return nil }

func (c *fileCollector) close() {
	c.calls.End(func() { _ = c.file.Close() }) // delivered records are already synced; a nil file returns an error
}
