package auditquery

import (
	"context"

	"cryptoserve/engine/usecase"
)

// searchLimiter allows one search per subject and maxSearches in total.
type searchLimiter struct {
	bySubject *usecase.KeyedLock
	running   chan struct{} // a place for each
}

func newSearchLimiter() searchLimiter {
	return searchLimiter{bySubject: usecase.NewKeyedLock(), running: make(chan struct{}, maxSearches)}
}

// begin waits for the turn of a subject, for a while: a person who goes on to the next page before the last one has
// come is no harm. The search has the time of the context that it returns, and ends with a call of done.
func (s *searchLimiter) begin(ctx context.Context, subject string) (searching context.Context, done func(), err error) {
	waiting, cancel := context.WithTimeout(ctx, searchWait)
	defer cancel()
	unlock, ok := s.bySubject.Lock(waiting, subject, searchWait)
	if !ok {
		return nil, nil, errSearchInProgress
	}
	select {
	case s.running <- struct{}{}:
		searching, end := context.WithTimeout(ctx, searchTimeout)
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
