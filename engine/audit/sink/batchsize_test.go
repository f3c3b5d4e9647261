package sink

import (
	"context"
	"errors"
	"testing"
	"time"
)

// funcTarget is a Target whose collector calls the function with each batch.
type funcTarget func([]record) (int, error)

func (f funcTarget) open(context.Context, options) (collector, error) { return f, nil }
func (f funcTarget) send(_ context.Context, r []record) (int, error)  { return f(r) }
func (funcTarget) ackDelay() time.Duration                            { return 0 }
func (funcTarget) ended() <-chan struct{}                             { return nil }
func (funcTarget) close()                                             {}

// The log grows by more than batchBytes while the collector handles each batch.
func TestSinkKeepsUpWithSlowCollector(t *testing.T) {
	const perBatch, batches = 1500, 6
	l := newLog(t)
	grow := func() {
		r := l.ReadFrom(appendRecords(t, l, perBatch))
		_, err := r.Next(t.Context(), 1) // waits until the records are durable
		check(t, errors.Join(err, r.Close()))
	}
	grow()

	sent, done := 0, errors.New("done")
	s := New(config(l, t.TempDir(), funcTarget(func(records []record) (int, error) {
		sent++
		if sent == batches {
			return len(records), done
		}
		grow()
		return len(records), nil
	})))
	defer s.rewind()

	if err := s.deliver(t.Context()); !errors.Is(err, done) {
		t.Fatal(err)
	}
	if waiting := s.Status().Waiting; waiting != 0 {
		t.Errorf("%d records are waiting after %d batches, want none", waiting, batches)
	}
}

func TestBatchSize(t *testing.T) {
	var size batchSize
	now := time.Now()
	expect := func(what string, backlog bool, waiting uint64, want int) {
		t.Helper()
		if got := size.next(backlog, waiting, now); got != want {
			t.Errorf("%s: got %d bytes, want %d", what, got, want)
		}
	}

	expect("first batch", false, 9000, batchBytes)
	size.noteFailure(now)
	expect("shrinking backlog", true, 8000, batchBytes)
	expect("growing backlog", true, 8001, 2*batchBytes)
	expect("still growing", true, 8002, maxBatchBytes)
	expect("at the limit", true, 8003, maxBatchBytes)

	size.noteFailure(now)
	expect("after a large batch failed", true, 8004, batchBytes)

	now = now.Add(growthRetry)
	expect("later", true, 8005, 2*batchBytes)
	expect("caught up", false, 1, batchBytes)
}
