package programs

import (
	"errors"
	"net"
	"syscall"
	"testing"
)

func TestReservedPortIsUsableButNotReservedTwice(t *testing.T) {
	first, err := FreePorts(2)
	if err != nil {
		t.Fatal(err)
	}
	if err := reserve(first+1, 1); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("second reservation: %v", err)
	}
	l, err := net.Listen("tcp", loopback(first+1))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if err := probeTCP(first + 1); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("port with a listener: %v", err)
	}
}
