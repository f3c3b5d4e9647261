package transport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxCallsPerNode limits the concurrent calls to each peer and from each peer.
	maxCallsPerNode = 256
	// redialDelay is the backoff after a failed dial, so that a retry loop does not cost a handshake and an HSM
	// signature per attempt.
	redialDelay = 100 * time.Millisecond

	watchInterval      = 500 * time.Millisecond
	maxUnansweredTicks = 4  // watchIntervals without data after a ping before disconnecting
	idlePingTicks      = 30 // watchIntervals between pings on an idle connection
)

// Call sends a request to a node and returns its response. ctx's deadline is passed to the peer. The caller must not
// modify request afterward, because it may still be queued when ctx is canceled.
//
// A *RemoteError is the peer's error response. ErrUnreachable means that the request was not sent; the error also wraps
// ErrRefused if either node rejects the other. ErrInterrupted means that the request was sent and the outcome is
// unknown. If ctx caused the failure, the error also wraps ctx's error. ErrTooLarge means that the request exceeds
// MaxMessageBytes.
func (t *Transport) Call(ctx context.Context, peer Peer, method string, request []byte) ([]byte, error) {
	switch {
	case len(request) > MaxMessageBytes:
		return nil, fmt.Errorf("%s: %w: %d bytes exceeds the limit of %d", method, ErrTooLarge, len(request), MaxMessageBytes)
	case method == "" || len(method) > maxMethodBytes:
		return nil, fmt.Errorf("a method name must be 1 to %d bytes, but this one has %d", maxMethodBytes, len(method))
	}
	response, err := t.call(ctx, peer, method, request)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", method, err)
	}
	return response, nil
}

func (t *Transport) call(ctx context.Context, peer Peer, method string, request []byte) ([]byte, error) {
	l, err := t.link(peer)
	if err != nil {
		return nil, err
	}
	select {
	case l.slots <- struct{}{}:
		defer func() { <-l.slots }()
	case <-ctx.Done():
		return nil, fmt.Errorf("node %s: %w: %d calls are already in progress: %w", peer, ErrUnreachable, maxCallsPerNode, ctx.Err())
	}
	for {
		c, fresh, err := l.get(ctx)
		if err != nil {
			return nil, err
		}
		if err := t.verifyStillMember(c.conn); err != nil {
			c.closeWithError(err)
			if !fresh {
				continue
			}
			return nil, fmt.Errorf("node %s: %w: %w", peer, ErrUnreachable, err)
		}
		response, err := c.call(ctx, method, request)
		// The connection was already dead and nothing was sent, so retry on a new one.
		if !fresh && errors.Is(err, ErrUnreachable) && ctx.Err() == nil && t.ctx.Err() == nil {
			continue
		}
		return response, err
	}
}

// peerLink manages the single RPC connection to one peer. The connection is dialed on demand, and all waiting callers
// share one dial attempt.
type peerLink struct {
	t     *Transport
	peer  Peer
	slots chan struct{}

	silence silence

	mu       sync.Mutex
	client   *clientConn
	dialing  chan struct{} // closed when the dial finishes; nil if none is running
	err      error         // result of the last dial
	failedAt time.Time
}

// link returns the peerLink for a node, replacing it if the node's address has changed.
func (t *Transport) link(peer Peer) (*peerLink, error) {
	if !validID(peer.ID) || peer.Address == "" {
		return nil, fmt.Errorf("%w: invalid peer address %q", ErrUnreachable, peer.String())
	}
	if _, ok := t.cfg.Member(peer.ID); !ok {
		return nil, fmt.Errorf("node %s: %w: the peer is %w", peer, ErrUnreachable, ErrRefused)
	}
	if t.ctx.Err() != nil {
		return nil, fmt.Errorf("node %s: %w: %w", peer, ErrUnreachable, ErrClosed)
	}
	t.linksMu.Lock()
	defer t.linksMu.Unlock()
	l := t.links[peer.ID]
	if l == nil || l.peer != peer {
		if l != nil {
			l.close()
		}
		l = &peerLink{t: t, peer: peer, slots: make(chan struct{}, maxCallsPerNode)}
		t.links[peer.ID] = l
	}
	return l, nil
}

// close ends the connection of a link that is no longer used.
func (l *peerLink) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.client != nil {
		l.client.closeWithError(errors.New("the peer's address changed"))
	}
}

// get returns the connection, dialing if necessary. fresh reports whether it was dialed during this call.
func (l *peerLink) get(ctx context.Context) (c *clientConn, fresh bool, err error) {
	l.mu.Lock()
	if l.client != nil && !l.client.isClosed() {
		c := l.client
		l.mu.Unlock()
		return c, false, nil
	}
	if l.dialing == nil {
		if l.err != nil && time.Since(l.failedAt) < redialDelay {
			err := l.err
			l.mu.Unlock()
			return nil, false, err
		}
		dialing := make(chan struct{})
		if !l.t.spawn(func() { l.dial(dialing) }) {
			l.mu.Unlock()
			return nil, false, fmt.Errorf("node %s: %w: %w", l.peer, ErrUnreachable, ErrClosed)
		}
		l.dialing = dialing
	}
	dialing := l.dialing
	l.mu.Unlock()
	select {
	case <-dialing:
	case <-ctx.Done():
		return nil, false, fmt.Errorf("node %s: %w: still connecting: %w", l.peer, ErrUnreachable, ctx.Err())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return nil, false, l.err
	}
	return l.client, true, nil
}

