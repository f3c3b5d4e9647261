package usecase

import (
	"context"
	"sync"
	"time"
)

// KeyedLock is a set of mutexes indexed by string. It is safe for concurrent use.
type KeyedLock struct {
	mu      sync.Mutex
	locks   map[string]*keyLock
	holders int // that each key admits at a time
}

// keyLock is one of the mutexes in a KeyedLock.
type keyLock struct {
	free chan struct{} // holds a value for each holder that may enter
	refs int           // number of goroutines holding or waiting for the lock
}

// NewKeyedLock returns a KeyedLock with all keys unlocked.
func NewKeyedLock() *KeyedLock { return newKeyedSemaphore(1) }

func newKeyedSemaphore(holders int) *KeyedLock {
	return &KeyedLock{locks: map[string]*keyLock{}, holders: holders}
}

// Lock acquires the lock for key and returns a function that releases it. ok is false if the wait times out or ctx is
// canceled first.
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
		one = &keyLock{free: make(chan struct{}, t.holders)}
		for range t.holders {
			one.free <- struct{}{}
		}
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
