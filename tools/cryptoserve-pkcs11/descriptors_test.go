package main

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestDescriptorsAreWithheldWithAndWithoutProc(t *testing.T) {
	for _, listing := range []string{"/proc/self/fd", "/missing"} {
		inheritable := must(unix.FcntlInt(uintptr(unix.Stderr), unix.F_DUPFD, 200))
		withholdDescriptors(listing)

		if must(unix.FcntlInt(uintptr(inheritable), unix.F_GETFD, 0))&unix.FD_CLOEXEC == 0 {
			t.Errorf("with %s, the helper would inherit descriptor %d", listing, inheritable)
		}
		noError(t, unix.Close(inheritable))
	}
}
