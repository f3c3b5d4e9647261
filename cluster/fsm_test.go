package cluster

import (
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/tools/dev/testenv"
)

// TestEpochIsNeverAheadOfTheView reads the epoch and then the view, as the engine does, while entries are applied. The
// view must be at least as new as the epoch: the engine caches a decision until the epoch changes, so a decision from
// an older view would preserve a revoked permission.
func TestEpochIsNeverAheadOfTheView(t *testing.T) {
	testenv.Slow(t)
	const rounds = 1000
	f := testFSM(t)
	logs := make([]*raft.Log, rounds)
	for i := range logs {
		c := command.Command(statetest.NewCluster())
		if i > 0 {
			c = statetest.NewTenant(fmt.Sprintf("ten-%d", i))
		}
		sealed, err := f.keys.SealCommand(encodeCommand(t, c))
		if err != nil {
			t.Fatal(err)
		}
		logs[i] = &raft.Log{Index: uint64(i + 1), Type: raft.LogCommand, Data: sealed}
	}

	var seen atomic.Uint64 // the last epoch that the reader read
	done := make(chan struct{})
	go func() {
		defer close(done)
		for seen.Load() < rounds {
			epoch := f.epoch.Load()
			// Each entry changes permissions once, so entry n produces epoch n.
			if applied := f.view.Load().Applied(); applied < epoch {
				t.Errorf("at epoch %d a reader got the state of entry %d", epoch, applied)
				epoch = rounds
			}
			seen.Store(epoch)
		}
	}()
	for i, l := range logs {
		if out, ok := f.ApplyBatch([]*raft.Log{l})[0].(command.Outcome); !ok || out.Refused != 0 {
			t.Errorf("entry %d: %+v", i+1, out)
			break
		}
		// Wait for the reader, so that it is polling when the next entry is published.
		for seen.Load() <= uint64(i) {
			runtime.Gosched()
		}
	}
	if epoch := f.epoch.Load(); epoch != rounds {
		t.Errorf("epoch %d after %d entries", epoch, rounds)
		f.epoch.Store(rounds) // stops the reader
		seen.Store(rounds)
	}
	<-done
}
