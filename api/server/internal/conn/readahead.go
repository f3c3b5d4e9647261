package conn

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/api/server/spool"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/fault"
)

// stallThreshold is how long a client may stop reading the response before the server starts to spool the rest of the
// request body to disk. Some clients, such as the Python and Java standard libraries, write the whole request before
// reading and would otherwise deadlock.
const stallThreshold = time.Second

// halfDuplexThreshold replaces stallThreshold for a client that has announced this behavior. It is not zero, so that a
// stream that fits in the socket buffers needs no disk.
const halfDuplexThreshold = 10 * time.Millisecond

// fullSpoolTimeout is how long the server waits for a stalled client to read the response after the disk buffer for the
// request body (the spool) has filled up.
const fullSpoolTimeout = 5 * time.Second

// ReadAhead is the request body of a stream. It reads directly from the connection as long as the client keeps reading
// the response. If the client stops reading, the rest of the body is buffered (spooled) on disk and read from there.
//
// The engine repeats its checks for each segment that it processes. Spooling the input, rather than the output, ensures
// that those checks run just before the segment is sent.
type ReadAhead struct {
	Source          io.Reader
	Store           *spool.Store // nil disables read-ahead
	Pool            *quota.Pool
	Owner           quota.Caller
	HalfDuplex      bool                // the client reads nothing until it has sent the whole body
	OnProgress      func()              // called when data arrives from the client
	SetWriteTimeout func(time.Duration) // sets how long the client has to resume reading

	stallTimer *time.Timer
	eof        atomic.Bool // Source returned io.EOF
	full       atomic.Bool

	mu      sync.Mutex
	reading bool // the engine is reading from Source
	closed  bool
	queue   *spool.Queue  // set once the client has stalled
	pumped  chan struct{} // closed when pump has returned
	hold    quota.Hold
}

// EOF reports whether Source has been read to its end.
func (a *ReadAhead) EOF() bool { return a.eof.Load() }

// SetEOF marks the body as fully read. Call it for a request that has no body.
func (a *ReadAhead) SetEOF() { a.eof.Store(true) }

// Full reports whether read-ahead has stopped because its disk buffer is full.
func (a *ReadAhead) Full() bool { return a.full.Load() }

// Read reads from the spool if read-ahead has started, and from Source otherwise.
func (a *ReadAhead) Read(p []byte) (int, error) {
	a.mu.Lock()
	if q := a.queue; q != nil {
		a.mu.Unlock()
		return q.Read(p)
	}
	a.reading = true
	a.mu.Unlock()
	n, err := a.Source.Read(p)
	if errors.Is(err, io.EOF) {
		a.eof.Store(true)
	}
	a.mu.Lock()
	a.reading = false
	a.mu.Unlock()
	return n, err
}

// WatchWrite starts read-ahead if the next write to the client stalls. Call it before the write, and call the returned
// function afterward.
func (a *ReadAhead) WatchWrite() (done func()) {
	if a.Store == nil || a.eof.Load() {
		return func() {}
	}

	threshold := stallThreshold
	if a.HalfDuplex {
		threshold = halfDuplexThreshold
	}

	if a.stallTimer == nil {
		a.stallTimer = time.AfterFunc(threshold, a.start)
	} else {
		a.stallTimer.Reset(threshold)
	}
	return func() { a.stallTimer.Stop() }
}

// start begins spooling the request body to disk. It does nothing if the stalled write to the client has completed in
// the meantime.
func (a *ReadAhead) start() {
	a.mu.Lock()
	if a.reading || a.closed || a.queue != nil || a.eof.Load() {
		a.mu.Unlock()
		return
	}
	_ = a.Pool.Acquire(&a.hold, &a.Owner, 0) // reserving zero bytes cannot fail; the queue resizes the reservation
	q, err := a.Store.Queue(a.hold.Resize)
	if err != nil {
		a.hold.Release()
		a.mu.Unlock()
		return
	}
	a.queue, a.pumped = q, make(chan struct{})
	a.mu.Unlock()
	defer close(a.pumped)
	q.CloseWrite(a.pump(q))
}

// pump copies Source into q and returns the error that stopped it, normally io.EOF.
func (a *ReadAhead) pump(q *spool.Queue) error {
	block := make([]byte, spool.BlockBytes)
	defer clear(block)
	for {
		n, err := a.Source.Read(block)
		a.OnProgress()
		for n > 0 {
			_, full := q.Write(block[:n])
			if full == nil {
				break
			}
			if !errors.Is(full, spool.ErrFull) {
				return full
			}
			a.full.Store(true)
			a.SetWriteTimeout(fullSpoolTimeout)
			if !q.WaitDrained() {
				return ErrStalled
			}
			a.full.Store(false)
			a.OnProgress()
		}
		if errors.Is(err, io.EOF) {
			a.eof.Store(true)
		}
		if err != nil {
			return err
		}
	}
}

// ErrStalled reports that a client keeps sending a stream without reading the response, and there is no more disk space
// to buffer its request body.
var ErrStalled = fault.New(fault.Malformed, "api.stream",
	"the client is sending the stream without reading the response, and the node has no more space to buffer it; "+
		"read while sending, as curl and the CryptoServe SDK do, or send a smaller stream")

// Stop waits for read-ahead to end and releases its disk buffer. It calls the given function to unblock a pending read.
func (a *ReadAhead) Stop(interrupt func()) {
	if a.stallTimer != nil {
		a.stallTimer.Stop()
	}
	a.mu.Lock()
	a.closed = true
	q := a.queue
	a.mu.Unlock()
	if q == nil {
		return
	}
	if !a.eof.Load() {
		interrupt()
	}
	_ = q.Close() // discard the remaining data
	<-a.pumped
	a.hold.Release()
}
