//go:build !linux

package sink

import (
	"net"
	"syscall"
)

// setUserTimeout sets TCP_USER_TIMEOUT, so that the kernel drops a connection whose data stays unacknowledged.
func setUserTimeout(_, _ string, _ syscall.RawConn) error { return nil }

func quickAck(net.Conn) {}
