package deadline

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestPausedTimeIsNotCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outer, cancel := WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		inner, cancel := WithTimeout(outer, time.Minute)
		defer cancel()
		ctx, cancel := context.WithCancel(inner)
		defer cancel()
		want := time.Now().Add(time.Hour + 10*time.Second)
		time.Sleep(time.Second)
		resume := Pause(ctx)
		Pause(ctx)()
		time.Sleep(time.Hour)
		resume()
		<-ctx.Done()
		if end, _ := ctx.Deadline(); !end.Equal(want) || !time.Now().Equal(want) {
			t.Errorf("expired at %v with deadline %v, want %v", time.Now(), end, want)
		}
		for _, err := range []error{outer.Err(), context.Cause(outer), ctx.Err(), context.Cause(ctx)} {
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v, want DeadlineExceeded", err)
			}
		}
	})
}

func TestPauseKeepsTheCallersDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		caller, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		ctx, cancel := WithTimeout(caller, time.Second)
		defer cancel()
		defer Pause(ctx)()
		began := time.Now()
		<-ctx.Done()
		if took := time.Since(began); took != time.Minute {
			t.Errorf("expired after %v, want 1m", took)
		}
	})
}

func TestOnlyAStalledReaderExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outer, cancel := WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		ctx, cancel := WithTimeout(outer, time.Minute)
		defer cancel()
		const size = 100
		want := time.Now().Add((size + 1) * time.Second)
		r := Reader(ctx, bytes.NewReader(make([]byte, size)))
		for ctx.Err() == nil {
			_, _ = r.Read(make([]byte, 1)) // EOF is not progress
			time.Sleep(time.Second)
			synctest.Wait()
		}
		if !time.Now().Equal(want) {
			t.Errorf("expired at %v, want %v", time.Now(), want)
		}
	})
}
