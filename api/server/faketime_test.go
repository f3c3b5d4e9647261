package server_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/api/server"
	"cryptoserve/engine/service/encryption"
)

// memoryNet is a listener with in-memory connections. The testing/synctest clock advances while goroutines block on
// them, but not while they block on sockets.
type memoryNet struct {
	accepted chan net.Conn
	closed   chan struct{}
	close    func()
}

// withFakeTime runs a test in a synctest bubble with an in-memory server. The engine has background goroutines and uses
// the HSM, so it is created and loads its keys outside the bubble.
func withFakeTime(t *testing.T, test func(t *testing.T, f *fixture), edit ...func(*server.Config)) {
	t.Helper()
	f := newUnstartedFixture(t)
	for _, name := range []string{"user-pii", "strict"} {
		_, err := f.Engine.Encryption.Encrypt(t.Context(), f.appCall(), &encryption.EncryptRequest{Context: name})
		f.Check(err)
	}
	synctest.Test(t, func(t *testing.T) {
		// The fake clock stops when the test returns, so allow time for connections to close.
		t.Cleanup(func() { time.Sleep(time.Minute) })
		n := &memoryNet{accepted: make(chan net.Conn), closed: make(chan struct{})}
		n.close = sync.OnceFunc(func() { close(n.closed) })
		f.tb = t
		f.start(t, n, n.connect, edit...)
		test(t, f)
	})
}

func (n *memoryNet) connect(ctx context.Context, _, _ string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case n.accepted <- newMemoryConn(server):
		return newMemoryConn(client), nil
	case <-n.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (n *memoryNet) Accept() (net.Conn, error) {
	select {
	case c := <-n.accepted:
		return c, nil
	case <-n.closed:
		return nil, net.ErrClosed
	}
}

func (n *memoryNet) Close() error {
	n.close()
	return nil
}

func (n *memoryNet) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 443} }

// memoryConn is one end of a pipe with buffered writes, like a socket. TLS and HTTP/2 need this because both ends write
// before reading.
type memoryConn struct {
	net.Conn
	written chan []byte
	closed  chan struct{}
	close   func()

	mu    sync.Mutex
	limit context.Context // expires at the write deadline
	reset context.CancelFunc
}

func newMemoryConn(pipe net.Conn) *memoryConn {
	c := &memoryConn{Conn: pipe, written: make(chan []byte, 16), closed: make(chan struct{})}
	c.close = sync.OnceFunc(func() { close(c.closed) })
	c.limit, c.reset = context.WithCancel(context.Background())
	go c.send()
	return c
}

// send forwards buffered writes to the pipe and flushes the remainder after Close.
func (c *memoryConn) send() {
	defer c.Conn.Close()
	for open := true; open || len(c.written) > 0; {
		select {
		case b := <-c.written:
			if _, err := c.Conn.Write(b); err != nil {
				c.close()
				return
			}
		case <-c.closed:
			open = false
		}
	}
}

func (c *memoryConn) Write(b []byte) (int, error) {
	b = bytes.Clone(b)
	for {
		c.mu.Lock()
		limit := c.limit
		c.mu.Unlock()
		select {
		case <-c.closed:
			return 0, net.ErrClosed
		case c.written <- b:
			return len(b), nil
		case <-limit.Done():
			if errors.Is(limit.Err(), context.DeadlineExceeded) {
				return 0, os.ErrDeadlineExceeded
			}
		}
	}
}

func (c *memoryConn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reset()
	if t.IsZero() {
		c.limit, c.reset = context.WithCancel(context.Background())
	} else {
		c.limit, c.reset = context.WithDeadline(context.Background(), t)
	}
	return nil
}

func (c *memoryConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *memoryConn) Close() error {
	c.close()
	// Unblock a pending Read, and time out writes that the peer, which may also have closed, never reads.
	return errors.Join(c.SetReadDeadline(time.Unix(1, 0)), c.Conn.SetWriteDeadline(time.Now().Add(time.Second)))
}

func (*memoryConn) LocalAddr() net.Addr  { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 443} }
func (*memoryConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 443} }
