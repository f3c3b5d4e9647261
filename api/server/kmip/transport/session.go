package transport

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"cryptoserve/api/server/internal/conn"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/fault"
)

// Time limits of a connection. appliance/docs/reference/limits.md documents them.
const (
	handshakeTimeout = 30 * time.Second
	messageTimeout   = 30 * time.Second // from the first byte of a request to its last, and likewise for a response
	idleTimeout      = 24 * time.Hour   // many clients never reconnect; TCP keepalives detect those that are gone
	electionWait     = 6 * time.Second  // how long a new connection waits for a node that has lost its lease
	readyInterval    = 50 * time.Millisecond
	// closeGrace is how long a closing connection keeps reading. At shutdown, that admits a request in transit. After an
	// error, it keeps unread data from causing a TCP reset, which would discard the error response.
	closeGrace = 500 * time.Millisecond
)

const (
	// handshakeBytes limits what a client may send before it is authenticated. crypto/tls would buffer 256 KiB.
	handshakeBytes = 32 << 10
	// smallMessageBytes is the size of a connection's own buffers. It is also how much is read of a rejected message,
	// from which the error response takes the protocol version and the operation.
	smallMessageBytes = 2 << 10
	// decodedSize is the memory charged per byte of a request, which is held both encoded and decoded.
	decodedSize = 4
)

// session is one connection. Only drain and interrupt are called from other goroutines.
type session struct {
	server *Server
	raw    *conn.Conn
	tls    *tls.Conn
	client Client
	caller quota.Caller
	denial error // why the client is not admitted, or nil

	in, out []byte
	memory  quota.Hold
	http    *httpProfile // nil unless the client uses the HTTPS profile

	mu      sync.Mutex
	drainBy time.Time // no read lasts beyond it; zero until shutdown
}

// limitedConn fails reads once it has returned a number of bytes.
type limitedConn struct {
	net.Conn
	left   int64
	unread []byte // already counted, and returned first
}

var errHandshakeSize = fmt.Errorf("the TLS handshake exceeds %d bytes; send a shorter certificate chain", handshakeBytes)

func (c *limitedConn) Read(b []byte) (int, error) {
	if len(c.unread) > 0 {
		n := copy(b, c.unread)
		c.unread = c.unread[n:]
		return n, nil
	}
	if c.left <= 0 {
		return 0, errHandshakeSize
	}
	n, err := c.Conn.Read(b)
	c.left -= int64(n)
	return n, err
}

func (s *session) run() {
	defer func() {
		if v := recover(); v != nil { // the value is not logged, because it may contain secrets
			s.server.config.Log.Error("panic in KMIP connection", "panic", fmt.Sprintf("%T", v), "stack", string(debug.Stack()))
		}
		s.memory.Release()
		_ = s.raw.Close()
	}()
	defer context.AfterFunc(s.server.draining, s.drain)()
	defer context.AfterFunc(s.server.aborted, s.interrupt)()
	if !s.handshake() {
		return
	}
	s.admit()
	s.in, s.out = make([]byte, smallMessageBytes), make([]byte, smallMessageBytes)
	s.memory.Evict = s.interrupt
	for s.exchange() && s.server.draining.Err() == nil {
		s.raw.Hold.Idle()
	}
	s.raw.Hold.Idle()
	if s.tls.CloseWrite() == nil {
		s.readWithin(closeGrace)
		_, _ = io.CopyN(io.Discard, s.raw, 2*maxMessageBytes)
	}
}

// interrupt makes pending and later reads and writes fail.
func (s *session) interrupt() { _ = s.raw.Conn.Close() }

func (s *session) drain() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drainBy = time.Now().Add(closeGrace)
	_ = s.raw.SetReadDeadline(s.drainBy)
}

// readWithin sets the read deadline. That fails only on a closed connection, which the next read reports.
func (s *session) readWithin(timeout time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	deadline := time.Now().Add(timeout)
	if !s.drainBy.IsZero() && s.drainBy.Before(deadline) {
		deadline = s.drainBy
	}
	_ = s.raw.SetReadDeadline(deadline)
}

// handshake reports whether the TLS handshake succeeded. A node that is not ready does not start one, because clients
// try their next server after a failed connection, but not after an error response.
func (s *session) handshake() bool {
	// RemoteAddr waits for a PROXY protocol header under its own deadline, which a shutdown must not wait for.
	keep := context.AfterFunc(s.server.draining, s.interrupt)
	defer keep()
	if err := s.awaitReady(); err != nil {
		s.server.rejected(notReady, s.raw.Conn.RemoteAddr().String(), err)
		return false
	}
	s.client.Address, _, _ = net.SplitHostPort(s.raw.RemoteAddr().String())
	limited := &limitedConn{Conn: s.raw, left: handshakeBytes}
	s.tls = tls.Server(limited, s.server.config.TLS)
	ctx, cancel := context.WithTimeout(s.server.aborted, handshakeTimeout)
	defer cancel()
	if !s.startsTLS(ctx, limited) {
		return false
	}
	if err := s.tls.HandshakeContext(ctx); err != nil {
		if limited.left < handshakeBytes { // otherwise it is a TCP health check
			s.server.rejected(handshakeFailed, s.client.Address, err)
		}
		return false
	}
	limited.left = math.MaxInt64
	state := s.tls.ConnectionState()
	s.client.LegacyTLS = slices.Contains(legacySuites, state.CipherSuite)
	s.client.Certificate = state.PeerCertificates[0] // TLSConfig requires one
	return true
}

