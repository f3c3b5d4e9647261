package server

import (
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/server/internal/conn"
	"cryptoserve/api/server/internal/problem"
	"cryptoserve/api/server/vault"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/audit"
)

// baseBodyBytes is the largest request body that needs no extra memory quota, because it fits in the fixed per-request
// reservation (quota.RequestBytes). A larger body is charged to the caller's quota as it arrives.
const baseBodyBytes = 8 << 10

// reserveRequest charges the fixed per-request memory, quota.RequestBytes, to the caller's quota. It runs after
// authentication and before the body is read.
func (x *exchange) reserveRequest() error {
	if x.reservation.Acquired() {
		return nil
	}
	caller := x.call.Caller()
	return x.server.memory.Acquire(&x.reservation, &caller, quota.RequestBytes)
}

// acquireStreamSlot reserves one of the slots that limit concurrent streams. Call the returned function to release it.
func (x *exchange) acquireStreamSlot() (release func(), err error) {
	place, caller := new(quota.Hold), x.call.Caller()
	if err := x.server.streams.Acquire(place, &caller, 1); err != nil {
		return nil, err
	}
	return place.Release, nil
}

// reserveBody reserves memory for n bytes of a body.
func (x *exchange) reserveBody(n int64) error {
	if n <= max(baseBodyBytes, x.reservedBytes) {
		return nil
	}
	if err := x.reservation.Resize(quota.RequestBytes + n); err != nil {
		return err
	}
	x.reservedBytes = n
	return nil
}

// reserveResult reserves memory for n bytes of a response that is being built.
func (x *exchange) reserveResult(n int) error { return x.withhold(x.reserveBody(int64(n))) }

// withhold returns the quota error for a response whose operation has already run, and has the rejection audited as
// well. It returns nil after a write, whose client must learn the result.
func (x *exchange) withhold(err error) error {
	if err == nil || x.call.MayHaveCommitted {
		return nil
	}
	x.call.Receipt = audit.Receipt{}
	return err
}

// completeResult follows every successful handler. It sends the rest of a long list. Any other large response to a read
// must fit the caller's memory quota, whichever handler built it.
func (x *exchange) completeResult() error {
	switch r := x.route; {
	case x.listStarted:
		return x.flushList()
	case len(x.out) <= baseBodyBytes || x.outShared || !r.audited() || r.method != http.MethodGet && r.method != vault.MethodList:
		return nil
	}
	// A request on its own always has room for the largest body.
	err := x.reserveResult(min(len(x.out), int(x.server.config.Limits.CryptoBodyBytes)))
	if err != nil && x.route.secretResponse {
		clear(x.out)
	}
	return err
}

// interrupter lets another goroutine abort a request that is blocked on its client. It does not close the connection,
// because an HTTP/2 connection may also carry healthy requests.
type interrupter struct {
	mu      sync.Mutex
	control *http.ResponseController // nil when the request has ended
	writing bool
}

// interrupt makes a pending read or write fail.
func (c *interrupter) interrupt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch past := time.Unix(1, 0); {
	case c.control == nil:
	case c.writing:
		_ = c.control.SetWriteDeadline(past)
	default:
		_ = c.control.SetReadDeadline(past)
	}
}

// awaitClient marks the request as waiting for the client. The argument is true if the server is writing to the client
// and false if it is reading. A request that stalls in this state can be evicted under memory pressure.
func (x *exchange) awaitClient(writes bool) {
	x.releaseAnonymousSlot()
	if x.interrupter == nil {
		x.interrupter = &interrupter{control: http.NewResponseController(x.w)}
		x.reservation.Evict = x.interrupter.interrupt
	}
	x.interrupter.mu.Lock()
	x.interrupter.writing = writes
	x.interrupter.mu.Unlock()
	x.reservation.Waiting()
}

// setBusy records whether the node is working on the request. A connection with a busy request does not count as idle.
func (x *exchange) setBusy(now bool) {
	c := conn.FromContext(x.r.Context())
	if c == nil || now == x.connBusy {
		return
	}
	x.connBusy = now
	if now {
		c.AddBusy(1)
	} else {
		c.AddBusy(-1)
	}
}

// releaseReservation releases the memory that the request has reserved.
func (x *exchange) releaseReservation() {
	x.reservation.Release()
	if x.interrupter != nil {
		x.interrupter.mu.Lock()
		x.interrupter.control = nil
		x.interrupter.mu.Unlock()
	}
	x.reservation.Evict, x.interrupter, x.reservedBytes = nil, nil, 0
}

