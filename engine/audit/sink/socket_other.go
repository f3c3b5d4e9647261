//go:build !linux

package sink

import (
	"net"
	"syscall"
)

// setUserTimeout does nothing: other systems have limits of their own, which are longer.
func setUserTimeout(_, _ string, _ syscall.RawConn) error { return nil }

func quickAck(net.Conn) {}