func (s *session) awaitReady() error {
	for end := time.Now().Add(electionWait); ; time.Sleep(readyInterval) {
		err := s.server.config.Handler.Ready()
		if err == nil || fault.Of(err) != fault.StaleReplica || time.Now().After(end) || s.server.draining.Err() != nil ||
			s.raw.Hold.Err() != nil {
			return err
		}
	}
}

// admit authenticates the client and moves the connection to its quota. If either fails, the connection stays open for
// one message, so that the client gets an error that it can display.
func (s *session) admit() {
	c := &s.server.config
	if s.caller, s.denial = c.Handler.Authenticate(s.server.aborted, &s.client); s.denial != nil {
		s.server.rejected(unauthenticated, s.client.Address, s.denial)
	} else if s.denial = s.raw.Move(c.Connections, &s.caller); s.denial != nil {
		s.server.rejected(overLimit, s.client.Address, s.denial)
	} else {
		s.server.attempts[accepted].Add(1)
	}
}

// exchange reads one request and writes its response. It reports whether the connection stays open.
func (s *session) exchange() (keepOpen bool) {
	handler, ctx := s.server.config.Handler, s.server.aborted
	source, err := s.awaitMessage()
	if err != nil {
		if s.denial != nil || errors.As(err, new(*httpError)) {
			s.rejectUnread(err)
		}
		return false
	}
	defer s.memory.Release()
	request, err := s.read(source)
	defer clear(request)
	complete := err == nil // otherwise the start of the next message is unknown
	if complete {
		err = checkStructure(request)
	}
	if s.denial == nil {
		s.raw.Hold.Working()
		s.memory.Working()
	}
	var response []byte
	if err == nil {
		response, keepOpen = handler.Serve(ctx, &s.client, request, s.out[:0])
	} else {
		response, keepOpen = handler.Reject(ctx, &s.client, request, s.out[:0], err)
	}
	defer clear(s.out) // it may hold the start of a response that outgrew it
	defer clear(response)
	keepOpen = keepOpen && complete && (s.http == nil || !s.http.closing)
	return s.write(response, keepOpen) && keepOpen
}

// awaitMessage waits for the start of a request, and returns the reader of its TTLV message.
func (s *session) awaitMessage() (io.Reader, error) {
	if s.denial == nil {
		s.readWithin(idleTimeout)
		_ = s.raw.SetWriteDeadline(time.Now().Add(idleTimeout)) // a read replies to a TLS 1.3 KeyUpdate
	} else {
		s.readWithin(messageTimeout)
	}
	first := s.out[:1]
	var err error
	if s.http != nil {
		_, err = s.http.reader.Peek(1)
	} else {
		_, err = io.ReadFull(s.tls, first)
	}
	if err != nil {
		return nil, err
	}
	s.readWithin(messageTimeout)
	_ = s.raw.SetWriteDeadline(time.Now().Add(messageTimeout)) // for "100 Continue" and TLS alerts
	if s.denial == nil {
		s.raw.Hold.Waiting()
	}
	if s.http == nil {
		stream := io.MultiReader(bytes.NewReader(first), s.tls)
		if !startsHTTP(first[0]) {
			return stream, nil
		}
		s.http = newHTTPProfile(stream)
	}
	return s.http.readRequest(s.tls)
}

// rejectUnread has the handler audit a connection that ends without a TTLV message, and reports an invalid HTTP request.
func (s *session) rejectUnread(err error) {
	cause := s.denial
	if cause == nil {
		cause = err
	}
	s.server.config.Handler.Reject(s.server.aborted, &s.client, nil, nil, cause)
	if invalid, ok := errors.AsType[*httpError](err); ok {
		_ = s.raw.SetWriteDeadline(time.Now().Add(messageTimeout))
		_, _ = s.tls.Write(invalid.response()) // the connection closes either way
	}
}

// read returns a complete request, or an error and the start of the request.
func (s *session) read(source io.Reader) ([]byte, error) {
	request, size, err := readHeader(source, s.in)
	switch {
	case s.denial != nil:
		err = s.denial
	case err == nil:
		err = s.server.config.Memory.Acquire(&s.memory, &s.caller, quota.RequestBytes+decodedSize*int64(size))
	}
	if err != nil {
		if size > 0 {
			s.readWithin(closeGrace)
			request, _ = readUpTo(source, request, min(size, smallMessageBytes))
		}
		return request, err
	}
	s.memory.Waiting()
	if request, err = readUpTo(progress{source, &s.memory}, request, size); err == nil && s.http != nil {
		err = s.http.checkEnd()
	}
	return request, err
}

// progress reports transferred bytes to a hold, so that a slow client is not mistaken for a stalled one.
type progress struct {
	io.Reader
	hold *quota.Hold
}

func (p progress) Read(b []byte) (int, error) {
	n, err := p.Reader.Read(b)
	p.hold.Transferred(n)
	return n, err
}

// write sends a response and reports whether that succeeded. A large response counts against the client's memory quota
// until it is sent. If it does not fit, the connection closes, which tells the client that the outcome is unknown.
func (s *session) write(response []byte, keepOpen bool) bool {
	if len(response) > quota.RequestBytes && s.memory.Acquired() && s.memory.Resize(quota.RequestBytes+int64(len(response))) != nil {
		return false
	}
	s.raw.Hold.Waiting()
	s.memory.Waiting()
	_ = s.raw.SetWriteDeadline(time.Now().Add(messageTimeout))
	if s.http != nil {
		response = httpResponse(response, keepOpen && s.server.draining.Err() == nil)
		defer clear(response)
	}
	const chunkBytes = 64 << 10
	for rest := response; len(rest) > 0; {
		n, err := s.tls.Write(rest[:min(chunkBytes, len(rest))])
		if err != nil {
			return false
		}
		s.memory.Transferred(n)
		rest = rest[n:]
	}
	return true
}
