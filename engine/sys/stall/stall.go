// Package stall bounds calls that cannot be canceled, such as system calls on a hung network share. A caller stops
// waiting when its context is canceled or the call is overdue. The call keeps its goroutine and thread until it returns,
// so a Guard limits the number of such calls.
package stall

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Limit is the time after which a call is overdue. Split work that grows with the data into several calls.
	Limit = 30 * time.Second
	// MaxCalls is the number of concurrent calls to one directory. Further callers wait for their turn.
	MaxCalls = 16
	// mountCheckInterval is how often a Guard that is in use looks for a new mount.
	mountCheckInterval = time.Second
	// cleanupWait is how long Session.End waits.
	cleanupWait = 3 * time.Second
)

// ErrNotResponding means that a call has not returned in time. It may still take effect.
var ErrNotResponding = errors.New("not responding")

// Guard runs the calls to one directory, and is safe for concurrent use.
//
// While a call is overdue, others fail immediately. That ends when the call returns, or when the share is unmounted or
// replaced, after which the call may never return.
type Guard struct {
	mountID func() string

	mu      sync.Mutex
	current *mount
	checked time.Time
}

// mount holds the calls that were made to one mounted file system.
type mount struct {
	id      string
	slots   chan struct{} // semaphore
	overdue atomic.Int32
}

var guards sync.Map

// For returns this process's Guard for a directory.
func For(path string) *Guard {
	stored, _ := guards.LoadOrStore(path, &Guard{mountID: func() string { return mountsAbove(path) }})
	guard, _ := stored.(*Guard)
	return guard
}

// Do returns the result of call. If it returns ErrNotResponding or ctx's error instead, call may still be running.
func (g *Guard) Do(ctx context.Context, call func() error) error {
	_, err := g.mount().run(ctx, call)
	return err
}

// Get is like Guard.Do for a call with a result, which must not need to be closed.
func Get[T any](ctx context.Context, g *Guard, call func() (T, error)) (T, error) {
	var result, none T
	err := g.Do(ctx, func() (err error) {
		result, err = call()
		return err
	})
	if err != nil {
		return none, err
	}
	return result, nil
}

// run implements Do. If it stops waiting for the call, it returns a channel that is closed when the call has returned.
func (m *mount) run(ctx context.Context, call func() error) (abandoned <-chan struct{}, _ error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if m.overdue.Load() > 0 {
		return nil, ErrNotResponding
	}
	select {
	case m.slots <- struct{}{}:
	case <-ctx.Done():
		return nil, waitError(ctx)
	case <-time.After(Limit):
		return nil, ErrNotResponding
	}
	var err error
	returned, overdue := make(chan struct{}), make(chan struct{})
	timer := time.AfterFunc(Limit, func() {
		m.overdue.Add(1)
		close(overdue)
	})
	go func() {
		defer close(returned)
		err = call()
		if !timer.Stop() {
			<-overdue
			m.overdue.Add(-1)
		}
		<-m.slots
	}()
	select {
	case <-returned:
		return nil, err
	case <-ctx.Done():
		return returned, waitError(ctx)
	case <-overdue:
		return returned, ErrNotResponding
	}
}

func waitError(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("%w: %w", ErrNotResponding, ctx.Err())
	}
	return ctx.Err()
}

func (g *Guard) mount() *mount {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.current != nil && time.Since(g.checked) < mountCheckInterval {
		return g.current
	}
	g.checked = time.Now()
	if id := g.mountID(); g.current == nil || id != g.current.id {
		g.current = &mount{id: id, slots: make(chan struct{}, MaxCalls)}
	}
	return g.current
}
