package keyring

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/fault"
)

// slowHSM takes a second for each call.
type slowHSM struct {
	HSM

	mu     sync.Mutex
	served []string
}

func (v *slowHSM) Random(ctx context.Context, _ int) ([]byte, error) {
	v.mu.Lock()
	v.served = append(v.served, quota.CallerOf(ctx).Subject)
	v.mu.Unlock()
	time.Sleep(time.Second)
	return nil, nil
}

// A caller does not wait behind all the queued calls of a busy application.
func TestHSMQueueIsFair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		token := &slowHSM{}
		vault := queuedHSM{token, quota.NewQueue(quota.HSMWork(), 0, 1)}
		var all sync.WaitGroup
		ask := func(who string) {
			all.Go(func() {
				ctx := quota.WithCaller(t.Context(), quota.Caller{Subject: who, Tenant: "tenant of " + who})
				if _, err := vault.Random(ctx, 32); err != nil {
					t.Errorf("%s: %v", who, err)
				}
			})
			synctest.Wait()
		}
		for range 5 {
			ask("greedy")
		}
		ask("modest")
		all.Wait()
		if want := []string{"greedy", "modest", "greedy", "greedy", "greedy", "greedy"}; !slices.Equal(token.served, want) {
			t.Errorf("served %q", token.served)
		}
		late, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := vault.Random(late, 32); fault.Of(err) != fault.Unavailable || len(token.served) != 6 {
			t.Errorf("a caller who has gone: %v", err)
		}
	})
}
