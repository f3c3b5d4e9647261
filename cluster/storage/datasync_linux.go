package storage

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// datasync flushes a file's data, and only the metadata needed to read it back.
func datasync(f *os.File) error {
	for {
		if err := unix.Fdatasync(int(f.Fd())); !errors.Is(err, unix.EINTR) { // #nosec G115 -- a descriptor is an int
			return os.NewSyscallError("fdatasync", err)
		}
	}
}
