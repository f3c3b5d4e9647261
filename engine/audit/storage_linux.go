package audit

import (
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"cryptoserve/engine/sys/atomicfile"
)

func datasync(f *os.File) error {
	for {
		if err := unix.Fdatasync(int(f.Fd())); !errors.Is(err, unix.EINTR) { // #nosec G115 -- a descriptor is an int
			return os.NewSyscallError("fdatasync", err)
		}
	}
}

// allocate reserves disk space for the file up to the given size, without changing its contents. On a file system
// without fallocate, a lack of space is detected only when the zeros are written.
func allocate(f *os.File, size int64) error {
	if size == 0 {
		return nil
	}
	for {
		err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, size) // #nosec G115 -- as above
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case atomicfile.Unsupported(err):
			return nil
		}
		return os.NewSyscallError("fallocate", err)
	}
}

// dropCache evicts a file from the page cache. After a failed sync, the kernel may keep pages marked clean that never
// reached the disk, and a restarted node must not trust them.
func dropCache(f *os.File) error {
	err := unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // #nosec G115 -- as above
	if atomicfile.Unsupported(err) {
		return nil
	}
	return os.NewSyscallError("fadvise", err)
}

// isLastReference reports whether f is known to have no name, and no other descriptor or mapping in any process.
func isLastReference(f *os.File) bool {
	var stat unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &stat); err != nil || stat.Nlink > 0 { // #nosec G115 -- as above
		return false
	}

	// The kernel grants a write lease only on a file that is not open elsewhere; see fcntl(2).
	if _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		return false
	}
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK)
	return err == nil
}

// Space returns the available and total bytes of the file system that contains dir.
func Space(dir string) (free, total int64, err error) {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		return 0, 0, os.NewSyscallError("statfs", err)
	}
	return int64(s.Bavail) * s.Bsize, int64(s.Blocks) * s.Bsize, nil // #nosec G115 -- disk sizes
}

// threadTime returns the CPU time used by the calling thread.
func threadTime() time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_THREAD, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
