//go:build unix

package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// SyncDir makes the entries of a directory durable, as far as its file system allows: see SyncOpenDir.
func SyncDir(dir string) error {
	d, err := os.Open(dir) // #nosec G304 -- the caller's directory
	if errors.Is(err, fs.ErrPermission) {
		return nil // fsync needs read permission on the directory, so skip it
	}
	if err != nil {
		return err
	}
	return errors.Join(SyncOpenDir(d), d.Close())
}

// SyncOpenDir is SyncDir for an open directory. Some network and FUSE file systems do not implement fsync on
// directories. That is not an error, because the caller can do nothing more to make the entries durable.
func SyncOpenDir(dir interface{ Sync() error }) error {
	if err := fsync(dir); !Unsupported(err) && !errors.Is(err, syscall.EBADF) {
		return err
	}
	return nil
}

// CheckWritable returns an error with advice (see Explain) if dir is on a read-only mount, and nil in every other case.
func CheckWritable(dir string) error {
	const writeOK = 2 // W_OK
	if err := syscall.Access(dir, writeOK); errors.Is(err, syscall.EROFS) {
		return Explain(&fs.PathError{Op: "access", Path: dir, Err: err})
	}
	return nil
}

// Owner returns the user and group that own a file. ok is false on systems without numeric owners.
func Owner(info fs.FileInfo) (uid, gid int, ok bool) {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, 0, false
	}
	return int(stat.Uid), int(stat.Gid), true
}
