package kdf

import (
	"context"
	"errors"
	"runtime"
	"time"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/fault"
)

const (
	// DefaultMemoryBytes is the memory that all computations share. The largest permitted computation must fit.
	DefaultMemoryBytes int64 = MaxMemoryKiB << 10
	// maxWait is how long a computation waits for its turn.
	maxWait = 10 * time.Second
)

// gcThresholdBytes is how much memory a computation holds for which the collector is run at its end: that takes a few milliseconds, the
// computation far more.
const gcThresholdBytes = 32 << 20

// budget is what the computations on passwords share. Those that sign people in have a queue of their own, so that no application
// keeps anybody out.
type budget struct{ signIns, others *quota.Queue }

var shared = newBudget(DefaultMemoryBytes, runtime.GOMAXPROCS(0))

func newBudget(memoryBytes int64, calls int) *budget {
	return &budget{
		signIns: quota.NewQueue(quota.SignIns(), memoryBytes, int64(calls)),
		others:  quota.NewQueue(quota.PasswordWork(), memoryBytes, int64(calls)),
	}
}

type signInKey struct{}

// ForSignIn returns a context whose computations are for the password of a person who uses the appliance.
func ForSignIn(ctx context.Context) context.Context { return context.WithValue(ctx, signInKey{}, true) }

// Acquire waits for the turn of a computation on a password that will hold so many bytes, at most DefaultMemoryBytes. Derive
// calls it; others call it for algorithms that Derive does not have. The caller calls release when the computation has ended. Whose
// turn it is, quota.WithCaller says. It returns fault.RateLimited when the caller has too many computations waiting, and
// fault.Unavailable when the context ended before, or after 10 seconds.
func Acquire(ctx context.Context, memoryBytes int64) (release func(), err error) {
	return shared.acquire(ctx, memoryBytes, maxWait)
}

func (b *budget) acquire(ctx context.Context, memoryBytes int64, wait time.Duration) (release func(), err error) {
	queue := b.others
	if ctx.Value(signInKey{}) != nil {
		queue = b.signIns
	}
	if err := ctx.Err(); err != nil {
		return nil, busyError(err) // nobody waits for the result
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	end, err := queue.Wait(ctx, quota.CallerOf(ctx), memoryBytes)
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return nil, busyError(err)
	}
	if err != nil {
		return nil, err
	}
	return func() {
		if memoryBytes >= gcThresholdBytes {
			// What the computation held is garbage by now, and would count against nobody until it is collected.
			runtime.GC()
		}
		end()
	}, nil
}

func busyError(err error) error {
	return fault.Wrap(fault.Unavailable, "kdf.acquire", "too many passwords are being worked on; try again in a few seconds", err)
}
