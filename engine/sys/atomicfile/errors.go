package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Unsupported reports whether err means that the file system does not implement an optional call, such as fsync on a
// directory, fallocate, fadvise or chmod.
func Unsupported(err error) bool {
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL)
}

// readOnlyError is an EROFS error with advice on how to fix it.
type readOnlyError struct {
	err error
	dir string
}

func (e *readOnlyError) Unwrap() error { return e.err }

func (e *readOnlyError) Error() string {
	return fmt.Sprintf("%v; under systemd, run 'systemctl edit cryptoserve', add 'ReadWritePaths=%s' to the [Service] "+
		"section and restart the service (the directory must exist); otherwise mount the disk read-write and check the "+
		"kernel log for disk errors", e.err, e.dir)
}

// Explain adds advice to an error caused by a read-only file system and returns every other error unchanged. The usual
// cause is the systemd service's sandbox, in which everything outside the state directory is read-only.
func Explain(err error) error {
	if _, explained := errors.AsType[*readOnlyError](err); explained || !errors.Is(err, syscall.EROFS) {
		return err
	}
	dir := "DIRECTORY"
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		dir = e.Path
		if info, err := os.Stat(dir); e.Op != "mkdir" && (err != nil || !info.IsDir()) {
			dir = filepath.Dir(dir)
		}
	} else if e, ok := errors.AsType[*os.LinkError](err); ok {
		dir = filepath.Dir(e.New)
	}
	return &readOnlyError{err, dir}
}

// withPath replaces the name of the temporary file in err with path.
func withPath(path string, err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return &fs.PathError{Op: e.Op, Path: path, Err: e.Err}
	}
	if e, ok := errors.AsType[*os.LinkError](err); ok {
		return &fs.PathError{Op: e.Op, Path: path, Err: e.Err}
	}
	return err
}
