package sdk

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestWaitingCallsEndWithinTheTimeout covers the calls that wait for another call's request, with a silent node.
func TestWaitingCallsEndWithinTheTimeout(t *testing.T) {
	for name, call := range map[string]func(*App, context.Context, string, []byte, ...Option) ([]byte, error){
		"coalesced": (*App).Encrypt, "message key": (*App).Seal,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				app := (&echoNode{hold: true}).open(t, true)
				var callers sync.WaitGroup
				start := func(ctx context.Context, limit time.Duration) {
					callers.Go(func() {
						began := time.Now()
						if _, err := call(app, ctx, "c", []byte("p")); err == nil || time.Since(began) > limit {
							t.Errorf("got %v after %v, want an error within %v", err, time.Since(began), limit)
						}
					})
					time.Sleep(time.Second)
				}

				for range 10 {
					start(t.Context(), 30*time.Second)
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				start(ctx, time.Second)

				callers.Wait()
				synctest.Wait()
				if lanes := len(app.coalescer.lanes); lanes != 0 {
					t.Errorf("%d lanes were left", lanes)
				}
			})
		})
	}
}

func TestCanceledKeyRequestDoesNotFailItsWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &echoNode{hold: true}
		app := node.open(t, false)
		seal := func(ctx context.Context) chan error {
			result := make(chan error, 1)
			go func() {
				_, err := app.Seal(ctx, "c", []byte("p"))
				result <- err
			}()
			synctest.Wait()
			return result
		}

		ctx, cancel := context.WithCancel(t.Context())
		first, second := seal(ctx), seal(t.Context())

		node.mu.Lock()
		node.hold = false
		node.mu.Unlock()
		cancel()

		if first, second := <-first, <-second; !errors.Is(first, context.Canceled) || second != nil {
			t.Errorf("got %v and %v, want only the first call to be canceled", first, second)
		}
	})
}
