package backupfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/stall"
)

// staleTempAge is the age at which a temporary file is assumed to belong to a dead process.
const staleTempAge = 24 * time.Hour

// Directory is a Target that stores backups as files with mode 0600 in a local directory or on a network share.
// A share may hang, so its exported methods reach the file system only through the functions in share.go.
type Directory struct {
	path  string
	guard *stall.Guard
	// These fields are set by Track. dataDir is the node's data directory. The node creates a file in dataDir once it
	// has seen the Marker file. The record field is that file's path, and recordPrefix is the prefix of its name.
	dataDir, record, recordPrefix string
}

// NewDirectory is like DirectoryAt, but also checks that the directory exists.
func NewDirectory(path string) (*Directory, error) {
	if !filepath.IsAbs(path) {
		return nil, fmt.Errorf("backup: directory %q must be an absolute path", path)
	}
	d := DirectoryAt(path)
	return d, d.Check(context.Background())
}

// DirectoryAt returns a target for an absolute path, without accessing it. The target never creates the directory, so
// that an unmounted share is detected.
func DirectoryAt(path string) *Directory {
	path = filepath.Clean(path)
	return &Directory{path: path, guard: stall.For(path)}
}

// Check verifies that the directory exists.
func (d *Directory) Check(ctx context.Context) error { return d.do(ctx, d.check) }

// Path returns the directory's absolute path.
func (d *Directory) Path() string { return d.path }

// String implements Target.
func (d *Directory) String() string { return "directory " + d.path }

func (d *Directory) check() error {
	info, err := os.Stat(d.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("backup: %w: create or mount the directory %s", ErrNoTarget, d.path)
	case err != nil:
		return d.wrapError("access", err)
	case !info.IsDir():
		return fmt.Errorf("backup: %w: %s is not a directory", ErrNoTarget, d.path)
	}
	_, err = d.checkMarker()
	return err
}

// Put implements Target.
func (d *Directory) Put(ctx context.Context, name string, r io.Reader) error {
	if err := checkName(name); err != nil {
		return err
	}
	final := filepath.Join(d.path, name)
	if err := d.do(ctx, func() error { return d.prepare(final) }); err != nil {
		return err
	}
	err := d.writeFile(ctx, final, atomicfile.Options{}, r)
	if errors.As(err, new(*atomicfile.SyncDirError)) {
		return errors.Join(err, d.do(ctx, func() error { return removeIfExists(final) }))
	}
	return err
}

// prepare checks that a backup can be stored at a path.
func (d *Directory) prepare(path string) error {
	if err := d.check(); err != nil {
		return err
	}
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("backup: %w: %s", ErrExists, filepath.Base(path))
	}
	d.removeStaleTemps()
	return nil
}

// removeStaleTemps removes temporary files left by processes that died during a write. Failures are ignored; the next
// Put tries again.
func (d *Directory) removeStaleTemps() {
	left, err := filepath.Glob(filepath.Join(d.path, atomicfile.TempPrefix+"*"))
	if err != nil {
		return
	}
	for _, path := range left {
		if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() && time.Since(info.ModTime()) > staleTempAge {
			_ = os.Remove(path)
		}
	}
}

// Get implements Target.
func (d *Directory) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	return d.openFile(ctx, func() (*os.File, error) {
		f, err := os.Open(filepath.Join(d.path, name))
		if errors.Is(err, fs.ErrNotExist) {
			return nil, errors.Join(d.check(), fmt.Errorf("backup: %w: %s", ErrNotFound, name))
		}
		return f, d.wrapError("read from", err)
	})
}

// Part reads part of a backup file, starting at offset. The "most" parameter is the maximum number of bytes to return.
// Part returns an empty slice at the end of the file.
func (d *Directory) Part(ctx context.Context, name string, offset int64, most int) ([]byte, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	return query(ctx, d, func() ([]byte, error) { return d.part(name, offset, most) })
}

func (d *Directory) part(name string, offset int64, most int) (part []byte, err error) {
	f, err := os.Open(filepath.Join(d.path, name))
	if err != nil {
		return nil, d.wrapError("read from", err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	part = make([]byte, most)
	n, err := f.ReadAt(part, offset)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, d.wrapError("read from", err)
	}
	return part[:n], nil
}

// List implements Target.
func (d *Directory) List(ctx context.Context) ([]Item, error) { return query(ctx, d, d.list) }

func (d *Directory) list() ([]Item, error) {
	if err := d.check(); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return nil, d.wrapError("list", err)
	}
	items := []Item{}
	for _, e := range entries {
		if IDOf(e.Name()) == "" || !e.Type().IsRegular() {
			continue
		}
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue // removed concurrently
		}
		if err != nil {
			return nil, d.wrapError("list", err)
		}
		items = append(items, Item{Name: e.Name(), Bytes: info.Size(), Modified: info.ModTime().UTC()})
	}
	return sorted(items), nil
}

// Delete implements Target.
func (d *Directory) Delete(ctx context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	return d.do(ctx, func() error { return d.remove(name) })
}

func (d *Directory) remove(name string) error {
	err := os.Remove(filepath.Join(d.path, name))
	if errors.Is(err, fs.ErrNotExist) {
		return errors.Join(d.check(), fmt.Errorf("backup: %w: %s", ErrNotFound, name))
	}
	if err != nil {
		return d.wrapError("delete from", err)
	}
	return d.wrapError("write to", atomicfile.SyncDir(d.path))
}

// wrapError wraps err with the matching sentinel error and a suggested fix. It returns nil if err is nil.
func (d *Directory) wrapError(what string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT), errors.Is(err, syscall.EFBIG):
		return fmt.Errorf("backup: %w: free up space in %s or keep fewer backups: %w", ErrFull, d.path, err)
	case errors.Is(err, syscall.EROFS): // omit the temporary file name, which differs on every attempt
		err = &fs.PathError{Op: what, Path: d.path, Err: syscall.EROFS}
		return fmt.Errorf("backup: %w: %w; for a share, ReadWritePaths= must name the parent of its mount point instead",
			ErrCredentials, atomicfile.Explain(err))
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("backup: %w: grant the service account permission to %s %s: %w", ErrCredentials, what, d.path, err)
	}
	return fmt.Errorf("backup: %s %s: %w", what, d.path, err)
}

func removeIfExists(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
