package transport

import (
	"context"
	"net"
	"sync"
	"time"
)

// StreamLayer implements raft.StreamLayer when A is raft.ServerAddress. Addresses have the form NODE@HOST:PORT, and
// Dial verifies the node ID. Otherwise a message could reach a different member that has taken over the address, and
// Raft would count that member's acknowledgment twice.
type StreamLayer[A ~string] struct {
	t *Transport
	q *streamQueue
}

// Streams enables Raft streams on the cluster port and returns the layer that accepts them. Incoming streams are
// rejected before this call and after the returned layer is closed. A second call closes the previous layer.
func Streams[A ~string](t *Transport) *StreamLayer[A] {
	q := &streamQueue{conns: make(chan net.Conn), done: make(chan struct{})}
	if old := t.streams.Swap(q); old != nil {
		old.close()
	}
	if t.ctx.Err() != nil {
		q.close()
	}
	return &StreamLayer[A]{t: t, q: q}
}

// streamQueue hands accepted streams to Raft.
type streamQueue struct {
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

// put passes a stream to Raft. It returns false if the layer is closed or Raft does not accept the stream in time.
func (q *streamQueue) put(c net.Conn) bool {
	limit := time.NewTimer(handshakeTimeout)
	defer limit.Stop()
	select {
	case <-q.done: // takes priority over a waiting Accept
		return false
	default:
	}
	select {
	case q.conns <- c:
	case <-q.done:
		return false
	case <-limit.C:
		return false
	}
	select {
	case <-q.done: // Close may have missed this stream
		return false
	default:
		return true
	}
}

func (q *streamQueue) close() { q.once.Do(func() { close(q.done) }) }

// Accept returns the next stream that a member opened.
func (s *StreamLayer[A]) Accept() (net.Conn, error) {
	select {
	case c := <-s.q.conns:
		return c, nil
	case <-s.q.done:
		return nil, net.ErrClosed
	}
}

// Dial opens a stream to NODE@HOST:PORT and waits until that node accepts it. It fails if a different node responds.
func (s *StreamLayer[A]) Dial(address A, timeout time.Duration) (net.Conn, error) {
	peer, err := ParsePeer(string(address))
	if err != nil {
		return nil, err
	}
	select {
	case <-s.q.done:
		return nil, net.ErrClosed
	default:
	}
	ctx := s.t.ctx
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	c, err := s.t.connect(ctx, peer, protoRaft)
	if err != nil {
		return nil, err
	}
	select {
	case <-s.q.done: // closed during the dial, so Close missed this stream
		_ = c.Close()
		return nil, net.ErrClosed
	default:
		return c, nil
	}
}

// Close closes all inbound and outbound Raft streams and rejects new ones. Peer RPCs are unaffected.
func (s *StreamLayer[A]) Close() error {
	s.q.close()
	if s.t.streams.CompareAndSwap(s.q, nil) {
		s.t.conns.closeIf(func(c *memberConn) bool { return c.proto == protoRaft })
	}
	return nil
}

// Addr returns this node's own address for Raft.
func (s *StreamLayer[A]) Addr() net.Addr {
	return peerAddr{Peer{ID: s.t.cfg.NodeID, Address: s.t.address}}
}

type peerAddr struct{ Peer }

// Network returns "tcp".
func (peerAddr) Network() string { return "tcp" }
