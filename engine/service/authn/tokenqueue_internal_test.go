package authn

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/usecase"
)

// SpendTokenWrites takes the burst of a kind of write, and the turns of the given time after it.
func (s *Service) SpendTokenWrites(c *usecase.Call, subject *rbac.Subject, what string, queued time.Duration) {
	for more := true; more; {
		_, more = s.tokenLogins.Reserve(tokenWriteKey(c, subject, what), tokenWriteRate, queued, s.now())
	}
}

// QueuedTokenWrites returns the length of the queue.
func (s *Service) QueuedTokenWrites() int64 { return s.tokenWaits.Held() }

func TestTokenQueueIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Service{tokenWaits: quota.NewPool(quota.TokenWaits())}
		ctx, cancel := context.WithCancel(t.Context())

		var rejected atomic.Int64
		var waiting sync.WaitGroup
		enqueue := func(application string, logins int64) (queued int64) {
			rejected.Store(0)
			for range logins {
				waiting.Go(func() {
					if !s.waitInQueue(ctx, &rbac.Subject{ID: application, Tenant: application}, time.Second) {
						rejected.Add(1)
					}
				})
			}
			synctest.Wait()
			return logins - rejected.Load()
		}

		if first, second := enqueue("a", 600), enqueue("b", 100); first != 512 || second != 100 {
			t.Errorf("got %d and %d logins in the queue, want 512 and 100", first, second)
		}
		for i := range 100 {
			enqueue(strconv.Itoa(i), 50)
		}
		if got := s.QueuedTokenWrites(); got != s.tokenWaits.Capacity {
			t.Errorf("got %d logins in the queue, want it full", got)
		}

		cancel()
		waiting.Wait()
		if got := s.QueuedTokenWrites(); got != 0 {
			t.Errorf("%d abandoned logins keep their slots", got)
		}
	})
}
