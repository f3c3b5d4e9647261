package conn

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pires/go-proxyproto"
	"golang.org/x/time/rate"
)

const (
	// headerTimeout limits the wait for a connection's first bytes, including the whole PROXY protocol header. It equals
	// the default timeout of the TLS handshake.
	headerTimeout = 15 * time.Second
	// maxV1HeaderBytes is the length of the longest version 1 header (PROXY protocol specification, section 2.1).
	maxV1HeaderBytes = 107
)

var errUnlistedProxy = errors.New("PROXY protocol header from an address that is not listed in proxy_protocol")

// ProxyProtocol holds the addresses that may start a connection with a PROXY protocol header, version 1 or 2. The
// header is optional for them, so that health checks and commands on a proxy's host can also connect directly. A header
// from any other address closes the connection. It is safe for concurrent use.
type ProxyProtocol struct {
	senders      atomic.Pointer[[]net.IPNet]
	log          *slog.Logger
	rejectionLog rate.Sometimes
}

// NewProxyProtocol returns a ProxyProtocol that accepts headers from senders and logs rejected headers.
func NewProxyProtocol(senders []net.IPNet, log *slog.Logger) *ProxyProtocol {
	p := &ProxyProtocol{log: log, rejectionLog: rate.Sometimes{First: LogBurst, Interval: diagnosticInterval}}
	p.SetSenders(senders)
	return p
}

// SetSenders replaces the addresses that may send a header. Open connections are not affected.
func (p *ProxyProtocol) SetSenders(senders []net.IPNet) { p.senders.Store(&senders) }

func (p *ProxyProtocol) lists(peer net.Addr) bool {
	tcp, ok := peer.(*net.TCPAddr)
	return ok && slices.ContainsFunc(*p.senders.Load(), func(n net.IPNet) bool { return n.Contains(tcp.IP) })
}

func (p *ProxyProtocol) logRejection(peer net.Addr, err error) {
	next := "Configure the proxy to send a PROXY protocol header of version 1 or 2, followed by the TLS handshake."
	if errors.Is(err, errUnlistedProxy) {
		next = "If this is your load balancer, add its address to proxy_protocol in the cluster settings."
	}
	p.rejectionLog.Do(func() {
		p.log.Warn("PROXY protocol header rejected", "source", peer.String(), "error", err, "next_step", next)
	})
}

// preamble is what a connection sent before its TLS handshake.
type preamble struct {
	proxied             bool     // the connection started with a header
	source, destination net.Addr // from the header; nil if it names no TCP client, as in a health check
	unread              []byte   // received after the header and not yet returned by Read
	err                 error
}

// start reads the first bytes of the connection. It runs once, on the goroutine that serves the connection rather than
// in Accept, so a stalled header delays no other client.
func (c *Conn) start() {
	p := c.listener.proxyProtocol
	if p == nil {
		return
	}
	peer := c.Conn.RemoteAddr()
	c.preamble.err = c.SetReadDeadline(time.Now().Add(headerTimeout))
	if c.preamble.err != nil {
		return
	}
	r := bufio.NewReaderSize(c.Conn, 2*maxV1HeaderBytes)
	if _, c.preamble.err = r.Peek(1); c.preamble.err != nil {
		return // a TCP health check or a port scan
	}
	c.preamble = readPreamble(r, p.lists(peer))
	if c.preamble.err != nil {
		p.logRejection(peer, c.preamble.err)
		return
	}
	c.preamble.err = errors.Join(c.SetReadDeadline(time.Time{}), c.chargeClient())
}

// readPreamble reads the header, if there is one. listed reports whether the peer may send it.
func readPreamble(r *bufio.Reader, listed bool) (p preamble) {
	if v1 := hasPrefix(r, proxyproto.SIGV1); v1 || hasPrefix(r, proxyproto.SIGV2) {
		if !listed {
			return preamble{err: errUnlistedProxy}
		}
		// The parser rejects a version 1 header that arrives in several TCP segments, so buffer the whole line.
		for n := 1; v1 && n <= maxV1HeaderBytes; n++ {
			if line, err := r.Peek(n); err != nil || line[n-1] == '\n' {
				break
			}
		}
		header, err := proxyproto.Read(r)
		if err != nil {
			return preamble{err: err}
		}
		p.proxied = true
		if source, destination, ok := header.TCPAddrs(); ok && header.Command.IsProxy() {
			p.source, p.destination = source, destination
		}
	}
	p.unread = make([]byte, r.Buffered())
	_, p.err = io.ReadFull(r, p.unread)
	return p
}

// hasPrefix reports whether r starts with signature. It waits for more data only while the bytes so far match.
func hasPrefix(r *bufio.Reader, signature []byte) bool {
	for n := 1; n <= len(signature); n++ {
		if start, err := r.Peek(n); err != nil || !bytes.Equal(start, signature[:n]) {
			return false
		}
	}
	return true
}

// chargeClient moves the connection from the proxy's quota to that of the client that the header names.
func (c *Conn) chargeClient() error {
	if c.preamble.source == nil {
		return nil
	}
	return c.recharge(func() error { return c.listener.charge(&c.Hold, c.preamble.source) })
}

// RemoteAddr returns the client's address. The first call waits for the first bytes of the connection. net/http makes
// that call before it sets the deadline of the TLS handshake.
func (c *Conn) RemoteAddr() net.Addr {
	if c.started.Do(c.start); c.preamble.source != nil {
		return c.preamble.source
	}
	return c.Conn.RemoteAddr()
}

// LocalAddr returns the address that the client connected to, which is the proxy's if a header names it.
func (c *Conn) LocalAddr() net.Addr {
	if c.started.Do(c.start); c.preamble.destination != nil {
		return c.preamble.destination
	}
	return c.Conn.LocalAddr()
}

// Proxied reports whether the connection started with a PROXY protocol header. A nil Conn did not.
func (c *Conn) Proxied() bool {
	if c == nil {
		return false
	}
	c.started.Do(c.start)
	return c.preamble.proxied
}
