package health

import (
	"context"
	"sync"
	"time"
)

const (
	// pollReuse is how long a finished poll serves later callers. Status requests need no login, so this limits the
	// peer RPCs that they can cause.
	pollReuse = 250 * time.Millisecond
	// pollTimeout allows 1.5 s for an unresponsive leader and then 1 s for asking the members directly.
	pollTimeout = 2750 * time.Millisecond
)

// SharedPoll lets concurrent callers share one poll of the cluster's members. The zero value is ready to use.
type SharedPoll struct {
	mu       sync.Mutex
	finished time.Time
}

// Do calls poll with a timeout, unless another call has just finished. If one is running, Do waits for it instead.
func (p *SharedPoll) Do(ctx context.Context, poll func(context.Context)) {
	asked := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if asked.Sub(p.finished) < pollReuse {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	poll(ctx)
	p.finished = time.Now()
}
