package programs

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
)

// FreePorts returns the first of some free ports in a row. Processes that ask at the same time look in different places.
func FreePorts(n int) (int, error) {
	const lowest, highest = 21000, 32000
next:
	for first := lowest + os.Getpid()%600*15; first+n <= highest; first += n {
		for port := first; port < first+n; port++ {
			l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
			if err != nil {
				continue next
			}
			if err := l.Close(); err != nil {
				return 0, err
			}
		}
		return first, nil
	}
	return 0, fmt.Errorf("no %d ports in a row are free", n)
}

// reserved holds the addresses that FreeAddress has returned, because the address of a stopped node looks free.
var reserved sync.Map

// FreeAddress returns a loopback address that a node can bind again after a restart: its port is below the ephemeral
// range of Linux.
func FreeAddress(tb testing.TB) string {
	tb.Helper()
	for {
		address := fmt.Sprintf("127.0.0.1:%d", 10_000+rand.IntN(20_000)) // #nosec G404 -- a port for a test
		if _, taken := reserved.LoadOrStore(address, true); taken {
			continue
		}
		l, err := net.Listen("tcp", address)
		if errors.Is(err, syscall.EADDRINUSE) {
			continue
		}
		if err == nil {
			err = l.Close()
		}
		if err != nil {
			tb.Fatal(err)
		}
		return address
	}
}
