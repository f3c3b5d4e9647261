package programs

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"syscall"
	"testing"
)

// The range of ports for tests. It ends below the ephemeral range of Linux, so a node can bind its port again after a
// restart.
const firstPort, lastPort = 10_000, 32_000

// reservations holds a UDP socket for each TCP port that this process has handed out. A TCP port looks free until its
// node starts, and again while the node is stopped. The UDP socket keeps parallel tests and other test processes from
// choosing it, and the kernel releases it when this process exits.
var reservations struct {
	sync.Mutex
	sockets []net.PacketConn
}

// FreePorts reserves n consecutive TCP ports on 127.0.0.1 for the life of the process, and returns the first.
func FreePorts(n int) (int, error) {
	for range 1000 {
		first := firstPort + rand.IntN(lastPort-firstPort-n) // #nosec G404 -- a port for a test
		if err := reserve(first, n); !errors.Is(err, syscall.EADDRINUSE) {
			return first, err
		}
	}
	return 0, fmt.Errorf("found no %d consecutive free ports", n)
}

// FreeAddress reserves one port as FreePorts does, and returns its loopback address.
func FreeAddress(tb testing.TB) string {
	tb.Helper()
	port, err := FreePorts(1)
	if err != nil {
		tb.Fatal(err)
	}
	return loopback(port)
}

// reserve reserves either all of the ports or none.
func reserve(first, n int) (err error) {
	var sockets []net.PacketConn
	defer func() {
		if err != nil {
			for _, socket := range sockets {
				err = errors.Join(err, socket.Close())
			}
		}
	}()
	for port := first; port < first+n; port++ {
		socket, err := net.ListenPacket("udp", loopback(port))
		if err != nil {
			return err
		}
		sockets = append(sockets, socket)
		if err := probeTCP(port); err != nil {
			return err
		}
	}
	reservations.Lock()
	defer reservations.Unlock()
	reservations.sockets = append(reservations.sockets, sockets...)
	return nil
}

// probeTCP returns an error if a TCP port is in use.
func probeTCP(port int) error {
	l, err := net.Listen("tcp", loopback(port))
	if err != nil {
		return err
	}
	return l.Close()
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }
