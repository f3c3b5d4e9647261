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
	// MaxCalls is the number of concurrent calls to one place. Further callers wait for their turn.
	MaxCalls = 16
	// maxRunning also counts the calls of past outages. A share may answer some calls from a cache while others hang.
	maxRunning = 4 * MaxCalls
	// cleanupWait is how long Session.End waits.
	cleanupWait = 3 * time.Second
)

// ErrNotResponding means that a call has not returned in time. It may still take effect.
var ErrNotResponding = errors.New("not responding")

// Guard runs the calls to one place, and is safe for concurrent use.
//
// While a call is overdue, others fail immediately. A call to a share that has since been replaced never returns, so one
// call is admitted as a probe whenever the outage has doubled in length. Any call that returns ends the outage.
type Guard struct {
	running atomic.Int32

	mu sync.Mutex
	// slots has an element for each call that is running, apart from those of an outage that has ended.
	slots chan struct{}
	// hungSince is the start of the first overdue call, or zero if there is no outage.
	hungSince, nextProbe time.Time
}

var guards sync.Map

// For returns this process's Guard for a place, such as a directory's path.
func For(place string) *Guard {
	stored, _ := guards.LoadOrStore(place, newGuard())
	guard, _ := stored.(*Guard)
	return guard
}

func newGuard() *Guard { return &Guard{slots: make(chan struct{}, MaxCalls)} }

// Do returns the result of call. If it returns ErrNotResponding or ctx's error instead, call may still be running.
func (g *Guard) Do(ctx context.Context, call func() error) error {
	_, err := g.run(ctx, call)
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
func (g *Guard) run(ctx context.Context, call func() error) (abandoned <-chan struct{}, _ error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	slots, admitted := g.admit()
	if !admitted {
		return nil, ErrNotResponding
	}
	select {
	case slots <- struct{}{}:
	case <-ctx.Done():
		return nil, waitError(ctx)
	case <-time.After(Limit):
		return nil, ErrNotResponding
	}
	var err error
	returned, overdue, began := make(chan struct{}), make(chan struct{}), time.Now()
	timer := time.AfterFunc(Limit, func() {
		g.beginOutage(began, returned)
		close(overdue)
	})
	g.running.Add(1)
	go func() {
		err = call()
		timer.Stop()
		g.running.Add(-1)
		<-slots
		g.endOutage(returned)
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

// admit returns the semaphore for a new call, unless there is an outage and no probe is due.
func (g *Guard) admit() (slots chan struct{}, admitted bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	switch {
	case g.running.Load() >= maxRunning:
		return nil, false
	case g.hungSince.IsZero():
		return g.slots, true
	case now.Before(g.nextProbe):
		return nil, false
	}
	g.nextProbe = now.Add(now.Sub(g.hungSince))
	return make(chan struct{}, 1), true
}

func (g *Guard) beginOutage(began time.Time, returned <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	select {
	case <-returned:
	default:
		if g.hungSince.IsZero() {
			g.hungSince, g.nextProbe = began, began.Add(2*Limit)
		}
	}
}

func (g *Guard) endOutage(returned chan<- struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.hungSince.IsZero() {
		g.hungSince, g.slots = time.Time{}, make(chan struct{}, MaxCalls)
	}
	close(returned)
}
