package transport

import (
	"container/list"
	"crypto/tls"
	"crypto/x509"
	"net"
	"sync"
)

// Connection limits. At a limit the oldest connection is evicted, because the newer one is more likely to be alive.
const (
	maxHandshakes           = 64 // not authenticated yet
	maxHandshakesPerAddress = 32
	maxStreamsPerNode       = 64 // inbound Raft streams per peer
	maxCallersPerNode       = 4  // inbound RPC connections per peer; normally one, more after a crash
)

// memberConn is a connection to an authenticated member. Close skips the TLS close_notify alert: all messages are
// length-prefixed, so truncation is detected, and closing must not block on a peer that does not read.
type memberConn struct {
	*tls.Conn
	node    string
	leaf    *x509.Certificate
	key     [32]byte         // KeyHash of leaf
	usage   x509.ExtKeyUsage // required usage of the peer's certificate
	proto   string
	inbound bool

	owner   *connRegistry
	element *list.Element
}

// Close unregisters and closes the connection.
func (c *memberConn) Close() error {
	c.owner.remove(c)
	return c.NetConn().Close()
}

// connRegistry tracks the open member connections, oldest first.
type connRegistry struct {
	mu   sync.Mutex
	all  *list.List // of *memberConn
	done bool
}

func (r *connRegistry) init() { r.all = list.New() }

// add registers a connection and returns false if the transport is closed. If the peer exceeds its inbound limit for
// the protocol, its oldest connection is closed.
func (r *connRegistry) add(c *memberConn) bool {
	limit := maxStreamsPerNode
	if c.proto == protoNode {
		limit = maxCallersPerNode
	}
	r.mu.Lock()
	if r.done {
		r.mu.Unlock()
		return false
	}
	var oldest *memberConn
	if c.inbound {
		n := 0
		for e := r.all.Front(); e != nil; e = e.Next() {
			o := e.Value.(*memberConn)
			if !o.inbound || o.node != c.node || o.proto != c.proto {
				continue
			}
			if n++; n == 1 {
				oldest = o
			}
		}
		if n < limit {
			oldest = nil
		}
	}
	c.owner = r
	c.element = r.all.PushBack(c)
	r.mu.Unlock()
	if oldest != nil {
		_ = oldest.Close()
	}
	return true
}

func (r *connRegistry) remove(c *memberConn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.element != nil {
		r.all.Remove(c.element)
		c.element = nil
	}
}

// closeIf closes the connections for which f returns true and returns their number. f runs without the lock.
func (r *connRegistry) closeIf(f func(*memberConn) bool) int {
	n := 0
	for _, c := range r.list() {
		if f(c) {
			_ = c.Close()
			n++
		}
	}
	return n
}

func (r *connRegistry) list() []*memberConn {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make([]*memberConn, 0, r.all.Len())
	for e := r.all.Front(); e != nil; e = e.Next() {
		out = append(out, e.Value.(*memberConn))
	}
	return out
}

// stop makes later calls to add fail.
func (r *connRegistry) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.done = true
}

// handshakeSet tracks the connections that are in their TLS handshake, oldest first. When a host reaches its own limit,
// that host's oldest handshake is evicted, so one host cannot crowd out the others.
type handshakeSet struct {
	mu   sync.Mutex
	all  *list.List // of *pendingConn
	done bool
}

type pendingConn struct {
	conn    net.Conn
	host    string
	element *list.Element
}

func (p *handshakeSet) init() { p.all = list.New() }

// add registers a connection. It returns nil if the transport is closed.
func (p *handshakeSet) add(conn net.Conn) *pendingConn {
	c := &pendingConn{conn: conn, host: hostOf(conn)}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.done {
		return nil
	}
	here := 0
	var oldestHere *pendingConn
	for e := p.all.Front(); e != nil; e = e.Next() {
		o := e.Value.(*pendingConn)
		if o.host != c.host {
			continue
		}
		if here++; here == 1 {
			oldestHere = o
		}
	}
	switch {
	case here >= maxHandshakesPerAddress:
		p.evict(oldestHere)
	case p.all.Len() >= maxHandshakes:
		p.evict(p.all.Front().Value.(*pendingConn))
	}
	c.element = p.all.PushBack(c)
	return c
}

func (p *handshakeSet) evict(c *pendingConn) {
	p.all.Remove(c.element)
	c.element = nil
	_ = c.conn.Close()
}

// remove unregisters a connection whose handshake has finished.
func (p *handshakeSet) remove(c *pendingConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.element != nil {
		p.all.Remove(c.element)
		c.element = nil
	}
}

func (p *handshakeSet) closeAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done = true
	for e := p.all.Front(); e != nil; e = e.Next() {
		_ = e.Value.(*pendingConn).conn.Close()
	}
}

// hostOf returns the remote address without its port.
func hostOf(conn net.Conn) string {
	host, _, err := net.SplitHostPort(conn.RemoteAddr().String())
	if err != nil {
		return conn.RemoteAddr().String()
	}
	return host
}
