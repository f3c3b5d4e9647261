package fence

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// newRevokedFence returns a Fence that has applied a tick for node b, and then a revocation at index 2.
func newRevokedFence() (*Fence, *bubbleClock) {
	f, clock := newBubbleFence()
	f.Applied(1, []Refresh{{"b", Nonce{1}}})
	f.Revoked(2)
	f.Advance(2)
	return f, clock
}

func TestWaitRevoked(t *testing.T) {
	renew := func(f *Fence) {
		f.Applied(3, []Refresh{{"b", Nonce{2}}})
		f.Advance(3)
	}

	for name, test := range map[string]struct {
		prepare func(*Fence, *bubbleClock)
		want    time.Duration
	}{
		"outstanding": {func(*Fence, *bubbleClock) {}, fullLeaseWait},
		"confirmed": {func(f *Fence, _ *bubbleClock) {
			_, _ = f.Wait(context.Background(), 2, nil, confirmImmediately)
		}, 0},
		"earlier entry confirmed": {func(f *Fence, _ *bubbleClock) {
			_, _ = f.Wait(context.Background(), 1, nil, confirmImmediately)
		}, fullLeaseWait},
		"later renewal": {func(f *Fence, _ *bubbleClock) {
			time.Sleep(time.Second)
			renew(f)
		}, fullLeaseWait - time.Second},
		"older than a lease": {func(f *Fence, _ *bubbleClock) {
			time.Sleep(fullLeaseWait)
			renew(f)
		}, 0},
		"clock stepped back": {func(_ *Fence, clock *bubbleClock) {
			time.Sleep(time.Second)
			clock.added.Store(int64(-time.Minute))
		}, fullLeaseWait},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, clock := newRevokedFence()
				test.prepare(f, clock)
				if got := f.Outstanding(); got != (test.want > 0) {
					t.Errorf("Outstanding = %t", got)
				}

				waited, err := f.WaitRevoked(t.Context(), []string{"b"}, hang)
				if err != nil || waited < test.want || waited > test.want+2*time.Millisecond {
					t.Errorf("waited %v, %v, want %v", waited, err, test.want)
				}
				if f.Outstanding() {
					t.Error("the revocation is still outstanding")
				}
			})
		})
	}
}

func TestConcurrentRepeatsAskEachPeerOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := newRevokedFence()

		var asked atomic.Int32
		ask := func(ctx context.Context, node string, index uint64) error {
			asked.Add(1)
			return hang(ctx, node, index)
		}

		var callers sync.WaitGroup
		for range 20 {
			callers.Go(func() {
				if waited, err := f.WaitRevoked(t.Context(), nil, ask); err != nil || waited < fullLeaseWait {
					t.Errorf("waited %v, %v", waited, err)
				}
			})
		}
		callers.Wait()

		if n := asked.Load(); n != 1 {
			t.Errorf("the peer was asked %d times", n)
		}
	})
}
