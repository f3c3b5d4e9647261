//go:build testseam

package main

// This file lets the lifecycle test shift the wall clock of one process. It replaces the pointer
// through which the Go runtime calls clock_gettime, so the standard library sees the same time as the daemon, and the
// monotonic clock is unaffected, as in a real clock step. The offset in seconds is the int64 in the file
// LIFECYCLE_CLOCK, which the test changes while the process runs.

/*
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static volatile int64_t *offset;

static int shifted(clockid_t clock, struct timespec *t) {
	int result = clock_gettime(clock, t);
	if (clock == CLOCK_REALTIME) t->tv_sec += *offset;
	return result;
}

static uintptr_t shiftedClock(void) {
	char *path = getenv("LIFECYCLE_CLOCK");
	if (!path) return 0;
	int file = open(path, O_RDONLY);
	offset = mmap(NULL, sizeof *offset, PROT_READ, MAP_SHARED, file, 0);
	if (offset == MAP_FAILED) abort();
	close(file);
	return (uintptr_t)shifted;
}
*/
import "C"

import _ "unsafe" // for go:linkname

//go:linkname clockGettime runtime.vdsoClockgettimeSym
var clockGettime uintptr

func init() {
	if shifted := C.shiftedClock(); shifted != 0 {
		clockGettime = uintptr(shifted)
	}
}
