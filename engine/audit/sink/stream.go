package sink

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"
)

// Stream holds the TCP connection settings for a collector.
type Stream struct {
	Address string // host:port
	// TLS returns the configuration for each new connection, so certificates can be replaced while the node is running.
	// If nil, records are sent unencrypted.
	TLS func() (*tls.Config, error)
}

// connection is an open connection to a collector, with a goroutine that reads from it.
type connection struct {
	net.Conn
	timeout time.Duration
	done    chan struct{} // closed when the reading goroutine exits
	err     error         // set before done is closed
}

var errClosedByCollector = errors.New("the collector closed the connection")

// open connects to the collector. The receive callback must read from the connection until a read fails.
func (s *Stream) open(ctx context.Context, timeout time.Duration, receive func(net.Conn) error) (*connection, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	dialer := net.Dialer{
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: tcpUserTimeout / 2, Interval: tcpUserTimeout / 8, Count: 4}, Control: setUserTimeout,
	}
	conn, err := dialer.DialContext(ctx, "tcp", s.Address)
	if err != nil {
		return nil, err
	}
	conn = &quickAckConn{Conn: conn}
	if s.TLS != nil {
		config, err := s.TLS()
		if err == nil {
			if config.ServerName == "" {
				config.ServerName, _, _ = net.SplitHostPort(s.Address)
			}
			secured := tls.Client(conn, config)
			err = secured.HandshakeContext(ctx)
			conn = secured
		}
		if err != nil {
			_ = conn.Close()
			return nil, fmt.Errorf("TLS handshake with the collector: %w", err)
		}
	}
	return connect(conn, timeout, receive), nil
}

// connect wraps conn and runs the receive callback in a new goroutine.
func connect(conn net.Conn, timeout time.Duration, receive func(net.Conn) error) *connection {
	c := &connection{Conn: conn, timeout: timeout, done: make(chan struct{})}
	go func() {
		c.err = receive(conn)
		close(c.done)
	}()
	return c
}

// quickAckConn sends a TCP ACK immediately after each read. A collector writes each record acknowledgment separately,
// and Nagle's algorithm (RFC 896) holds back its next write until the previous one has received a TCP ACK. The usual 40
// ms ACK delay would therefore limit throughput.
type quickAckConn struct {
	net.Conn
	filled bool // the last read filled its buffer, so more data is probably waiting
}

// ackReadDelay is the pause before waiting for a collector. It lets several acknowledgments arrive and be read
// together, because waking up for each one would dominate CPU time.
const ackReadDelay = time.Millisecond

func (p *quickAckConn) Read(b []byte) (int, error) {
	if !p.filled {
		time.Sleep(ackReadDelay)
	}

	n, err := p.Conn.Read(b)
	p.filled = n == len(b)
	quickAck(p.Conn)
	return n, err
}

// send writes all of b. It fails if ctx is canceled or the write times out.
func (c *connection) send(ctx context.Context, b []byte) error {
	if err := c.SetWriteDeadline(time.Now().Add(c.timeout)); err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.SetWriteDeadline(time.Unix(1, 0)) })
	defer stop()
	_, err := c.Write(b)
	return err
}

// close closes the connection and waits for the reading goroutine to exit.
func (c *connection) close() {
	_ = c.Close()
	<-c.done
}

// ended returns a channel that is closed when the collector closes the connection.
func (c *connection) ended() <-chan struct{} { return c.done }