// dial connects to the peer on behalf of all waiting callers. It uses the transport's context, because the caller that
// started the dial may give up before the others.
func (l *peerLink) dial(dialing chan struct{}) {
	conn, err := l.t.connect(l.t.ctx, l.peer, protoNode)
	l.mu.Lock()
	defer l.mu.Unlock()
	defer close(dialing)
	l.dialing = nil
	if l.err = err; err != nil {
		l.failedAt = time.Now()
		return
	}
	c := &clientConn{framedConn: newFramedConn(conn), t: l.t, pending: map[uint64]*pendingCall{}}
	if !l.t.spawn(c.writeLoop) || !l.t.spawn(c.readLoop) || !l.t.spawn(c.keepAliveLoop) {
		c.closeWithError(ErrClosed)
	}
	l.client = c
}

// clientConn is the client side of an RPC connection.
type clientConn struct {
	*framedConn
	t *Transport

	mu      sync.Mutex
	lastID  uint64
	pending map[uint64]*pendingCall
	pinged  time.Time // time of the last ping, guarded by mu
}

// pendingCall is a call that awaits its response.
type pendingCall struct {
	state  atomic.Int32
	began  time.Time
	result chan callResult // capacity 1
}

type callResult struct {
	body []byte
	err  error
}

const (
	stateQueued int32 = iota
	stateSent
	stateAbandoned // abandoned before sending; never sent
)

func (c *clientConn) call(ctx context.Context, method string, request []byte) ([]byte, error) {
	w := &pendingCall{began: time.Now(), result: make(chan callResult, 1)}
	c.mu.Lock()
	c.lastID++
	id := c.lastID
	c.pending[id] = w
	c.mu.Unlock()
	defer c.removePending(id)

	var limit time.Duration
	if deadline, ok := ctx.Deadline(); ok {
		limit = max(time.Until(deadline), time.Millisecond)
	}
	o := outgoingFrame{
		head: requestHeader(id, limit, method, len(request)), payload: request,
		claim: func() bool { return w.state.CompareAndSwap(stateQueued, stateSent) },
	}
	select {
	case c.queue <- o:
	case <-c.done:
	case <-ctx.Done():
	}
	select {
	case a := <-w.result:
		return a.body, a.err
	case <-c.done:
		select {
		case a := <-w.result: // the response arrived just before the close
			return a.body, a.err
		default:
			return nil, c.noResponseError(w, c.err)
		}
	case <-ctx.Done():
		err := c.noResponseError(w, ctx.Err())
		if errors.Is(err, ErrInterrupted) {
			c.tryEnqueue(outgoingFrame{head: appendHeader(nil, kindCancel, id, 0)})
		}
		return nil, err
	}
}

// noResponseError returns the error for a call that ends without a response. If the request is still queued, it ensures
// that the request is never sent and returns ErrUnreachable. Otherwise it returns ErrInterrupted.
func (c *clientConn) noResponseError(w *pendingCall, cause error) error {
	if w.state.CompareAndSwap(stateQueued, stateAbandoned) {
		return fmt.Errorf("node %s: %w: %w", c.conn.node, ErrUnreachable, cause)
	}
	return fmt.Errorf("node %s: %w: %w", c.conn.node, ErrInterrupted, cause)
}

func (c *clientConn) removePending(id uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.pending, id)
}

// readLoop delivers responses to waiting callers until the connection closes.
func (c *clientConn) readLoop() {
	r := bufio.NewReaderSize(c.framedConn, bufferBytes)
	for {
		f, err := readFrame(r)
		if err == nil {
			err = c.handleFrame(f)
		}
		if err != nil {
			c.closeWithError(err)
			return
		}
	}
}

func (c *clientConn) handleFrame(f frame) error {
	clock, body, err := parseTiming(f.body)
	if err != nil {
		return err
	}
	var a callResult
	switch f.kind {
	case kindResponse:
		a.body = body
	case kindError:
		refused, err := parseErrorFrame(body)
		if err != nil {
			return err
		}
		a.err = fmt.Errorf("node %s: %w", c.conn.node, refused)
		if refused.Code == codeTimeout {
			a.err = fmt.Errorf("node %s: %w: the peer timed out: %w", c.conn.node, ErrInterrupted, context.DeadlineExceeded)
		}
	case kindPong:
		c.mu.Lock()
		pinged := c.pinged
		c.mu.Unlock()
		c.t.recordSkew(c.conn.node, clock.wall, time.Since(pinged))
		return nil
	default:
		return fmt.Errorf("%w: unexpected frame type %d from the server", errFrame, f.kind)
	}
	c.mu.Lock()
	w := c.pending[f.id]
	delete(c.pending, f.id)
	c.mu.Unlock()
	if w == nil { // the caller gave up
		return nil
	}
	c.t.recordSkew(c.conn.node, clock.wall, time.Since(w.began)-clock.elapsed)
	w.result <- a
	return nil
}

// keepAliveLoop closes the connection if the peer stops responding. It counts timer ticks instead of measuring elapsed
// time, so that a pause of this process is not mistaken for an unresponsive peer.
func (c *clientConn) keepAliveLoop() {
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	var bytesRead uint64
	var quiet int
	asked := false
	for {
		select {
		case <-c.done:
			return
		case <-tick.C:
		}
		if now := c.bytesRead.Load(); now != bytesRead || c.writingLarge.Load() {
			bytesRead, quiet, asked = now, 0, false
			continue
		}
		quiet++
		if asked {
			if quiet >= maxUnansweredTicks {
				c.closeWithError(errors.New("the peer stopped responding"))
				return
			}
			continue
		}
		c.mu.Lock()
		ping := len(c.pending) > 0 || quiet >= idlePingTicks
		c.mu.Unlock()
		if ping {
			c.ping()
			asked, quiet = true, 0
		}
	}
}
