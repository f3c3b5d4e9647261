package recoverytest

import (
	"flag"
	"reflect"
	"slices"
	"testing"

	"cryptoserve/cluster/state"
	"cryptoserve/engine/record/command"
	"cryptoserve/tools/dev/testenv"
)

var (
	firstSeed = flag.Uint64("seed", 0, "seed of the first run; each further run uses the next one (0: the fixed seeds)")
	stepCount = flag.Int("steps", 0, "number of steps in all runs together (0: the default)")
)

const (
	defaultSteps = 16_000
	stepsPerRun  = 400
	maxFailures  = 20
)

func TestInvariant16RecoveryKeepsItsRules(t *testing.T) {
	testenv.Sequential(t)
	steps := *stepCount
	if steps == 0 {
		steps = defaultSteps
		if testenv.Short(t) {
			steps = stepsPerRun
		} else if testenv.Quick() {
			steps = defaultSteps / 4
		}
	}
	total, failures := tally{accepted: map[reflect.Type]int{}}, 0
	// A retirement needs two rotations and no dependent record, which hundreds of random runs may not reach.
	scripted := &scenario{world: newWorld(1, &total)}
	if failure := scripted.report(scripted.skippedKey); failure != "" {
		t.Error(failure)
	}
	// Few runs reach the rarest commands, and every new generator changes which ones do.
	incomplete := func() bool {
		return steps == defaultSteps && *firstSeed == 0 && total.steps < 4*steps &&
			slices.ContainsFunc(command.Kinds(), func(kind reflect.Type) bool { return total.accepted[kind] == 0 })
	}
	for seed := max(*firstSeed, 1); (total.steps < steps || incomplete()) && failures < maxFailures; seed++ {
		w := newWorld(seed, &total)
		if failure := w.report(w.run); failure != "" {
			t.Errorf("%s\nreplay: make test-recovery SEED=%d STEPS=1", failure, seed)
			failures++
		}
	}
	t.Logf("%d steps, with %d forks, %d disk rollbacks, %d completed restores, %d interrupted restores, %d undos and "+
		"%d untouched forks",
		total.steps, total.forks, total.rollbacks, total.restores, total.interrupted, total.undos, total.recoveries)
	if t.Failed() || steps < defaultSteps || *firstSeed != 0 {
		return
	}
	if total.pruned == 0 || total.recoveries == 0 {
		t.Error("no backup expired, or no untouched fork was recovered")
	}
	for _, kind := range command.Kinds() {
		if total.accepted[kind] == 0 {
			t.Errorf("no %s was accepted; add it to a list of generators", kind.Name())
		}
	}
}

// tally counts what all runs have done.
type tally struct {
	steps, forks, restores, interrupted, undos int
	recoveries, pruned, rollbacks              int
	accepted                                   map[reflect.Type]int
	onAccepted                                 func(before *state.View, c command.Command) // may be nil
}
