package sink

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"cryptoserve/engine/sys/atomicfile"
)

// File is a file that an agent on the machine reads: a record a line. Each batch is synced. When the file was moved away, as logrotate does, the
// next batch begins a new one.
type File struct{ Path string }

// fileMode lets the group of the file read it, so that an agent needs no right of root.
const fileMode = 0o640

func (t *File) open(_ context.Context, o options) (collector, error) {
	info, err := os.Stat(t.Path)
	if err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is no regular file", t.Path)
	}
	isNew := errors.Is(err, fs.ErrNotExist)
	f, err := os.OpenFile(t.Path, os.O_CREATE|os.O_APPEND|os.O_RDWR, fileMode) // #nosec G302 G304 -- an agent reads it; the path is the operator's
	if err != nil {
		return nil, atomicfile.Explain(err)
	}
	if isNew {
		err = f.Chmod(fileMode) // whatever the umask of the service
		if atomicfile.Unsupported(err) || errors.Is(err, fs.ErrPermission) {
			err = nil // on such a share, the mount options set the mode
		}
	}
	c := &fileCollector{File: t, file: f, encoder: encoder{format: o.format, node: o.node}}
	if err := errors.Join(err, c.endLine()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return c, nil
}

func (*File) ackDelay() time.Duration { return 0 }

type fileCollector struct {
	*File
	file    *os.File
	encoder encoder
	text    []byte
}

// endLine ends a line that a power cut or a full disk has cut off: its record comes again as a whole.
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

func (c *fileCollector) send(_ context.Context, records []record) (int, error) {
	size, err := c.follow()
	if err != nil {
		return 0, err
	}
	c.text = c.text[:0]
	for i := range records {
		c.text = append(c.encoder.append(c.text, &records[i]), '\n')
	}
	if _, err := c.file.Write(c.text); err != nil {
		return 0, errors.Join(err, c.file.Truncate(size)) // a full disk takes a part of a line
	}
	if err := c.file.Sync(); err != nil {
		return 0, err
	}
	return len(records), nil
}

// errMoved has the file opened again.
var errMoved = fmt.Errorf("the file was moved away: %w", errClosedByCollector)

// follow returns the size of the file, if the path still leads to it.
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

func (c *fileCollector) close() { _ = c.file.Close() } // what counts as sent is synced
