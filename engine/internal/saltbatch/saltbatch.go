// Package saltbatch draws the salts of new key versions from the HSM in batches.
package saltbatch

import (
	"bytes"
	"context"
	"sync"
	"sync/atomic"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
)

// Batches lets a caller's concurrent requests draw their salts with one HSM call. Callers share no batch, so that
// none waits for another's turn at the HSM. Its zero value is ready to use.
type Batches struct {
	mu       sync.Mutex
	byCaller map[quota.Caller]*saltBatch
}

// saltBatch exists only while requests wait for a salt, so no randomness is stored for later ones.
type saltBatch struct {
	requests atomic.Int32
	lock     chan struct{} // guards unused
	unused   []byte
}

// Draw returns a new salt from random.
func (s *Batches) Draw(ctx context.Context, random func(context.Context, int) ([]byte, error)) ([]byte, error) {
	caller := *quota.CallerOf(ctx)
	batch := s.join(caller)

	select {
	case batch.lock <- struct{}{}:
	case <-ctx.Done():
		s.leave(caller, batch)
		return nil, fault.Wrap(fault.Unavailable, "engine.version", "the request timed out while it waited for the HSM; retry later", ctx.Err())
	}
	defer func() {
		s.leave(caller, batch)
		<-batch.lock
	}()

	if len(batch.unused) == 0 {
		drawn, err := random(ctx, int(batch.requests.Load())*keys.SaltBytes)
		if err != nil {
			return nil, err
		}
		batch.unused = drawn
	}

	salt := bytes.Clone(batch.unused[:keys.SaltBytes])
	clear(batch.unused[:keys.SaltBytes])
	batch.unused = batch.unused[keys.SaltBytes:]
	return salt, nil
}

func (s *Batches) join(caller quota.Caller) *saltBatch {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.byCaller == nil {
		s.byCaller = map[quota.Caller]*saltBatch{}
	}

	batch := s.byCaller[caller]
	if batch == nil {
		batch = &saltBatch{lock: make(chan struct{}, 1)}
		s.byCaller[caller] = batch
	}
	batch.requests.Add(1)
	return batch
}

func (s *Batches) leave(caller quota.Caller, batch *saltBatch) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if batch.requests.Add(-1) == 0 {
		delete(s.byCaller, caller)
	}
}
