package conn

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"syscall"

	"cryptoserve/engine/access/quota"
)

// listener enforces a connection quota. When the quota is exhausted, it makes room for new clients: it finds the client
// network with the most connections and closes that network's longest-idle connection. Close is idempotent, because
// both Shutdown and http.Server call it.
type listener struct {
	net.Listener
	connections *quota.Pool // shared by the listeners of a server
	onReject    func(error)
	close       func() error

	proxyProtocol *ProxyProtocol // nil if the PROXY protocol is not supported
}

// NewListener returns a listener whose connections count against a pool, which several listeners may share. It calls
// onReject for each connection that it closes because the pool is full. proxyProtocol may be nil.
func NewListener(
	l net.Listener, connections *quota.Pool, proxyProtocol *ProxyProtocol, onReject func(error),
) net.Listener {
	return &listener{l, connections, onReject, sync.OnceValue(l.Close), proxyProtocol}
}

// Accept returns the next connection that fits within the quota.
func (l *listener) Accept() (net.Conn, error) {
	for {
		raw, err := l.Listener.Accept()
		if err != nil {
			if (errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)) && l.connections.EvictIdle() {
				continue
			}
			return nil, err
		}
		c := &Conn{Conn: raw, listener: l}
		c.Hold.Evict = c.evict
		if l.charge(&c.Hold, raw.RemoteAddr()) != nil {
			_ = raw.Close()
			continue
		}
		return c, nil
	}
}

// charge counts a new connection against the quota of the client's network.
func (l *listener) charge(hold *quota.Hold, client net.Addr) error {
	if err := l.connections.Acquire(hold, &quota.Caller{Network: quota.NetworkOf(client.String())}, 1); err != nil {
		l.onReject(err)
		return err
	}
	hold.Idle()
	return nil
}

func (l *listener) Close() error { return l.close() }

// Conn is an accepted connection. It reports its activity to the connection quota pool, which uses that to choose an
// idle connection to close when the quota is exhausted.
type Conn struct {
	net.Conn
	Hold quota.Hold
	// TLS is for the server, which notes the TLS settings that were current when it accepted the connection.
	TLS *tls.Config

	listener *listener
	started  sync.Once // reads the preamble
	preamble preamble

	mu   sync.Mutex // also serializes acquiring and releasing Hold
	busy int        // requests in progress
}

// AddBusy records that work on a request has started (n = 1) or finished (n = -1). While any request is in
// progress, the connection does not count as idle.
func (c *Conn) AddBusy(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch c.busy += n; c.busy {
	case 0:
		c.Hold.Waiting()
	case n: // the count went from zero to one
		c.Hold.Working()
	}
}

// Move charges the connection to a caller in another pool. If that fails, the connection returns to the listener's
// pool, or is closed if that is now full.
func (c *Conn) Move(to *quota.Pool, caller *quota.Caller) error {
	client := c.RemoteAddr()
	return c.recharge(func() error {
		err := to.Acquire(&c.Hold, caller, 1)
		if err != nil && c.listener.charge(&c.Hold, client) != nil {
			c.evict()
		}
		c.Hold.Idle()
		return err
	})
}

// recharge releases the connection's quota and calls acquire, unless the connection is closed or evicted.
func (c *Conn) recharge(acquire func() error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.Hold.Acquired() || c.Hold.Err() != nil {
		return net.ErrClosed
	}
	c.Hold.Working() // keeps the old pool's list of idle holds from reading the hold while another pool updates it
	c.Hold.Release()
	return acquire()
}

func (c *Conn) Read(b []byte) (int, error) {
	c.started.Do(c.start)
	if p := &c.preamble; p.err != nil {
		return 0, p.err
	} else if len(p.unread) > 0 {
		n := copy(b, p.unread)
		p.unread = p.unread[n:]
		return n, nil
	}
	n, err := c.Conn.Read(b)
	c.Hold.Transferred(n)
	return n, err
}

func (c *Conn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.Hold.Transferred(n)
	return n, err
}

// Close closes the connection and releases its quota.
func (c *Conn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.Hold.Release()
	return c.Conn.Close()
}

// evict closes the connection to make room for another client. The quota pool calls it from a goroutine other than the
// one serving the connection.
func (c *Conn) evict() { _ = c.Conn.Close() }

// From returns the Conn beneath a TLS connection, or nil if the connection did not come from NewListener.
func From(c net.Conn) *Conn {
	if t, ok := c.(*tls.Conn); ok {
		c = t.NetConn()
	}
	own, _ := c.(*Conn)
	return own
}

type contextKey struct{}

// NewContext returns a context that carries the connection. It has the signature of http.Server.ConnContext.
func NewContext(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, contextKey{}, From(c))
}

// FromContext returns the connection that NewContext stored, or nil.
func FromContext(ctx context.Context) *Conn {
	c, _ := ctx.Value(contextKey{}).(*Conn)
	return c
}
