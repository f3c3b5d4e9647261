package sink

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"
)

// Stream is how a collector is reached by TCP.
type Stream struct {
	Address string // host:port
	// TLS returns what a new connection is made with, so that certificates can be exchanged while a node runs. If nil, records can be read on
	// the way.
	TLS func() (*tls.Config, error)
}

// connection is an open one. What it receives goes to the function that it was opened with.
type connection struct {
	net.Conn
	timeout time.Duration
	done    chan struct{} // closed when nothing more can be received
	err     error         // set before
}

var errClosedByCollector = errors.New("the collector ended the connection")

// open connects. receive reads all that comes, until it fails.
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
	conn = quickAckConn{conn}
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
			return nil, fmt.Errorf("TLS with the collector: %w", err)
		}
	}
	return connect(conn, timeout, receive), nil
}

// connect has what comes on a connection received.
func connect(conn net.Conn, timeout time.Duration, receive func(net.Conn) error) *connection {
	c := &connection{Conn: conn, timeout: timeout, done: make(chan struct{})}
	go func() {
		c.err = receive(conn)
		close(c.done)
	}()
	return c
}

// quickAckConn has the system confirm at once what it receives. Collectors send each acknowledgement by itself and hold back the next until then
// (RFC 896), which the usual delay of 40 ms would make slow.
type quickAckConn struct{ net.Conn }

// ackReadDelay is how long acknowledgements gather before they are read: to wake up for each costs more than all else.
const ackReadDelay = time.Millisecond

func (p quickAckConn) Read(b []byte) (int, error) {
	time.Sleep(ackReadDelay)
	n, err := p.Conn.Read(b)
	quickAck(p.Conn)
	return n, err
}

// send writes everything, or fails when ctx ends or the collector takes nothing for too long.
func (c *connection) send(ctx context.Context, b []byte) error {
	if err := c.SetWriteDeadline(time.Now().Add(c.timeout)); err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.SetWriteDeadline(time.Unix(1, 0)) })
	defer stop()
	_, err := c.Write(b)
	return err
}

// close ends the connection and waits for its reader.
func (c *connection) close() {
	_ = c.Close()
	<-c.done
}

// ended is closed when the collector has ended the connection.
func (c *connection) ended() <-chan struct{} { return c.done }
