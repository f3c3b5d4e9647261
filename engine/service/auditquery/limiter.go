package auditquery

import (
	"context"
	"time"

	"cryptoserve/engine/usecase"
)

// searchLimiter limits concurrent audit searches to one per caller and maxSearches in total.
type searchLimiter struct {
	bySubject *usecase.KeyedLock
	running   chan struct{} // semaphore with one slot per search
	timeout   time.Duration // of one search
}

func newSearchLimiter(timeout time.Duration) searchLimiter {
	return searchLimiter{bySubject: usecase.NewKeyedLock(), running: make(chan struct{}, maxSearches), timeout: timeout}
}

// begin acquires a search slot. It waits for one rather than failing immediately, because a user may request
// the next page before the previous one has arrived. The returned context carries the search deadline. The caller must
// call the returned function when the search has finished.
func (s *searchLimiter) begin(ctx context.Context, subject string) (searching context.Context, done func(), err error) {
	wait := s.timeout + searchWaitMargin
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	unlock, ok := s.bySubject.Lock(waiting, subject, wait)
	if !ok {
		return nil, nil, errSearchInProgress
	}
	select {
	case s.running <- struct{}{}:
		searching, end := context.WithTimeout(ctx, s.timeout)
		return searching, func() {
			end()
			<-s.running
			unlock()
		}, nil
	case <-waiting.Done():
		unlock()
		return nil, nil, errTooManySearches
	}
}
