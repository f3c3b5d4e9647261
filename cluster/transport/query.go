package transport

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	// silenceInterval is how often a waiting query checks the peer. It is also the minimum wait, in which a peer that
	// was silent can show that it has returned.
	silenceInterval = 100 * time.Millisecond
	// silenceLimit is how long a peer may leave a ping or a dial unanswered. With the two checks that precede the ping,
	// queries wait 1.5 s.
	silenceLimit = 1300 * time.Millisecond
	// silenceMemory is the longest pause between queries that continue one wait.
	silenceMemory = 2 * time.Second
)

var errSilent = errors.New("the peer does not respond")

// Query is like Call for a request that changes nothing. It fails with ErrUnreachable once the peer has sent nothing for
// 1.5 s, as when its process is frozen or packets are dropped. Concurrent and consecutive queries share that time, so an
// operation that asks a silent peer repeatedly waits only once. A peer that is merely slow still responds to pings, and
// has until ctx is canceled.
func (t *Transport) Query(ctx context.Context, peer Peer, method string, request []byte) ([]byte, error) {
	l, err := t.link(peer)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", method, err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go l.cancelIfSilent(ctx, cancel)
	response, err := t.Call(ctx, peer, method, request)
	if err != nil && errors.Is(context.Cause(ctx), errSilent) {
		return nil, fmt.Errorf("%s: node %s: %w: %w", method, peer, ErrUnreachable, errSilent)
	}
	return response, err
}

func (l *peerLink) cancelIfSilent(ctx context.Context, cancel context.CancelCauseFunc) {
	tick := time.NewTicker(silenceInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		l.mu.Lock()
		heard := traffic{conn: l.client}
		l.mu.Unlock()
		if heard.conn != nil {
			heard.bytes = heard.conn.bytesRead.Load()
		}
		switch ping, silent := l.silence.observe(heard, time.Now()); {
		case silent:
			cancel(errSilent)
		case ping && heard.conn != nil:
			heard.conn.ping()
		}
	}
}

// ping asks the peer for a sign of life.
func (c *clientConn) ping() {
	c.mu.Lock()
	c.pinged = time.Now()
	c.mu.Unlock()
	c.tryEnqueue(outgoingFrame{head: appendHeader(nil, kindPing, 0, 0)})
}

// traffic is what a peer has sent so far. It changes with every byte and every new connection.
type traffic struct {
	conn  *clientConn
	bytes uint64
}

// silence tracks how long queries have waited for a peer. The zero value is ready to use.
type silence struct {
	mu      sync.Mutex
	heard   traffic
	checked time.Time
	pinged  time.Time // zero until the peer is pinged, and again when it has sent something
}

// observe reports whether the peer must be pinged now, and whether it is silent.
func (s *silence) observe(heard traffic, now time.Time) (ping, silent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	restart := heard != s.heard || now.Sub(s.checked) > silenceMemory
	s.heard, s.checked = heard, now
	switch {
	case restart:
		s.pinged = time.Time{}
		return false, false
	case s.pinged.IsZero():
		s.pinged = now
		return true, false
	default:
		return false, now.Sub(s.pinged) >= silenceLimit
	}
}
