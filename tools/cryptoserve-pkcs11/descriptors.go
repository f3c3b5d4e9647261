package main

import (
	"math"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// maxDescriptors is the default of the kernel's fs.nr_open. RLIMIT_NOFILE is no bound, because the host may have lowered
// it after it opened a file.
const maxDescriptors = 1 << 20

// withholdDescriptors keeps the host's descriptors from the helper, which would hold its pipes, ports and locks open.
// The library cannot close them, because posix_spawn gained that ability only in glibc 2.34. They are marked instead of
// closed, because the Go runtime has its own among them.
//
// listing is the directory that lists this process's descriptors.
func withholdDescriptors(listing string) {
	const first = controlFD + 1

	// This comes first, because an inherited seccomp filter may kill the process for a system call that it does not know.
	if entries, err := os.ReadDir(listing); err == nil {
		for _, entry := range entries {
			if fd, err := strconv.Atoi(entry.Name()); err == nil && fd >= first {
				unix.CloseOnExec(fd)
			}
		}
		return
	}

	if unix.CloseRange(first, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC) == nil { // since Linux 5.11
		return
	}
	for fd := first; fd < maxDescriptors; fd++ {
		unix.CloseOnExec(fd)
	}
}
