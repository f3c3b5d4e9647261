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

// usageStats counts HSM operations since Open.
type usageStats struct {
	operations         sync.Map // method name -> *operationStats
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

// Operation holds the statistics of one Token method, such as "Expand".
type Operation struct {
	Name   string
	Took   latency.Counts // excludes waiting for a session
	Failed uint64         // includes failures caused by invalid requests
}

// Work holds HSM usage statistics since Open, excluding health checks.
type Work struct {
	Operations []Operation // sorted by name
	// Refused counts calls that could not acquire a session because the HSM was down or all sessions stayed busy.
	Refused uint64
	// Reopened counts lost sessions that were replaced.
	Reopened uint64
	// Busy is the number of sessions in use, out of Sessions.
	Busy, Sessions int
}

// Work returns usage statistics without calling the HSM.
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
