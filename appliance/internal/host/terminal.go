package host

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// DisableEcho hides terminal input until restore is called. Unlike term.ReadPassword it keeps echo off between lines,
// so pasted text is hidden too. restore discards unread input, which the shell would otherwise echo and run.
func DisableEcho(fd int) (restore func() error, err error) {
	before, err := unix.IoctlGetTermios(fd, ioctlGetTermios)
	if err != nil {
		return nil, err
	}
	hidden := *before
	hidden.Lflag &^= unix.ECHO | unix.ECHONL
	hidden.Cc[unix.VSUSP] = disabledControlChar // disable Ctrl-Z, after which the shell would turn echo back on
	if err := unix.IoctlSetTermios(fd, ioctlSetTermios, &hidden); err != nil {
		return nil, err
	}
	return func() error { return unix.IoctlSetTermios(fd, ioctlFlushAndSetTermios, before) }, nil
}

// IsTerminal reports whether out is a terminal.
func IsTerminal(out io.Writer) bool {
	f, ok := out.(*os.File)
	return ok && term.IsTerminal(int(f.Fd())) // #nosec G115 -- a descriptor
}