// readBodyIncrementally reads a request body of the given length. A negative length means unknown. It reserves memory
// quota as the data arrives, and never reserves more than four times the amount received so far.
func (x *exchange) readBodyIncrementally(length, limit int64) error {
	x.awaitClient(false)
	defer x.reservation.Working()
	maxBytes := length
	if length < 0 {
		maxBytes = limit + 1 // the extra byte detects an oversized body
	}
	x.body = codec.Grow(x.body, 0)
	for room := int64(baseBodyBytes); int64(len(x.body)) != length; {
		if int64(len(x.body)) == room {
			room *= 4
		}
		room = min(room, maxBytes)
		if err := x.reserveBody(room); err != nil {
			return err
		}
		if before := x.body; int(room) > cap(before) {
			x.body = codec.Extend(before, int(room)-len(before))
			codec.Recycle(before)
		}
		n, err := x.r.Body.Read(x.body[len(x.body):room])
		x.reservation.Transferred(n)
		x.body = x.body[:len(x.body)+n]
		switch {
		case int64(len(x.body)) > limit:
			return codec.BodyTooLarge(limit)
		case errors.Is(err, io.EOF) && length < 0:
			return nil
		case errors.Is(err, io.EOF) && int64(len(x.body)) < length:
			return io.ErrUnexpectedEOF
		case err != nil && !errors.Is(err, io.EOF):
			if ended := x.reservation.Err(); ended != nil {
				return ended
			}
			return err
		}
	}
	return nil
}

// checkHeaderSize rejects a request whose request line and headers together exceed the limit.
func (x *exchange) checkHeaderSize() error {
	if !x.route.audited() { // health probes ignore headers
		return nil
	}
	n := len(x.r.RequestURI)
	for name, values := range x.r.Header {
		for _, v := range values {
			n += len(name) + len(v) + len(": \r\n")
		}
	}
	if n > x.server.config.Limits.HeaderBytes {
		return problem.ErrHeadersTooLarge
	}
	return nil
}

// writeChunkBytes is the chunk size for writing a large response. Each completed chunk shows progress, so a slow client
// is not mistaken for a stalled one.
const writeChunkBytes = 64 << 10

// http2ConnBufferBytes is the amount of unread request body data that the server buffers per HTTP/2 connection.
const http2ConnBufferBytes = 1 << 20

// writeBody writes the response body, which counts against the caller's memory quota until it has been sent.
//
// Small HTTP/1.1 responses are not charged, because a connection has only one response at a time and a small one fits
// in the connection's buffers. Other responses are flushed before returning, because net/http would otherwise still
// hold part of the body after the quota has been released.
func (x *exchange) writeBody() error {
	if x.r.ProtoMajor == 1 && len(x.out) <= baseBodyBytes {
		_, err := x.w.Write(x.out)
		return err
	}
	if err := x.reserveResponse(); err != nil {
		x.responded = true
		panic(http.ErrAbortHandler)
	}
	x.awaitClient(true)
	for rest := x.out; len(rest) > 0; {
		n, err := x.w.Write(rest[:min(writeChunkBytes, len(rest))])
		x.reservation.Transferred(n)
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

// reserveResponse releases the memory quota reserved for the request body and reserves quota for the response instead,
// so that a slow client does not hold both.
func (x *exchange) reserveResponse() error {
	if !x.reservation.Acquired() { // rejected before reserving memory, or a health probe
		if err := x.reserveRequest(); err != nil && len(x.out) <= baseBodyBytes {
			caller := x.call.Caller()
			return x.server.errorResponses.Acquire(&x.reservation, &caller, 1) // a separate pool lets the error reach the caller
		} else if err != nil {
			return err
		}
	}
	if x.reusable && x.reservedBytes > 0 { // the request was large, and the quota no longer covers its buffers
		x.releaseInputs()
	}
	n := int64(0)
	if len(x.out) > baseBodyBytes && !x.outShared {
		n = int64(len(x.out))
	}
	if x.bodyUnread && x.r.ProtoMajor > 1 {
		n += http2ConnBufferBytes
	}
	if n == x.reservedBytes {
		return nil
	}
	x.reservedBytes = n
	if err := x.reservation.Resize(quota.RequestBytes + n); err != nil && x.call.Receipt.Sequence == 0 {
		return err
	}
	return nil // the operation has already run, so respond even if over quota
}
