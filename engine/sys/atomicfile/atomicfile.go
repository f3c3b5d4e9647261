// Package atomicfile writes files atomically and durably: after a power failure a file has its old or its new content.
package atomicfile

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Replace writes a file as a whole. Only its owner may read it. An error names path, not the other name that the file has until it is whole:
// that differs each time, so nobody could tell whether an error is the same as before.
func Replace(path string, data []byte) error { return naming(path, write(path, data, os.Rename)) }

// Create is like Replace, but fails with fs.ErrExist instead of overwriting a file.
func Create(path string, data []byte) error { return naming(path, write(path, data, linkNew)) }

// linkNew gives the file from the name to, unless that name exists.
func linkNew(from, to string) error {
	if os.Link(from, to) == nil {
		return nil
	}
	// Not every file system has hard links, and those that don't report it in different ways.
	if _, err := os.Lstat(to); !errors.Is(err, fs.ErrNotExist) {
		return cmp.Or[error](err, &fs.PathError{Op: "create", Path: to, Err: fs.ErrExist})
	}
	return os.Rename(from, to)
}

// naming replaces the name of the temporary file in err with path.
func naming(path string, err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return &fs.PathError{Op: e.Op, Path: path, Err: e.Err}
	}
	if e, ok := errors.AsType[*os.LinkError](err); ok {
		return &fs.PathError{Op: e.Op, Path: path, Err: e.Err}
	}
	return err
}

func write(path string, data []byte, publish func(from, to string) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".new-*") // mode 0600
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }() // gone after the rename
	_, err = f.Write(data)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := publish(f.Name(), path); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}
