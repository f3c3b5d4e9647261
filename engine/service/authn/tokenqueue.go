package authn

import (
	"context"
	"time"

	"cryptoserve/engine/access/limit"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/sys/deadline"
	"cryptoserve/engine/usecase"
)

// tokenWriteRate applies to each kind of write that an application causes with its tokens, per client network.
var tokenWriteRate = limit.Rate{PerSecond: 20, Burst: 500}

// longestTokenWait leaves time to commit within the 30 s for which most clients wait.
const longestTokenWait = 25 * time.Second

func tokenWriteKey(c *usecase.Call, subject *rbac.Subject, what string) string {
	return what + " " + quota.NetworkOf(c.Source) + " " + subject.ID
}

// limitTokenWrites rejects a write that exceeds tokenWriteRate. what is the plural name of its kind.
func (s *Service) limitTokenWrites(c *usecase.Call, what string) error {
	if retry, ok := s.tokenLogins.Allow(tokenWriteKey(c, c.Subject, what), tokenWriteRate, 1, s.now()); !ok {
		return usecase.RateLimitError(what, retry)
	}
	return nil
}

// awaitTokenWrite is like limitTokenWrites, but delays the write, and rejects it only if the queue is full. The subject
// must have been verified. After a wait, it must be verified again.
func (s *Service) awaitTokenWrite(
	ctx context.Context, c *usecase.Call, subject *rbac.Subject, what string,
) (waited bool, err error) {
	key := tokenWriteKey(c, subject, what)
	wait, ok := s.tokenLogins.Reserve(key, tokenWriteRate, longestTokenWait, s.now())
	switch {
	case !ok:
		return false, usecase.RateLimitError(what, time.Second)
	case wait == 0:
		return false, nil
	}

	if !s.waitInQueue(ctx, subject, wait) {
		s.tokenLogins.Return(key, 1, s.now())
		return false, usecase.RateLimitError(what, time.Second)
	}
	return true, s.base.RequireNewLease(c)
}

// waitInQueue returns false if the queue has no slot for the subject, or if the client has left.
func (s *Service) waitInQueue(ctx context.Context, subject *rbac.Subject, wait time.Duration) bool {
	var slot quota.Hold
	caller := quota.Caller{Subject: subject.ID, Creator: subject.Creator, Tenant: subject.Tenant}
	if s.tokenWaits.Acquire(&slot, &caller, 1) != nil {
		return false
	}
	defer slot.Release()

	resume := deadline.Pause(ctx)
	defer resume()

	select {
	case <-time.After(wait):
		return true
	case <-ctx.Done():
		return false
	}
}
