package health

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestSharedPoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p SharedPoll
		for i, step := range []struct{ after, takes time.Duration }{
			{0, pollTimeout}, {0, 0}, {pollReuse - 1, 0}, {1, pollTimeout},
		} {
			time.Sleep(step.after)
			began := time.Now()
			p.Do(t.Context(), func(ctx context.Context) { <-ctx.Done() })
			if took := time.Since(began); took != step.takes {
				t.Errorf("call %d took %v, want %v", i, took, step.takes)
			}
		}
	})
}
