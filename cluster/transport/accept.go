package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"time"
)

const welcomeBytes = 8

func (t *Transport) accept() {
	for {
		conn, err := t.listener.Accept()
		if err == nil {
			// Register the connection before starting its goroutine, so that pending handshakes are evicted in arrival
			// order.
			p := t.handshakes.add(conn)
			if p == nil || !t.spawn(func() { t.handleIncoming(conn, p) }) {
				_ = conn.Close()
			}
			continue
		}
		if t.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return
		}
		t.warnings.warn(msgAcceptFailed, slog.Any("error", err))
		select { // out of file descriptors, for example
		case <-t.ctx.Done():
			return
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// handleIncoming performs the TLS handshake and dispatches the connection by ALPN protocol.
func (t *Transport) handleIncoming(raw net.Conn, p *pendingConn) {
	conn := tls.Server(raw, t.tls.choose)
	ctx, cancel := context.WithTimeout(t.ctx, handshakeTimeout)
	err := conn.HandshakeContext(ctx)
	cancel()
	t.handshakes.remove(p)
	if err != nil {
		t.logHandshakeFailure(err, slog.String("from", raw.RemoteAddr().String()))
		_ = raw.Close()
		return
	}
	proto := conn.ConnectionState().NegotiatedProtocol
	if proto == protoJoin && t.join != nil {
		t.join.accept(conn)
		return
	}
	c, err := t.register(conn, proto, true)
	if err == nil {
		err = c.sendWelcome(t.cfg.now())
	}
	if err != nil {
		t.logHandshakeFailure(err, slog.String("from", raw.RemoteAddr().String()))
		_ = raw.Close()
		if c != nil {
			_ = c.Close()
		}
		return
	}
	switch proto {
	case protoRaft:
		q := t.streams.Load()
		if q == nil || !q.put(c) {
			_ = c.Close()
		}
	case protoNode:
		t.endorsed.renewAfter(c.node, 0) // a peer that has restarted has a new grace key
		t.serveCalls(c)
	default: // unreachable: forClient rejects other protocols
		_ = c.Close()
	}
}

func (t *Transport) logHandshakeFailure(err error, attrs ...slog.Attr) {
	if t.ctx.Err() != nil {
		return
	}
	kind := msgHandshakeFailed
	if r, ok := errors.AsType[*certificateError](err); ok {
		kind = msgCertificateRejected
		attrs = append(attrs, slog.String("node", r.node))
	}
	t.warnings.warn(kind, append(attrs, slog.Any("error", err))...)
}

// register adds an authenticated connection to the registry. It then verifies membership again, so that a Drop or
// Recheck during the handshake cannot miss the connection.
func (t *Transport) register(conn *tls.Conn, proto string, inbound bool) (*memberConn, error) {
	cs := conn.ConnectionState()
	if cs.NegotiatedProtocol != proto || len(cs.PeerCertificates) == 0 {
		return nil, fmt.Errorf("the peer does not support %s", proto)
	}
	leaf := cs.PeerCertificates[0]
	c := &memberConn{
		Conn: conn, node: nodeOf(leaf), leaf: leaf, key: KeyHash(leaf), usage: x509.ExtKeyUsageServerAuth, proto: proto, inbound: inbound,
	}
	if inbound {
		c.usage = x509.ExtKeyUsageClientAuth
	}
	if !t.conns.add(c) {
		return nil, ErrClosed
	}
	if err := t.verifyStillMember(c); err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// sendWelcome tells the dialer that its connection was accepted. The message is this node's wall clock time, from which
// the dialer estimates the clock skew.
func (c *memberConn) sendWelcome(now time.Time) error {
	if err := c.SetWriteDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return err
	}
	b := binary.BigEndian.AppendUint64(make([]byte, 0, welcomeBytes), uint64(now.UnixNano()))
	if _, err := c.Write(b); err != nil {
		return err
	}
	return c.SetDeadline(time.Time{})
}

// connect dials a node and waits until it accepts the connection. Errors wrap ErrUnreachable, and also ErrRefused if
// either node rejects the other.
func (t *Transport) connect(ctx context.Context, peer Peer, proto string) (*memberConn, error) {
	c, err := t.dial(ctx, peer, proto)
	switch {
	case err == nil:
		t.rejectedBy.Delete(peer.ID)
		return c, nil
	case t.ctx.Err() != nil:
		return nil, fmt.Errorf("node %s: %w: %w", peer, ErrUnreachable, ErrClosed)
	case rejectedByPeer(err) && t.graceCertificate() == nil: // a restarted peer merely lacks the endorsement
		t.rejectedBy.Store(peer.ID, struct{}{})
		t.warnings.warn(msgRejectedByPeer, slog.String("by", peer.String()))
		return nil, fmt.Errorf("node %s: %w: this node is %w by that peer: %w", peer, ErrUnreachable, ErrRefused, err)
	}
	if r, ok := errors.AsType[*certificateError](err); ok {
		t.warnings.warn(msgCertificateRejected, slog.String("to", peer.String()), slog.String("node", r.node), slog.Any("error", err))

		// Raft streams under the peer's earlier certificate could keep a leader in office that no call can reach. An
		// inbound handshake must not have this effect, because anyone can present a copy of an expired certificate.
		if r.outsideValidity {
			t.Drop(peer.ID)
		}
	}
	return nil, fmt.Errorf("node %s: %w: %w", peer, ErrUnreachable, err)
}

// RejectionCount returns the number of peers that rejected this node's latest connection attempt. These rejections are
// the only way for a node to learn that it was removed from the cluster while it was offline.
func (t *Transport) RejectionCount() int {
	n := 0
	t.rejectedBy.Range(func(_, _ any) bool { n++; return true })
	return n
}

func (t *Transport) dial(ctx context.Context, peer Peer, proto string) (*memberConn, error) {
	if peer.ID == t.cfg.NodeID {
		return nil, errors.New("a node cannot connect to itself")
	}
	if _, ok := t.cfg.Member(peer.ID); !ok {
		return nil, rejectCertificate(peer.ID, "node %s is not a member", peer.ID)
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	tcp, cancelTCP := context.WithTimeout(ctx, connectTimeout)
	address := cmp.Or(t.cfg.AddressMap[peer.Address], peer.Address)
	if t.cfg.Substitute != nil {
		address = t.cfg.Substitute(tcp, address)
	}
	raw, err := t.cfg.Dial(tcp, "tcp", address)
	cancelTCP()
	if err != nil {
		return nil, err
	}
	// Close must be able to abort the connection before it is registered.
	stop := context.AfterFunc(t.ctx, func() { _ = raw.Close() })
	defer stop()
	conn := tls.Client(raw, t.clientTLS(proto, peer.ID))
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, err
	}
	c, err := t.register(conn, proto, false)
	if err != nil {
		_ = raw.Close()
		return nil, err
	}
	if err := t.awaitWelcome(ctx, c); err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

func (t *Transport) awaitWelcome(ctx context.Context, c *memberConn) error {
	began := time.Now()
	stop := context.AfterFunc(ctx, func() { _ = c.SetReadDeadline(time.Unix(1, 0)) })
	var b [welcomeBytes]byte
	_, err := io.ReadFull(c, b[:])
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return err
	}
	t.recordSkew(c.node, time.Unix(0, int64(binary.BigEndian.Uint64(b[:]))), time.Since(began)) //nolint:gosec // encoded as a signed 64-bit integer
	return c.SetDeadline(time.Time{})
}
