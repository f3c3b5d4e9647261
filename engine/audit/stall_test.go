package audit

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestInvariant03StalledAppendWaitsForItsSync(t *testing.T) {
	for _, durability := range []Durability{Strict, Relaxed} {
		synctest.Test(t, func(t *testing.T) {
			d := newFaultyStorage()
			cfg := smallConfig(t)
			cfg.storage = d
			cfg.Durability = durability
			l := mustOpen(t, cfg)
			awaitSpare(l)

			pause := func() { time.Sleep(10 * time.Second) }
			d.beforeSync.Store(&pause)

			result := make(chan error, 1)
			go func() {
				_, err := l.Append(sample())
				result <- err
			}()

			time.Sleep(3 * time.Second)
			if l.Stalled() != 0 {
				t.Error("a pause of three seconds counts as a stall")
			}

			time.Sleep(time.Second)
			if l.Status().Stalled == 0 {
				t.Error("an overdue sync is not reported")
			}
			if durability == Strict && len(result) > 0 {
				t.Error("Append returned before its sync")
			}

			time.Sleep(7 * time.Second)
			if err := <-result; err != nil || l.Stalled() != 0 {
				t.Errorf("after the sync: error %v, stalled for %v", err, l.Stalled())
			}
			mustClose(t, l)
		})
	}
}
