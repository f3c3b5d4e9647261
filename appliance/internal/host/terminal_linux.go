package host

import "golang.org/x/sys/unix"

const (
	ioctlGetTermios         = unix.TCGETS
	ioctlSetTermios         = unix.TCSETS
	ioctlFlushAndSetTermios = unix.TCSETSF
	disabledControlChar     = 0 // _POSIX_VDISABLE
)
