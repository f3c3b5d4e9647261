package usecase

import (
	"context"
	"sync"
	"time"
)

// KeyedLock has work with the same key done one after the other. Goroutines share it.
type KeyedLock struct {
	mu    sync.Mutex
	locks map[string]*keyLock
}

// keyLock is the state of one key.
type keyLock struct {
	free chan struct{} // holds a token while nobody has the turn
	refs int           // who has it or waits for it
}

// NewKeyedLock returns a KeyedLock that nobody has taken.
func NewKeyedLock() *KeyedLock { return &KeyedLock{locks: map[string]*keyLock{}} }

// Lock waits for the turn of a key, at most so long and as long as ctx. It ends with a call of done. ok is false if it did not come.
func (t *KeyedLock) Lock(ctx context.Context, key string, wait time.Duration) (done func(), ok bool) {
	lock := t.ref(key)
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-lock.free:
		return func() {
			lock.free <- struct{}{}
			t.unref(key)
		}, true
	case <-timer.C:
	case <-ctx.Done():
	}
	t.unref(key)
	return nil, false
}

func (t *KeyedLock) ref(key string) *keyLock {
	t.mu.Lock()
	defer t.mu.Unlock()
	one := t.locks[key]
	if one == nil {
		one = &keyLock{free: make(chan struct{}, 1)}
		one.free <- struct{}{}
		t.locks[key] = one
	}
	one.refs++
	return one
}

func (t *KeyedLock) unref(key string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	one := t.locks[key]
	if one.refs--; one.refs == 0 {
		delete(t.locks, key)
	}
}
