package keyuse

import (
	"context"
	"runtime"
	"time"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/usecase"
)

const (
	// searchTurn is the time after which a search lets other requests run. Batches are measured in time because an
	// attempt can take a microsecond or, for a large message, many milliseconds.
	searchTurn = time.Millisecond
	// searchTimeout ends a search while its client is still waiting for the response.
	searchTimeout = 20 * time.Second
)

var errSearchTimeout = fault.New(fault.Unavailable, "engine.key", "the request was canceled or timed out")

// newSearchQueue returns the queue that limits searches of older key versions to half of the CPUs.
func newSearchQueue() *quota.Queue {
	return quota.NewQueue(quota.VersionSearches(), 0, int64(max(1, runtime.GOMAXPROCS(0)/2)))
}

// searchPacer divides the attempts of one search into turns. Its user must call end.
type searchPacer struct {
	queue                  *quota.Queue
	deadline, turnDeadline time.Time
	leave                  func()
	endTurn                func() // nil between turns
}

func (s *Service) newSearchPacer(ctx context.Context) *searchPacer {
	return &searchPacer{
		queue:    s.searches,
		deadline: time.Now().Add(s.base.Timeout(searchTimeout)),
		leave:    s.searches.Join(quota.CallerOf(ctx)),
	}
}

// step must precede each attempt. An attempt in an HSM takes its turn in that HSM's queue instead, so that waiting for
// the device does not delay the searches on the host.
func (p *searchPacer) step(ctx context.Context, inHSM bool) (err error) {
	now := time.Now()
	if ctx.Err() != nil || now.After(p.deadline) {
		return errSearchTimeout
	}
	if inHSM {
		p.pause()
		return nil
	}
	if p.endTurn != nil && now.Before(p.turnDeadline) {
		return nil
	}

	p.pause()
	runtime.Gosched() // a free turn is granted without blocking, even if other requests are waiting for this CPU

	p.endTurn, err = usecase.AwaitTurn(ctx, p.queue)
	p.turnDeadline = time.Now().Add(searchTurn)
	return err
}

func (p *searchPacer) pause() {
	if p.endTurn != nil {
		p.endTurn()
		p.endTurn = nil
	}
}

func (p *searchPacer) end() {
	p.pause()
	p.leave()
}
