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
	// DefaultMemoryBytes is the total memory that concurrent password hashing computations may use. It must be enough
	// for the largest permitted computation.
	DefaultMemoryBytes int64 = MaxMemoryKiB << 10
	// maxWait is the maximum time that a password hashing computation waits for CPU and memory to become available.
	maxWait = 10 * time.Second
)

// gcThresholdBytes is the memory use at or above which a password hashing computation triggers a garbage collection
// when it finishes.
const gcThresholdBytes = 32 << 20

// maxCollectionWait limits how long a request waits for that collection. It usually takes a few milliseconds, but
// runtime.GC yields after each span that it sweeps, so it is very slow in a busy process with a large heap.
const maxCollectionWait = time.Second

// budget limits concurrent password hashing. User logins have their own queue, so that applications cannot starve them.
type budget struct{ signIns, others *quota.Queue }

var shared = newBudget(DefaultMemoryBytes, runtime.GOMAXPROCS(0))

func newBudget(memoryBytes int64, calls int) *budget {
	return &budget{
		signIns: quota.NewQueue(quota.SignIns(), memoryBytes, int64(calls)),
		others:  quota.NewQueue(quota.PasswordWork(), memoryBytes, int64(calls)),
	}
}

type signInKey struct{}

// ForSignIn returns a context whose password computations use the queue reserved for user logins.
func ForSignIn(ctx context.Context) context.Context { return context.WithValue(ctx, signInKey{}, true) }

// Acquire waits until there is capacity for a password computation that uses memoryBytes, which must not exceed
// DefaultMemoryBytes. The caller must call release when the computation finishes. Derive calls Acquire itself, so call
// Acquire directly only for algorithms that Derive does not implement.
//
// Acquire returns fault.RateLimited if the API client in ctx (see quota.WithCaller) has too many queued computations.
// It returns fault.Unavailable if ctx is canceled or 10 seconds pass.
func Acquire(ctx context.Context, memoryBytes int64) (release func(), err error) {
	return shared.acquire(ctx, memoryBytes, maxWait)
}

func (b *budget) acquire(ctx context.Context, memoryBytes int64, wait time.Duration) (release func(), err error) {
	queue := b.others
	if ctx.Value(signInKey{}) != nil {
		queue = b.signIns
	}
	if err := ctx.Err(); err != nil {
		return nil, busyError(err) // the caller has already given up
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
			// Free the computation's memory before returning it to the budget.
			awaitCollection(runtime.GC)
		}
		end()
	}, nil
}

func awaitCollection(collect func()) {
	done := make(chan struct{})
	go func() {
		collect()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(maxCollectionWait):
	}
}

func busyError(err error) error {
	return fault.Wrap(fault.Unavailable, "kdf.acquire", "too many password hashing requests are in progress; "+
		"retry in a few seconds", err)
}
