package hsm

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/engine/latency"
)

// usageStats counts what a token has done since it was opened.
type usageStats struct {
	operations         sync.Map // name of a method -> *operation
	rejected, reopened atomic.Uint64
}

type operationStats struct {
	took   latency.Histogram
	failed atomic.Uint64
}

func (o *operationStats) record(took time.Duration, good bool) {
	o.took.Observe(took)
	if !good {
		o.failed.Add(1)
	}
}

func (w *usageStats) operation(op string) *operationStats {
	found, ok := w.operations.Load(op)
	if !ok {
		found, _ = w.operations.LoadOrStore(op, new(operationStats))
	}
	return found.(*operationStats)
}

// Operation is what a token has done by one method, such as "Expand".
type Operation struct {
	Name   string
	Took   latency.Counts // without the wait for a session
	Failed uint64         // of them, also by the fault of the request
}

// Work is what a token has done since it was opened. Its health checks are not counted.
type Work struct {
	Operations []Operation // in order of name
	// Refused counts the calls that got no session: the token did not answer, or all sessions were busy for too long.
	Refused uint64
	// Reopened counts the sessions that the token had lost.
	Reopened uint64
	// Busy is how many of the Sessions work now.
	Busy, Sessions int
}

// Work returns what the token has done. It makes no call to it.
func (t *Token) Work() Work {
	w := Work{
		Refused: t.stats.rejected.Load(), Reopened: t.stats.reopened.Load(), Sessions: t.cfg.Sessions, Busy: t.cfg.Sessions - len(t.pool.idle),
	}
	t.stats.operations.Range(func(name, found any) bool {
		o := found.(*operationStats)
		w.Operations = append(w.Operations, Operation{strings.TrimPrefix(name.(string), "hsm."), o.took.Read(), o.failed.Load()})
		return true
	})
	slices.SortFunc(w.Operations, func(a, b Operation) int { return cmp.Compare(a.Name, b.Name) })
	return w
}
