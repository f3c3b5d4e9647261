//go:build !linux

package host

import "golang.org/x/sys/unix"

const (
	ioctlGetTermios         = unix.TIOCGETA
	ioctlSetTermios         = unix.TIOCSETA
	ioctlFlushAndSetTermios = unix.TIOCSETAF
	disabledControlChar     = 0xff // _POSIX_VDISABLE
)
