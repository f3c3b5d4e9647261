package api_test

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

	"cryptoserve/api"
	"cryptoserve/engine"
)

// memoryNet is a listener whose connections stay in memory. Under testing/synctest the clock runs while everybody waits for them, which it
// does not for sockets.
type memoryNet struct {
	accepted chan net.Conn
	closed   chan struct{}
	close    func()
}

// withFakeTime runs a test in a synctest bubble, with a server that is reached over memory. The engine has background
// goroutines and uses the HSM, so it is created outside the bubble, where it also loads its keys.
func withFakeTime(t *testing.T, test func(t *testing.T, f *fixture), edit ...func(*api.Config)) {
	t.Helper()
	f := newUnstartedFixture(t)
	for _, name := range []string{"user-pii", "strict"} {
		_, err := f.Engine.Encrypt(t.Context(), f.appCall(), &engine.EncryptRequest{Context: name})
		f.Check(err)
	}
	synctest.Test(t, func(t *testing.T) {
		// the clock stops with the test, and closing takes up to some seconds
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

// memoryConn is one end of a pipe with room for some writes, as sockets have it: TLS and HTTP/2 write at both ends before they read.
type memoryConn struct {
	net.Conn
	written chan []byte
	closed  chan struct{}
	close   func()

	mu    sync.Mutex
	limit context.Context // ends with the deadline of writes
	reset context.CancelFunc
}

func newMemoryConn(pipe net.Conn) *memoryConn {
	c := &memoryConn{Conn: pipe, written: make(chan []byte, 16), closed: make(chan struct{})}
	c.close = sync.OnceFunc(func() { close(c.closed) })
	c.limit, c.reset = context.WithCancel(context.Background())
	go c.send()
	return c
}

// send passes on what was written, and after Close what is left of it.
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
	// A Read that waits ends, and so does what the other end, which may have closed too, does not take.
	return errors.Join(c.SetReadDeadline(time.Unix(1, 0)), c.Conn.SetWriteDeadline(time.Now().Add(time.Second)))
}

func (*memoryConn) LocalAddr() net.Addr  { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 443} }
func (*memoryConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 443} }
