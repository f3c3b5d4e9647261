// Package deadline provides timeouts that detect a hang without limiting useful work. A step with its own deadline, such
// as key generation in an HSM, pauses them, and so does a computation over the whole state. I/O that grows with the
// state renews them as it progresses. The callers need not know how long these steps may take.
package deadline

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"
)

type key struct{}

type pausable struct {
	context.Context // the parent
	canceled        context.Context
	timer           *time.Timer
	timeout         time.Duration

	mu     sync.Mutex
	pauses int
	end    time.Time     // valid while pauses is zero
	left   time.Duration // valid otherwise
}

// WithTimeout is like context.WithTimeout, except that Pause stops the clock. Deadline returns the earliest time at
// which the context can expire.
func WithTimeout(parent context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	canceled, cancel := context.WithCancelCause(parent)
	p := &pausable{Context: parent, canceled: canceled, timeout: timeout, end: time.Now().Add(timeout)}
	p.timer = time.AfterFunc(timeout, func() { cancel(context.DeadlineExceeded) })
	return p, func() {
		p.timer.Stop()
		cancel(nil)
	}
}

// Pause stops the clock of every WithTimeout in ctx until resume is called, which must happen once. Pauses may overlap.
// Other deadlines and cancellation still apply.
func Pause(ctx context.Context) (resume func()) {
	p, ok := ctx.Value(key{}).(*pausable)
	if !ok {
		return func() {}
	}
	resumeParent := Pause(p.Context)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pauses == 0 {
		p.timer.Stop()
		p.left = time.Until(p.end)
	}
	p.pauses++
	return func() {
		p.resume()
		resumeParent()
	}
}

// Renew reports progress: every WithTimeout in ctx that has not expired starts again.
func Renew(ctx context.Context) {
	p, ok := ctx.Value(key{}).(*pausable)
	if !ok {
		return
	}
	Renew(p.Context)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.left = p.timeout
	if p.pauses == 0 && p.timer.Stop() {
		p.end = time.Now().Add(p.timeout)
		p.timer.Reset(p.timeout)
	}
}

// Reader returns a reader that calls Renew whenever r returns data.
func Reader(ctx context.Context, r io.Reader) io.Reader {
	return readerFunc(func(p []byte) (int, error) {
		n, err := r.Read(p)
		if n > 0 {
			Renew(ctx)
		}
		return n, err
	})
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func (p *pausable) resume() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pauses--
	if p.pauses == 0 {
		p.end = time.Now().Add(p.left)
		p.timer.Reset(p.left)
	}
}

func (p *pausable) Deadline() (time.Time, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	end := p.end
	if p.pauses > 0 {
		end = time.Now().Add(p.left)
	}
	if outer, ok := p.Context.Deadline(); ok && outer.Before(end) {
		return outer, true
	}
	return end, true
}

func (p *pausable) Done() <-chan struct{} { return p.canceled.Done() }

func (p *pausable) Err() error {
	err := p.canceled.Err()
	if err != nil && errors.Is(context.Cause(p.canceled), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return err
}

// Value bypasses p.canceled, so that derived contexts take their error from Err.
func (p *pausable) Value(k any) any {
	if k == (key{}) {
		return p
	}
	return p.Context.Value(k)
}
