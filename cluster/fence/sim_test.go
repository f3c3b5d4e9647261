package fence

import (
	"math"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"cryptoserve/tools/dev/testenv"
)

// simDuration is how long each cluster is simulated for.
const simDuration = 12 * time.Second

// simResults aggregates the results of several simulations.
type simResults struct {
	seeds, uses, stale, refused, waits, slow, installs, operations int
	illegal                                                        []uint64 // seeds whose history is not linearizable
	unknown                                                        int
	first                                                          uint64 // the first seed with a stale use
}

// simulate runs a range of seeds on all CPUs, stopping early if a history is not linearizable.
func simulate(r rule, from, seeds uint64) simResults {
	var (
		sum  = simResults{first: math.MaxUint64}
		mu   sync.Mutex
		next atomic.Uint64
		wait sync.WaitGroup
	)
	for range runtime.GOMAXPROCS(0) {
		wait.Go(func() {
			for {
				seed := from + next.Add(1) - 1
				mu.Lock()
				done := seed >= from+seeds || len(sum.illegal) > 0
				mu.Unlock()
				if done {
					return
				}
				w := newWorld(seed, r)
				w.run(simDuration)
				result := w.history.check()
				mu.Lock()
				sum.add(w, seed, result)
				mu.Unlock()
			}
		})
	}
	wait.Wait()
	return sum
}

func (t *simResults) add(w *world, seed uint64, result porcupine.CheckResult) {
	t.seeds++
	t.uses += w.uses
	t.stale += w.stale
	t.refused += w.refused
	t.waits += w.waits
	t.slow += w.slow
	t.installs += w.installs
	t.operations += len(w.history.operations)
	if w.stale > 0 {
		t.first = min(t.first, seed)
	}
	switch result {
	case porcupine.Illegal:
		t.illegal = append(t.illegal, seed)
	case porcupine.Unknown:
		t.unknown++
	case porcupine.Ok:
	}
}

// TestSimulation checks the package's guarantee under faults: a request that starts after a mutation has returned never
// sees the earlier state. Any step on any node may be delayed. Nodes pause, restart, lag, install snapshots, join and
// are removed, links fail in one or both directions, and leadership changes.
func TestSimulation(t *testing.T) {
	seeds := 1500
	switch {
	case testenv.Short(t):
		seeds = 30
	case testenv.Race(): // ten times slower, and each simulated cluster runs in a single goroutine
		seeds = 150
	case testenv.Quick():
		seeds = 300
	}

	t.Run("short lease", func(t *testing.T) { requireSafe(t, rule{}, seeds/2) })
	t.Run("upgrade", func(t *testing.T) { requireSafe(t, rule{upgrade: true}, seeds/2) })
}

func requireSafe(t *testing.T, r rule, seeds int) {
	t.Helper()

	sum := simulate(r, 0, uint64(seeds))
	if sum.stale > 0 || len(sum.illegal) > 0 || sum.unknown > 0 {
		t.Fatalf("%d stale uses (first seed %d), histories refused %v, not decided %d", sum.stale, sum.first, sum.illegal, sum.unknown)
	}
	if sum.uses < 100*seeds || sum.waits < 5*seeds || sum.slow < seeds || sum.installs < seeds/2 {
		t.Errorf("the simulation does too little to show anything: %+v", sum)
	}
	t.Logf("%d seeds of %v: %d answers under a lease, %d refused for want of one, %d mutations returned, %d of them after a lease "+
		"had run out, %d snapshots installed, %d operations checked: 0 stale",
		sum.seeds, simDuration, sum.uses, sum.refused, sum.waits, sum.slow, sum.installs, sum.operations)
}

// TestBrokenRules breaks each part of the protocol in turn. The simulation must detect a stale read, and porcupine must
// also detect it from the client history alone.
func TestBrokenRules(t *testing.T) {
	testenv.Slow(t)
	for _, r := range []rule{
		{name: "lease from the last contact with the leader", lastContact: true},
		{name: "mutations do not wait", noWait: true},
		{name: "uses ask for no lease", noLease: true},
		{name: "removed nodes are not waited for", skipRemoved: true},
		{name: "lease from when the tick is applied", fromApply: true},
		{name: "clock before state", clockBeforeState: true, from: 525},
		{name: "a clock read ahead of time", cachedClock: true},
		{name: "state before lease", stateBeforeLease: true, from: 110},
		{name: "lease before its state is published", grantEarly: true},
		{name: "report before the state is published", reportEarly: true},
		{name: "an installed snapshot goes unnoticed", forgetRestored: true},
		{name: "a start goes unnoticed", forgetStart: true, from: 760},
		{name: "nonces survive a restart", keepNonces: true, from: 375},
		{name: "a node stays alone when others join", alone: true, from: 270},
		{name: "clocks that differ by a twentieth", drift: 0.05},
		{name: "the long lease before finalization", upgrade: true, longEarly: true},
		{name: "short leases in a finalized snapshot", upgrade: true, shortSnapshot: true, from: 720},
		{name: "a late release cancels a newer lease", upgrade: true, releaseAll: true},
	} {
		t.Run(r.name, func(t *testing.T) {
			sum := simulate(r, r.from, 2000)
			if sum.stale == 0 {
				t.Errorf("no stale use in %d seeds", sum.seeds)
			}
			if len(sum.illegal) == 0 {
				t.Errorf("porcupine found nothing in %d seeds", sum.seeds)
			}
			t.Logf("%d seeds: %d stale uses of %d, first seed %d, refused histories %v", sum.seeds, sum.stale, sum.uses, sum.first, sum.illegal)
		})
	}
}

// TestSeedsRepeat checks that the simulation is deterministic for a given seed, so that failures can be reproduced.
func TestSeedsRepeat(t *testing.T) {
	for seed := range uint64(20) {
		a, b := newWorld(seed, rule{}), newWorld(seed, rule{})
		a.run(simDuration)
		b.run(simDuration)
		if !slices.Equal(a.history.operations, b.history.operations) {
			t.Errorf("seed %d: two runs differ", seed)
		}
	}
}
