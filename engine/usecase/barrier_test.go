package usecase

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// electingStore completes a barrier after an election.
type electingStore struct {
	Store
	election time.Duration
	leaseEnd time.Time
}

func (electingStore) Lease() int64 { return 1 }

func (s electingStore) Expired(int64) bool { return !time.Now().Before(s.leaseEnd) }

func (s electingStore) Barrier(ctx context.Context) error {
	select {
	case <-time.After(s.election):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestBarrierWaitsWhileTheNodeHasALease(t *testing.T) {
	for _, test := range []struct{ election, lease, took time.Duration }{
		{election: 9 * time.Second, lease: 15 * time.Second, took: 9 * time.Second},
		{election: time.Hour, lease: 15 * time.Second, took: barrierTimeout},
		{election: time.Hour, lease: 5 * time.Second, took: 5 * time.Second},
		{election: time.Hour, took: leaselessWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			b := &Base{Store: electingStore{election: test.election, leaseEnd: began.Add(test.lease)}}

			err := b.BarrierOnce(t.Context(), new(Call))

			elected := test.took == test.election
			if took := time.Since(began); took != test.took || (err == nil) != elected {
				t.Errorf("%+v: got %v after %v of simulated time", test, err, took)
			}
		})
	}
}
