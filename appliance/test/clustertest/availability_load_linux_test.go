//go:build availability

package clustertest

import (
	"context"
	"fmt"
	"sync"
	"time"
)

const (
	requestDeadline = 5 * time.Second

	// Requests per second and client.
	decryptRate = 30
	otherRate   = 5
)

// loadClient sends requests at a fixed rate, whether or not earlier ones have returned.
type loadClient struct {
	name string
	rate int
	send func(context.Context) error
	// release, if not nil, is called just before the fault. It lets the client choose its nodes from then on, and
	// reports whether it is on the node that it was started on.
	release func() bool

	mu       sync.Mutex
	requests int
	failures []failedRequest
}

type failedRequest struct {
	sent time.Time
	err  error
}

// startLoad runs clients until stop is called, which waits for the requests in flight.
func startLoad(ctx context.Context, clients ...*loadClient) (stop func()) {
	sending, cancel := context.WithCancel(ctx)

	var running sync.WaitGroup
	for _, c := range clients {
		running.Go(func() {
			interval := time.Second / time.Duration(c.rate)
			for due := time.Now(); sleep(sending, time.Until(due)) == nil; due = due.Add(interval) {
				running.Go(func() { c.request(ctx) })
			}
		})
	}

	return func() {
		cancel()
		running.Wait()
	}
}

func (c *loadClient) request(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, requestDeadline)
	defer cancel()

	sent := time.Now()
	err := c.send(ctx)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests++
	if err != nil {
		c.failures = append(c.failures, failedRequest{sent, err})
	}
}

// checkStart fails unless the client has been served without errors, and by the intended node.
func (c *loadClient) checkStart() error {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch {
	case c.requests == 0:
		return fmt.Errorf("%s got no response before the fault", c.name)
	case len(c.failures) > 0:
		return fmt.Errorf("%s failed before the fault: %w", c.name, c.failures[0].err)
	case c.release != nil && !c.release():
		return fmt.Errorf("%s left its node before the fault", c.name)
	default:
		return nil
	}
}
