package atomicfile

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// TempPrefix starts the name of a temporary file, unless Options.TempPath is set.
const TempPrefix = ".new-"

// Options select how a File is written. With the zero value, the content goes to a randomly named temporary file of
// mode 0600 next to the destination. That file then replaces any existing file, and both the file and its directory are
// synced.
type Options struct {
	// Exclusive makes Commit fail with fs.ErrExist instead of replacing a file.
	Exclusive bool
	// Inherit gives the new file the mode, and on Linux the owner, of the file that it replaces. If the process is not
	// permitted to set them, Commit overwrites the old file in place, which is not atomic.
	Inherit bool
	// Unnamed uses an anonymous temporary file (O_TMPFILE) where the file system supports it, so that a killed process
	// leaves nothing behind.
	Unnamed bool
	// TempPath is a fixed path for the temporary file, so that the next attempt overwrites any file left by a killed
	// process. The caller must be the only writer.
	TempPath string
	// NoSync skips syncing the file and its directory. Readers still see either the old or the new content, but a power
	// failure may truncate the file.
	NoSync bool
	// Root, if set, confines the destination and TempPath to a directory. Both paths are then relative to that
	// directory. Root cannot be combined with Unnamed.
	Root *os.Root
}

// File stages the new content of a file. Nothing is visible at the destination before Commit.
type File struct {
	path     string
	opts     Options
	fs       fileSystem
	temp     *os.File
	tempPath string // empty if temp is anonymous, or has been renamed or removed
}

// New starts a file that Commit publishes at path. The caller should defer Discard.
func New(path string, opts Options) (*File, error) {
	f := &File{path: path, opts: opts, fs: hostFS{}}
	if opts.Root != nil {
		if opts.Unnamed {
			return nil, errors.New("atomicfile: Root cannot be combined with Unnamed")
		}
		f.fs = opts.Root
	}
	var err error
	if opts.Unnamed {
		if f.temp, err = createUnnamed(filepath.Dir(path)); err == nil {
			return f, nil
		}
	}
	flag := os.O_TRUNC
	if f.tempPath = opts.TempPath; f.tempPath == "" {
		f.tempPath, flag = randomSibling(path), os.O_EXCL
	}
	if f.temp, err = f.fs.OpenFile(f.tempPath, os.O_RDWR|os.O_CREATE|flag, 0o600); err != nil {
		return nil, withPath(path, err)
	}
	return f, nil
}

func randomSibling(path string) string {
	return filepath.Join(filepath.Dir(path), TempPrefix+rand.Text()[:13]) // 65 random bits
}

// Path returns the destination.
func (f *File) Path() string { return f.path }

// SetName changes the last element of the destination, for a file whose name depends on its content.
func (f *File) SetName(name string) { f.path = filepath.Join(filepath.Dir(f.path), name) }

// Temp returns the staged file, for operations other than Write. The caller must not close it.
func (f *File) Temp() *os.File { return f.temp }

// Write appends to the new content.
func (f *File) Write(p []byte) (int, error) {
	n, err := f.temp.Write(p)
	return n, withPath(f.path, err)
}

// CopyOwnerAndMode gives the new file the owner, group and permissions in info.
func (f *File) CopyOwnerAndMode(info fs.FileInfo) error {
	if uid, gid, ok := Owner(info); ok {
		if err := f.temp.Chown(uid, gid); err != nil {
			return withPath(f.path, err)
		}
	}
	return withPath(f.path, f.temp.Chmod(info.Mode().Perm()))
}

// SyncDirError means that Commit put the file in place but failed to sync its directory, so the change may not survive
// a power failure.
type SyncDirError struct{ Err error }

func (e *SyncDirError) Error() string { return e.Err.Error() }
func (e *SyncDirError) Unwrap() error { return e.Err }

// Commit syncs the content, publishes it at the destination and syncs the directory. It releases the File whether or
// not it succeeds.
func (f *File) Commit() error {
	defer f.Discard()
	if f.opts.NoSync {
		return withPath(f.path, f.publish())
	}
	if err := f.temp.Sync(); err != nil {
		return withPath(f.path, err)
	}
	if err := f.publish(); err != nil {
		return withPath(f.path, err)
	}
	dir := filepath.Dir(f.path)
	if f.opts.Root != nil {
		dir = filepath.Join(f.opts.Root.Name(), dir)
	}
	if err := SyncDir(dir); err != nil {
		return &SyncDirError{withPath(f.path, err)}
	}
	return nil
}

// Discard drops the new content. It does nothing after Commit.
func (f *File) Discard() {
	_ = f.temp.Close() // Commit reports the errors that matter
	if f.tempPath != "" {
		_ = f.fs.Remove(f.tempPath)
		f.tempPath = ""
	}
}

func (f *File) publish() error {
	if f.opts.Inherit && !f.opts.Exclusive {
		switch old, err := f.fs.Stat(f.path); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return err
		case f.inherit(old) != nil:
			return f.overwrite()
		}
	}
	if f.tempPath == "" {
		err := linkUnnamed(f.temp, f.path)
		if f.opts.Exclusive || !errors.Is(err, fs.ErrExist) {
			return err
		}
		// link(2) cannot replace a file, so link to a temporary name and rename it.
		tempPath := randomSibling(f.path)
		if err := linkUnnamed(f.temp, tempPath); err != nil {
			return err
		}
		f.tempPath = tempPath
	}
	if err := f.temp.Close(); err != nil {
		return err
	}
	if f.opts.Exclusive {
		if f.fs.Link(f.tempPath, f.path) == nil {
			return nil
		}
		// Some file systems lack hard links, and the resulting error varies between them. Fall back to
		// checking that the destination does not exist.
		if _, err := f.fs.Lstat(f.path); !errors.Is(err, fs.ErrNotExist) {
			return cmp.Or[error](err, &fs.PathError{Op: "create", Path: f.path, Err: fs.ErrExist})
		}
	}
	if err := f.fs.Rename(f.tempPath, f.path); err != nil {
		return err
	}
	f.tempPath = ""
	return nil
}

// overwrite copies the new content into the existing file, after reserving space for it.
func (f *File) overwrite() error {
	info, err := f.temp.Stat()
	if err != nil {
		return err
	}
	if _, err := f.temp.Seek(0, io.SeekStart); err != nil {
		return err
	}
	old, err := f.fs.OpenFile(f.path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if err = reserve(old, info.Size()); err == nil {
		_, err = io.Copy(old, f.temp)
	}
	if err == nil {
		err = errors.Join(old.Truncate(info.Size()), old.Sync())
	}
	return errors.Join(err, old.Close())
}

// fileSystem is implemented by *os.Root and hostFS.
type fileSystem interface {
	OpenFile(name string, flag int, perm fs.FileMode) (*os.File, error)
	Stat(name string) (fs.FileInfo, error)
	Lstat(name string) (fs.FileInfo, error)
	Link(from, to string) error
	Rename(from, to string) error
	Remove(name string) error
}

// hostFS is the unconfined file system.
type hostFS struct{}

func (hostFS) OpenFile(name string, flag int, perm fs.FileMode) (*os.File, error) {
	return os.OpenFile(name, flag, perm)
}
func (hostFS) Stat(name string) (fs.FileInfo, error)  { return os.Stat(name) }
func (hostFS) Lstat(name string) (fs.FileInfo, error) { return os.Lstat(name) }
func (hostFS) Link(from, to string) error             { return os.Link(from, to) }
func (hostFS) Rename(from, to string) error           { return os.Rename(from, to) }
func (hostFS) Remove(name string) error               { return os.Remove(name) }
