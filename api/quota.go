package api

import (
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"cryptoserve/engine/access/quota"
)

// countedBytes is the largest body that is part of what each request holds, quota.RequestBytes. Larger ones are counted as they
// arrive.
const countedBytes = 8 << 10

// enter counts the request, once it is known who makes it and before its body is read.
func (x *exchange) enter() error {
	who := x.call.Caller()
	return x.server.memory.Take(&x.hold, &who, quota.RequestBytes)
}

// takeStream takes one of the places for streams, until release is called.
func (x *exchange) takeStream() (release func(), err error) {
	place, who := new(quota.Hold), x.call.Caller()
	if err := x.server.streams.Take(place, &who, 1); err != nil {
		return nil, err
	}
	return place.Give, nil
}

// holdBody makes sure that the exchange may keep so many bytes of a body.
func (x *exchange) holdBody(n int64) error {
	if n <= max(countedBytes, x.counted) {
		return nil
	}
	if err := x.hold.Resize(quota.RequestBytes + n); err != nil {
		return err
	}
	x.counted = n
	return nil
}

// cutter ends a request from outside that waits for its client: only the request, as an HTTP/2 connection may have good ones too.
type cutter struct {
	mu      sync.Mutex
	control *http.ResponseController // nil when the request has ended
	writes  bool
}

// cut has what reads or writes end with an error.
func (c *cutter) cut() {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch past := time.Unix(1, 0); {
	case c.control == nil:
	case c.writes:
		_ = c.control.SetWriteDeadline(past)
	default:
		_ = c.control.SetReadDeadline(past)
	}
}

// awaitClient says that the client is to send or to take something. While others need the room, it must not stand still.
func (x *exchange) awaitClient(writes bool) {
	x.endTurn()
	if x.cutter == nil {
		x.cutter = &cutter{control: http.NewResponseController(x.w)}
		x.hold.End = x.cutter.cut
	}
	x.cutter.mu.Lock()
	x.cutter.writes = writes
	x.cutter.mu.Unlock()
	x.hold.Waiting()
}

// busy says whether the node works for the request now, so that its connection does not count as idle.
func (x *exchange) busy(now bool) {
	c, _ := x.r.Context().Value(connKey{}).(*conn)
	if c == nil || now == x.inUse {
		return
	}
	x.inUse = now
	if now {
		c.work(1)
	} else {
		c.work(-1)
	}
}

// leave gives back what the request holds.
func (x *exchange) leave() {
	x.hold.Give()
	if x.cutter != nil {
		x.cutter.mu.Lock()
		x.cutter.control = nil
		x.cutter.mu.Unlock()
	}
	x.hold.End, x.cutter, x.counted = nil, nil, 0
}

// readAsItComes reads a body of length bytes, or of an unknown number when length is negative, and takes room for it as it arrives:
// for four times of what is there.
func (x *exchange) readAsItComes(length, limit int64) error {
	x.awaitClient(false)
	defer x.hold.Working()
	most := length
	if length < 0 {
		most = limit + 1 // one more tells that there is more
	}
	x.body = grow(x.body, 0)
	for room := int64(countedBytes); int64(len(x.body)) != length; {
		if int64(len(x.body)) == room {
			room *= 4
		}
		room = min(room, most)
		if err := x.holdBody(room); err != nil {
			return err
		}
		if before := x.body; int(room) > cap(before) {
			x.body = extend(before, int(room)-len(before))
			poolable(before)
		}
		n, err := x.r.Body.Read(x.body[len(x.body):room])
		x.hold.Moved(n)
		x.body = x.body[:len(x.body)+n]
		switch {
		case int64(len(x.body)) > limit:
			return tooLarge(limit)
		case errors.Is(err, io.EOF) && length < 0:
			return nil
		case errors.Is(err, io.EOF) && int64(len(x.body)) < length:
			return io.ErrUnexpectedEOF
		case err != nil && !errors.Is(err, io.EOF):
			if ended := x.hold.Err(); ended != nil {
				return ended
			}
			return err
		}
	}
	return nil
}

// checkHeaders refuses a request line and headers that are too large together.
func (x *exchange) checkHeaders() error {
	if !x.route.audited() { // a probe looks at none
		return nil
	}
	n := len(x.r.RequestURI)
	for name, values := range x.r.Header {
		for _, v := range values {
			n += len(name) + len(v) + len(": \r\n")
		}
	}
	if n > x.server.config.Limits.HeaderBytes {
		return errHeaders
	}
	return nil
}

// piece is how much of an answer is written at once, so that it shows how the client gets on.
const piece = 64 << 10

// unreadBytes is what net/http buffers of the bodies of an HTTP/2 connection while nobody reads them.
const unreadBytes = 1 << 20

// write writes the answer's body. What the client takes late is counted until it has it.
//
// HTTP/1.1 has one answer at a time for each connection, and a small one is in the buffers that the connection has anyway. Of HTTP/2
// net/http would write the end of the answer when nothing counts the request any more.
func (x *exchange) write() error {
	if x.r.ProtoMajor == 1 && len(x.out) <= countedBytes {
		_, err := x.w.Write(x.out)
		return err
	}
	if err := x.holdAnswer(); err != nil {
		x.answered = true
		panic(http.ErrAbortHandler)
	}
	x.awaitClient(true)
	for rest := x.out; len(rest) > 0; {
		n, err := x.w.Write(rest[:min(piece, len(rest))])
		x.hold.Moved(n)
		if err != nil {
			return err
		}
		rest = rest[n:]
	}
	if err := http.NewResponseController(x.w).Flush(); !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	return nil
}

// holdAnswer counts an answer in the place of the body that it came from, which a slow client does not keep.
func (x *exchange) holdAnswer() error {
	if !x.hold.Taken() { // refused before it was counted, or a probe
		if err := x.enter(); err != nil && len(x.out) <= countedBytes {
			who := x.call.Caller()
			return x.server.refused.Take(&x.hold, &who, 1) // so that the caller gets the error
		} else if err != nil {
			return err
		}
	}
	if cap(x.body) > largestOwn {
		clear(x.body)
		x.body = poolable(x.body)
	}
	n := int64(0)
	if len(x.out) > countedBytes && !x.shared {
		n = int64(len(x.out))
	}
	if x.unread && x.r.ProtoMajor > 1 {
		n += unreadBytes
	}
	if n == x.counted {
		return nil
	}
	x.counted = n
	if err := x.hold.Resize(quota.RequestBytes + n); err != nil && x.call.Receipt.Sequence == 0 {
		return err
	}
	return nil // what was done is answered: only what comes next has to wait
}
