package atomicfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

type syncer = interface{ Sync() error }

// fsync is a variable so that tests can observe it, and make it fail.
var fsync = syncer.Sync

// MkdirAll is like os.MkdirAll, but makes the new directories durable. Syncing a file and its directory does not
// preserve the path to that directory.
func MkdirAll(dir string, perm fs.FileMode) error {
	missing := missingDirs(dir)
	if err := os.MkdirAll(dir, perm); err != nil {
		return err
	}

	for _, created := range missing {
		if err := SyncDir(filepath.Dir(created)); err != nil {
			return err
		}
	}
	return nil
}

// missingDirs returns dir and its parents, as far as they do not exist.
func missingDirs(dir string) (missing []string) {
	for dir = filepath.Clean(dir); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		missing = append(missing, dir)
	}
	return missing
}

// Remove is like os.Remove, but the file does not return after a power failure.
func Remove(path string) error {
	if err := os.Remove(path); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// Empty durably creates or truncates a file of mode 0600. It needs no temporary file, so it can work on a full disk.
func Empty(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	return Close(f)
}

// Close syncs and closes a file that was written in place, and syncs its directory.
func Close(f *os.File) error {
	if err := errors.Join(fsync(f), f.Close()); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(f.Name()))
}

// SyncOutput syncs an inherited output, such as standard output, if it is a regular file or a block device. On Linux, it
// also syncs the file's directory, because the shell may have just created the file.
func SyncOutput(out io.Writer) error {
	f, ok := out.(*os.File)
	if !ok || !isStored(f) {
		return nil
	}

	if err := fsync(f); err != nil {
		return unlessImpossible(err)
	}

	path, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", f.Fd()))
	if err != nil {
		return nil // this system does not reveal the path
	}
	return unlessImpossible(SyncDir(filepath.Dir(path)))
}

func isStored(f *os.File) bool {
	info, err := f.Stat()
	if err != nil {
		return false
	}
	return info.Mode().IsRegular() || info.Mode().Type() == fs.ModeDevice
}

// unlessImpossible drops an error that only means that this process cannot sync an inherited file. Its handle may lack
// the permission, or its directory may be in another mount namespace.
func unlessImpossible(err error) error {
	denied := errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EBADF)
	if denied || Unsupported(err) || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
