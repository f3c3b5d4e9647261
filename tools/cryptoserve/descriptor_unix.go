//go:build unix

package main

import (
	"io"

	"golang.org/x/sys/unix"
)

// writesBefore reports whether a write to the descriptor of a regular file would start before the given offset.
func writesBefore(descriptor int, offset int64) bool {
	flags, err := unix.FcntlInt(uintptr(descriptor), unix.F_GETFL, 0) // #nosec G115 -- not negative
	if err == nil && flags&unix.O_APPEND != 0 {
		return false
	}

	position, _ := unix.Seek(descriptor, 0, io.SeekCurrent) // -1 on failure
	return position < offset
}
