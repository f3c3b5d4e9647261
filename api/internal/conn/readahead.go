package conn

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/api/spool"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/fault"
)

// stallThreshold is how long a client may stop reading before the rest of its stream is read ahead. Some clients, such
// as those of Python's and Java's standard libraries, write the whole request before they read: without read-ahead,
// both sides would wait for each other.
const stallThreshold = time.Second

// fullSpoolTimeout is how long a stalled client has to start reading once the spool is full.
const fullSpoolTimeout = 5 * time.Second

// ReadAhead is the request body of a stream. While the client takes what it gets, reading it is reading from the
// connection. When it does not, the rest is read into a queue on disk, from which the engine goes on: so all that the
// engine asks before each segment still holds when the segment leaves.
type ReadAhead struct {
	Source          io.Reader
	Store           *spool.Store // nil when the server has none
	Pool            *quota.Pool
	Owner           quota.Caller
	OnProgress      func()              // called when the client sends something
	SetWriteTimeout func(time.Duration) // gives the client so long to take something

	stallTimer *time.Timer
	eof        atomic.Bool // the source was read to its end
	full       atomic.Bool

	mu      sync.Mutex
	reading bool // the engine reads from the source
	closed  bool
	queue   *spool.Queue  // once the client has stood still
	pumped  chan struct{} // closed when nothing reads into the queue any more
	hold    quota.Hold
}

// EOF reports whether Source has been read to its end.
func (a *ReadAhead) EOF() bool { return a.eof.Load() }

// SetEOF marks the body as fully read. It is for requests that have none.
func (a *ReadAhead) SetEOF() { a.eof.Store(true) }

// Full reports whether reading ahead has stopped because the spool has no space.
func (a *ReadAhead) Full() bool { return a.full.Load() }

// Read reads what comes next, wherever it is.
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

// WatchWrite starts reading ahead if the write to the client that begins now stalls. The caller calls the result after
// it.
func (a *ReadAhead) WatchWrite() (done func()) {
	if a.Store == nil || a.eof.Load() {
		return func() {}
	}
	if a.stallTimer == nil {
		a.stallTimer = time.AfterFunc(stallThreshold, a.start)
	} else {
		a.stallTimer.Reset(stallThreshold)
	}
	return func() { a.stallTimer.Stop() }
}

// start begins reading ahead, unless the write has finished in the meantime.
func (a *ReadAhead) start() {
	a.mu.Lock()
	if a.reading || a.closed || a.queue != nil || a.eof.Load() {
		a.mu.Unlock()
		return
	}
	_ = a.Pool.Acquire(&a.hold, &a.Owner, 0) // nothing is always free; what it holds grows with the queue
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

// pump reads the source to its end and returns why it stopped.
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

// ErrStalled is the error for a client that does not read its response although the spool is full.
var ErrStalled = fault.New(fault.Malformed, "api.stream",
	"the client sends its whole stream before it takes any of the answer, and the node has no room for so much: "+
		"read while you send, as curl and this product's SDK do, or send less at once")

// Stop waits until nothing reads from the connection, and releases the spool. interrupt ends a read that waits.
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
	_ = q.Close() // nobody needs what is left
	<-a.pumped
	a.hold.Release()
}
