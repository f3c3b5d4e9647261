package api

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

// stallThreshold is how long a client may stop reading before the rest of its stream is read ahead. Some clients, such as those of
// Python's and Java's standard libraries, write the whole request before they read: without read-ahead, both sides would wait
// for each other.
const stallThreshold = time.Second

// fullSpoolTimeout is how long such a client has to start reading once there is no room for more.
const fullSpoolTimeout = 5 * time.Second

// ahead is the body of a stream. While the client takes what it gets, reading it is reading from the connection. When it does not, the rest
// is read into a queue on disk, from which the engine goes on: so all that the engine asks before each segment still holds when the segment
// leaves.
type ahead struct {
	source io.Reader
	store  *spool.Store // nil when the server has none
	pool   *quota.Pool
	owner  quota.Caller
	moves  func()              // called when the client sends something
	hurry  func(time.Duration) // gives the client so long to take something

	watch *time.Timer
	ended atomic.Bool // the source was read to its end
	full  atomic.Bool

	mu      sync.Mutex
	reading bool // the engine reads from the source
	over    bool
	queue   *spool.Queue  // once the client has stood still
	pumped  chan struct{} // closed when nothing reads into the queue any more
	hold    quota.Hold
}

// Read reads what comes next, wherever it is.
func (a *ahead) Read(p []byte) (int, error) {
	a.mu.Lock()
	if q := a.queue; q != nil {
		a.mu.Unlock()
		return q.Read(p)
	}
	a.reading = true
	a.mu.Unlock()
	n, err := a.source.Read(p)
	if errors.Is(err, io.EOF) {
		a.ended.Store(true)
	}
	a.mu.Lock()
	a.reading = false
	a.mu.Unlock()
	return n, err
}

// writing has the body read ahead if a write to the client, which begins now, takes long. The caller calls the result after it.
func (a *ahead) writing() (done func()) {
	if a.store == nil || a.ended.Load() {
		return func() {}
	}
	if a.watch == nil {
		a.watch = time.AfterFunc(stallThreshold, a.begin)
	} else {
		a.watch.Reset(stallThreshold)
	}
	return func() { a.watch.Stop() }
}

// begin reads ahead, unless the write has ended by now.
func (a *ahead) begin() {
	a.mu.Lock()
	if a.reading || a.over || a.queue != nil || a.ended.Load() {
		a.mu.Unlock()
		return
	}
	_ = a.pool.Take(&a.hold, &a.owner, 0) // nothing is always free; what it holds grows with the queue
	q, err := a.store.Queue(a.hold.Resize)
	if err != nil {
		a.hold.Give()
		a.mu.Unlock()
		return
	}
	a.queue, a.pumped = q, make(chan struct{})
	a.mu.Unlock()
	defer close(a.pumped)
	q.End(a.pump(q))
}

// pump reads the source to its end and returns why it stopped.
func (a *ahead) pump(q *spool.Queue) error {
	block := make([]byte, spool.BlockBytes)
	defer clear(block)
	for {
		n, err := a.source.Read(block)
		a.moves()
		for n > 0 {
			_, full := q.Write(block[:n])
			if full == nil {
				break
			}
			if !errors.Is(full, spool.ErrFull) {
				return full
			}
			a.full.Store(true)
			a.hurry(fullSpoolTimeout)
			if !q.Drained() {
				return errStoodStill
			}
			a.full.Store(false)
			a.moves()
		}
		if errors.Is(err, io.EOF) {
			a.ended.Store(true)
		}
		if err != nil {
			return err
		}
	}
}

var errStoodStill = fault.New(fault.Malformed, "api.stream", "the client sends its whole stream before it takes any of the answer, "+
	"and the node has no room for so much: read while you send, as curl and this product's SDK do, or send less at once")

// end waits until nothing reads from the connection any more and gives back what the body holds. interrupt ends a read that waits.
func (a *ahead) end(interrupt func()) {
	if a.watch != nil {
		a.watch.Stop()
	}
	a.mu.Lock()
	a.over = true
	q := a.queue
	a.mu.Unlock()
	if q == nil {
		return
	}
	if !a.ended.Load() {
		interrupt()
	}
	_ = q.Close() // nobody needs what is left
	<-a.pumped
	a.hold.Give()
}
