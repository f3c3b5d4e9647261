//go:build e2e

package vmtest

import (
	"encoding/binary"
	"io"
	"net"
	"path/filepath"
	"sync"
	"testing"
)

// QEMU's stream backend sends each Ethernet frame as length (4 bytes, big-endian) || destination || source || rest.
const (
	lengthSize = 4
	macSize    = 6
)

type macAddress = [macSize]byte

// ethernetSwitch connects QEMU processes. With QEMU's own hub, the router would see the connections between machines,
// and reset them.
type ethernetSwitch struct {
	mu    sync.Mutex
	ports map[chan []byte]macAddress // each port's output queue, and the last source address that it used
}

// startSwitch returns the Unix socket of a new switch.
func startSwitch(t *testing.T) string {
	listener, err := net.Listen("unix", filepath.Join(t.TempDir(), "switch"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })

	s := &ethernetSwitch{ports: map[chan []byte]macAddress{}}
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go s.serve(conn)
		}
	}()
	return listener.Addr().String()
}

// serve forwards a process's frames until it exits.
func (s *ethernetSwitch) serve(conn net.Conn) {
	defer conn.Close()

	queue := s.plug()
	defer s.unplug(queue)

	go func() {
		for frame := range queue {
			_, _ = conn.Write(frame) // the reader notices a closed connection
		}
	}()

	for {
		frame := make([]byte, lengthSize)
		if _, err := io.ReadFull(conn, frame); err != nil {
			return
		}

		frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
		if _, err := io.ReadFull(conn, frame[lengthSize:]); err != nil {
			return
		}
		s.forward(queue, frame)
	}
}

func (s *ethernetSwitch) plug() chan []byte {
	s.mu.Lock()
	defer s.mu.Unlock()

	queue := make(chan []byte, 1024)
	s.ports[queue] = macAddress{}
	return queue
}

func (s *ethernetSwitch) unplug(queue chan []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()

	delete(s.ports, queue)
	close(queue)
}

func (s *ethernetSwitch) forward(from chan []byte, frame []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.ports[from] = macAddress(frame[lengthSize+macSize:])
	destination := macAddress(frame[lengthSize:])
	multicast := destination[0]&1 == 1

	for queue, address := range s.ports {
		addressed := multicast || address == destination
		if queue == from || !addressed {
			continue
		}

		select {
		case queue <- frame:
		default: // a machine that is booting reads nothing, and must not stall the others
		}
	}
}
