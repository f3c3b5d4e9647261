package usecase

import (
	"testing"
	"testing/synctest"
	"time"
)

// Each key has one holder at a time. Other callers wait a limited time for that key, and different keys do not block.
func TestKeyedLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const wait = 5 * time.Second
		turns := NewKeyedLock()
		take := func(key string) func() {
			done, ok := turns.Lock(t.Context(), key, wait)
			if !ok {
				t.Fatal("no turn")
			}
			return done
		}
		start := time.Now()
		first := take("ann")
		take("ben")()
		if waited := time.Since(start); waited != 0 {
			t.Errorf("another key waited %s", waited)
		}
		go func() {
			time.Sleep(wait / 2)
			first()
		}()
		second := take("ann")
		if waited := time.Since(start); waited != wait/2 {
			t.Errorf("the next waited %s", waited)
		}
		if _, ok := turns.Lock(t.Context(), "ann", wait); ok {
			t.Error("one that waits too long got its turn")
		}
		second()
		if len(turns.locks) != 0 {
			t.Errorf("%d keys are left", len(turns.locks))
		}
	})
}
