package main

import (
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"cryptoserve/engine/sys/atomicfile"
)

// createUnnamed makes a file in a folder that vanishes with its last descriptor.
func createUnnamed(folder string) (*os.File, error) {
	if _, err := os.Stat("/proc/self/fd"); err != nil {
		return nil, err // linkUnnamed needs it
	}
	return os.OpenFile(folder, os.O_RDWR|unix.O_TMPFILE, 0o600) // #nosec G304 -- the user names it
}

// linkUnnamed gives such a file a name, which must be free.
func linkUnnamed(f *os.File, name string) error {
	return unix.Linkat(unix.AT_FDCWD, "/proc/self/fd/"+strconv.Itoa(int(f.Fd())), unix.AT_FDCWD, name, unix.AT_SYMLINK_FOLLOW)
}

// adopt gives a file the owner and mode of another one.
func adopt(f *os.File, other os.FileInfo) error {
	if stat, ok := other.Sys().(*syscall.Stat_t); ok {
		if err := f.Chown(int(stat.Uid), int(stat.Gid)); err != nil {
			return err
		}
	}
	return f.Chmod(other.Mode().Perm())
}

// reserve makes sure that there is room for so many bytes, where the file system can tell.
func reserve(f *os.File, size int64) error {
	err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, max(size, 1))
	if atomicfile.Unsupported(err) {
		return nil
	}
	return err
}
