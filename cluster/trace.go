package cluster

import (
	"context"
	"sync"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/record/command"
)

// tracer passes the writes of this node's own proposals from the state machine to the proposers (see command.Trace). It
// recognizes a proposal by its log entry, which is unique because its encryption is randomized.
type tracer struct {
	mu      sync.Mutex
	waiting map[string]watchedEntry // by the data of the log entry
}

type watchedEntry struct {
	trace   *command.Trace
	encoded []byte // the plaintext of the log entry
}

// watch fills in the trace of ctx, if it has one, when the entry is applied. After stop returns, the trace no longer
// changes. data must be the encryption of encoded.
func (t *tracer) watch(ctx context.Context, data, encoded []byte) (stop func()) {
	trace := command.TraceOf(ctx)
	if trace == nil {
		return func() {}
	}
	key := string(data)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.waiting == nil {
		t.waiting = map[string]watchedEntry{}
	}
	t.waiting[key] = watchedEntry{trace: trace, encoded: encoded}
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.waiting, key)
	}
}

// open returns the plaintext of a log entry. It decrypts the entry unless a proposer waits for exactly these bytes.
func (t *tracer) open(keys *storage.Keys, data []byte) ([]byte, error) {
	t.mu.Lock()
	entry, watched := t.waiting[string(data)]
	t.mu.Unlock()

	if watched {
		return entry.encoded, nil
	}
	return keys.OpenCommand(data)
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
	if trace := t.waiting[string(data)].trace; trace != nil {
		*trace = applied
		delete(t.waiting, string(data)) // a retry may put a duplicate in the log, which changes nothing
	}
	return outcome
}
