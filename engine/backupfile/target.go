package backupfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

// Target is a storage location for backups, such as a Directory or an S3 bucket. Every name must come from FileName. A
// Target is safe for concurrent use, and several nodes may share one location.
//
// Methods return ErrNotFound, ErrExists, ErrNoTarget, ErrCredentials, ErrFull or ErrNotResponding, wrapped with a
// suggested fix, or an error from the reader or the underlying system. They return when ctx is canceled, even if the
// storage hangs.
type Target interface {
	// Put stores the contents of r under a name that is not yet in use. It is atomic: after a failure, the backup is
	// either absent or complete. The backup is durable when Put returns nil. Only io.EOF from r ends the data; any
	// other error, including io.ErrUnexpectedEOF, fails the call.
	Put(ctx context.Context, name string, r io.Reader) error
	// Get returns a reader for a backup, which the caller must close. Reads fail once ctx is canceled.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns all backups sorted by name, which orders them by timestamp. Timestamps can be wrong, so use Compare
	// to determine which backup is newer. Files that are not backups are ignored.
	List(ctx context.Context) ([]Item, error)
	// Delete removes a backup. It returns ErrNotFound if the backup does not exist.
	Delete(ctx context.Context, name string) error
	// String describes the location for display. It contains no secrets.
	String() string
}

// Item is the metadata that a target reports for a backup.
type Item struct {
	Name     string
	Bytes    int64
	Modified time.Time
}

var (
	// ErrNotFound means that the named backup does not exist.
	ErrNotFound = errors.New("backup not found")
	// ErrExists means that the name is already in use. Backups are never overwritten.
	ErrExists = errors.New("a backup with this name already exists")
	// ErrNoTarget means that the directory or bucket does not exist.
	ErrNoTarget = errors.New("the backup target does not exist")
	// ErrCredentials means that the target denied this node access.
	ErrCredentials = errors.New("access to the backup target was denied")
	// ErrFull means that the target has no space left.
	ErrFull = errors.New("the backup target is full")
	// ErrNotResponding means that the target has made no progress in time.
	ErrNotResponding = errors.New("the backup target is not responding")
)

// checkName rejects names that FileName cannot produce, which also prevents path traversal.
func checkName(name string) error {
	if IDOf(name) == "" {
		return fmt.Errorf("%w: the name must have the form backup_<time>_<16 hex>%s", ErrNotFound, Extension)
	}
	return nil
}

// contextReader is a reader that fails once its context is canceled. It wraps errors in sourceError so that they cannot
// be mistaken for the end of the data.
type contextReader struct {
	ctx  context.Context // context of a single Target call
	r    io.Reader
	read int64
}

// sourceError wraps a read error so that a library comparing it to io.ErrUnexpectedEOF with == does not treat it as the
// end of the data.
type sourceError struct{ err error }

func (e sourceError) Error() string { return "read source data: " + e.err.Error() }
func (e sourceError) Unwrap() error { return e.err }

// Read implements io.Reader.
func (s *contextReader) Read(p []byte) (int, error) {
	if err := s.ctx.Err(); err != nil {
		return 0, sourceError{err}
	}
	n, err := s.r.Read(p)
	s.read += int64(n)
	if err != nil && err != io.EOF { // only a bare io.EOF marks the end; a wrapped one is a failure
		err = sourceError{err}
	}
	return n, err
}

func byName(a, b Item) int { return cmp.Compare(a.Name, b.Name) }

func sorted(items []Item) []Item {
	slices.SortFunc(items, byName)
	return items
}
