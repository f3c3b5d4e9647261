package sink

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// setUserTimeout sets TCP_USER_TIMEOUT, so that the kernel drops a connection whose data stays unacknowledged.
func setUserTimeout(_, _ string, raw syscall.RawConn) error {
	var err error
	if failure := raw.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(tcpUserTimeout.Milliseconds()))
	}); failure != nil {
		return failure
	}
	return err
}

// quickAck sets TCP_QUICKACK to send any delayed ACK immediately. The option is not permanent, so it must be set after
// each read.
func quickAck(c net.Conn) {
	if c, ok := c.(*net.TCPConn); ok {
		if raw, err := c.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 1) }) // failure only reduces throughput
		}
	}
}
