package cluster

import (
	"context"
	"sync"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
)

// tracer passes the writes of this node's own proposals from the state machine to the proposers (see command.Trace). It
// recognizes a proposal by its log entry, which is unique because its encryption is randomized.
type tracer struct {
	mu      sync.Mutex
	waiting map[string]*command.Trace // by the data of the log entry
}

// watch fills in the trace of ctx, if it has one, when the entry is applied. After stop returns, the trace no longer
// changes.
func (t *tracer) watch(ctx context.Context, data []byte) (stop func()) {
	trace := command.TraceOf(ctx)
	if trace == nil {
		return func() {}
	}
	key := string(data)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.waiting == nil {
		t.waiting = map[string]*command.Trace{}
	}
	t.waiting[key] = trace
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.waiting, key)
	}
}

// apply applies the command of a log entry, and traces it if a proposer waits for it.
func (t *tracer) apply(txn *memdb.Txn, index uint64, data []byte, c command.Command) command.Outcome {
	t.mu.Lock()
	_, watched := t.waiting[string(data)]
	t.mu.Unlock()
	if !watched {
		return state.Apply(txn, index, c)
	}
	var applied command.Trace
	outcome := state.ApplyTraced(txn, index, c, &applied)
	t.mu.Lock()
	defer t.mu.Unlock()
	if trace := t.waiting[string(data)]; trace != nil {
		*trace = applied
		delete(t.waiting, string(data)) // a retry may put a duplicate in the log, which changes nothing
	}
	return outcome
}
