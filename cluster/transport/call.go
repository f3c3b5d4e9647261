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
	// maxCallsPerNode bounds the calls to one node that are under way, and those of one node that run here.
	maxCallsPerNode = 256
	// redialDelay is how long a node that could not be reached is not dialled again: a caller that tries in a loop must not cost a
	// handshake, and the token a signature, each time.
	redialDelay = 100 * time.Millisecond

	watchInterval      = 500 * time.Millisecond
	maxUnansweredTicks = 4  // without a byte after a ping, and the peer is given up
	idlePingTicks      = 30 // between pings while nothing is asked
)

// Call sends a request to a node and returns its answer. ctx bounds it, and the peer learns how long that is. The request must
// not be changed afterwards: when ctx ends early it may still be on its way.
//
// Errors: *RemoteError is the peer's answer; ErrUnreachable says that the request was not sent, with ErrRefused when the nodes do
// not accept each other; ErrInterrupted that it was sent and its outcome is not known; ErrTooLarge. The last three also hold
// ctx's error when that ended it.
func (t *Transport) Call(ctx context.Context, peer Peer, method string, request []byte) ([]byte, error) {
	switch {
	case len(request) > MaxMessageBytes:
		return nil, fmt.Errorf("%s: %w: %d bytes of at most %d", method, ErrTooLarge, len(request), MaxMessageBytes)
	case method == "" || len(method) > maxMethodBytes:
		return nil, fmt.Errorf("a method has 1 to %d bytes, not %d", maxMethodBytes, len(method))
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
		return nil, fmt.Errorf("node %s: %w: %d calls are under way: %w", peer, ErrUnreachable, maxCallsPerNode, ctx.Err())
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
		// A connection that had ended unnoticed: nothing was sent, and a new one may do.
		if !fresh && errors.Is(err, ErrUnreachable) && ctx.Err() == nil && t.ctx.Err() == nil {
			continue
		}
		return response, err
	}
}

// peerLink manages the connection to one node: at most one, dialed on demand by one goroutine for all waiting callers.
type peerLink struct {
	t     *Transport
	peer  Peer
	slots chan struct{}

	mu       sync.Mutex
	client   *clientConn
	dialing  chan struct{} // closed when the dial is over; nil while there is none
	err      error         // of the last dial
	failedAt time.Time
}

// link returns the way to a node. A node that has another address now gets a new one.
func (t *Transport) link(peer Peer) (*peerLink, error) {
	if !validID(peer.ID) || peer.Address == "" {
		return nil, fmt.Errorf("%w: %q is not a node and its address", ErrUnreachable, peer.String())
	}
	if _, ok := t.cfg.Member(peer.ID); !ok {
		return nil, fmt.Errorf("node %s: %w: it is %w", peer, ErrUnreachable, ErrRefused)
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
		l.client.closeWithError(errors.New("the node has another address now"))
	}
}

// get returns the connection; fresh tells that it was dialled for this.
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
		return nil, false, fmt.Errorf("node %s: %w: no connection yet: %w", l.peer, ErrUnreachable, ctx.Err())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return nil, false, l.err
	}
	return l.client, true, nil
}

// dial makes the connection, on the transport's time: who asked first may give up sooner than the others.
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
	pinged  time.Time // of the last ping, guarded by mu
}

// pendingCall is a call that awaits its response.
type pendingCall struct {
	state  atomic.Int32
	began  time.Time
	result chan callResult // one place
}

type callResult struct {
	body []byte
	err  error
}

const (
	stateQueued int32 = iota
	stateSent
	stateAbandoned // before it was sent; it never will be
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
		case a := <-w.result: // the last thing that arrived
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

// noResponseError says what a call without an answer comes to: a request that was not sent by now never will be.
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

// readLoop hands answers to those that wait, until the connection ends.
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
			a.err = fmt.Errorf("node %s: %w: the node gave up: %w", c.conn.node, ErrInterrupted, context.DeadlineExceeded)
		}
	case kindPong:
		c.mu.Lock()
		pinged := c.pinged
		c.mu.Unlock()
		c.t.recordSkew(c.conn.node, clock.wall, time.Since(pinged))
		return nil
	default:
		return fmt.Errorf("%w: kind %d from the side that answers", errFrame, f.kind)
	}
	c.mu.Lock()
	w := c.pending[f.id]
	delete(c.pending, f.id)
	c.mu.Unlock()
	if w == nil { // its caller has gone
		return nil
	}
	c.t.recordSkew(c.conn.node, clock.wall, time.Since(w.began)-clock.elapsed)
	w.result <- a
	return nil
}

// keepAliveLoop gives the connection up when the peer is silent. It counts its own ticks, so that a pause of this process is no
// silence of the peer.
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
				c.closeWithError(errors.New("the node is silent"))
				return
			}
			continue
		}
		c.mu.Lock()
		ping := len(c.pending) > 0 || quiet >= idlePingTicks
		if ping {
			c.pinged = time.Now()
		}
		c.mu.Unlock()
		if ping {
			c.tryEnqueue(outgoingFrame{head: appendHeader(nil, kindPing, 0, 0)})
			asked, quiet = true, 0
		}
	}
}
