//go:build lifecycle

package lifecycletest

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cryptoserve/softhsm/softhsmtest"
)

var (
	only     = flag.String("scenario", "", "run only the scenarios that match this regular expression")
	seedFlag = flag.Int("seed", 0, "run this seed instead of the fixed seeds")
	minutes  = flag.Float64("minutes", 0, "start runs with new seeds for this many minutes")
	trace    = flag.Bool("trace", false, "log each step when it starts")
	patience = flag.Duration("patience", 3*time.Minute, "how long to wait for a condition before failing")
	prebuilt = flag.String("daemon", "", "test this daemon, built with the tag testseam, instead of building one")
)

// scenario is a topology and an HSM profile.
type scenario struct {
	name        string
	nodes       int
	clusterPort bool
	deriveOnly  bool
	// reliableHSM saves the CPU time of injecting and detecting HSM faults.
	reliableHSM bool
	// withoutKMIP saves the generation of each node's RSA key, which can delay a shutdown on a busy host.
	withoutKMIP bool
	// initialCustodians chooses custodians during setup. A derive-only HSM cannot add them later.
	initialCustodians bool
	seed              int // the fixed seed
}

var scenarios = []scenario{
	{name: "three-full", nodes: 3, clusterPort: true, seed: 1},
	{name: "three-derive-only", nodes: 3, clusterPort: true, deriveOnly: true, seed: 2},
	{name: "one-full", nodes: 1, clusterPort: true, seed: 3},
	{name: "one-derive-only", nodes: 1, clusterPort: true, deriveOnly: true, initialCustodians: true, seed: 4},
	{name: "standalone-full", nodes: 1, seed: 5},
	{name: "standalone-derive-only", nodes: 1, deriveOnly: true, seed: 6},
}

var (
	sharedDir string // holds what all runs share
	daemon    string // the path of the test daemon
)

func TestMain(m *testing.M) {
	// A run mostly waits, so all scenarios run in parallel regardless of the number of CPUs.
	err := flag.Set("test.parallel", fmt.Sprint(len(scenarios)))
	flag.Parse()
	code := 1
	if err == nil {
		code, err = runTests(m)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func runTests(m *testing.M) (code int, err error) {
	if sharedDir, err = os.MkdirTemp("", "lifecycle"); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(sharedDir)) }()
	daemon = *prebuilt
	if daemon == "" {
		if daemon, err = buildDaemon(sharedDir); err != nil {
			return 0, err
		}
	}
	if err := softhsmtest.PreloadRSAKeys(sharedDir); err != nil {
		return 0, err
	}
	return m.Run(), nil
}

func TestLifecycle(t *testing.T) {
	executed := &tally{counts: map[string]int{}}
	t.Cleanup(func() { t.Logf("executed operations:\n%s", executed) })
	end := time.Now().Add(time.Duration(*minutes * float64(time.Minute)))
	pattern, err := regexp.Compile(*only)
	if err != nil {
		t.Fatal(err)
	}
	selected := filter(scenarios, func(s scenario) bool { return pattern.MatchString(s.name) })
	if len(selected) == 0 {
		t.Fatalf("no scenario matches %q", *only)
	}
	for _, s := range selected {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			runSeed := func(seed int) {
				t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) { run(t, s, seed, executed) })
			}
			switch {
			case *seedFlag != 0:
				runSeed(*seedFlag)
			case *minutes == 0:
				runSeed(s.seed)
			default:
				for time.Now().Before(end) {
					runSeed(1 + rand.IntN(1<<30))
				}
			}
		})
	}
}

// step is an operation and the random numbers from which it makes its choices.
type step struct {
	op      *operation
	choices []int
}

// extraSteps is the number of freely drawn operations in a plan, on top of those that the weights guarantee.
const extraSteps = 1

// plan generates the steps of a run: a shuffled deck that holds each supported operation according to its weight.
func plan(s scenario) *rapid.Generator[[]step] {
	var deck []*operation
	for _, op := range supported(s) {
		for range op.weight {
			deck = append(deck, op)
		}
	}
	return rapid.Custom(func(t *rapid.T) []step {
		extra := rapid.Permutation(deck).Draw(t, "extra")[:extraSteps]
		var steps []step
		last := filter(supported(s), func(op *operation) bool { return op.last })
		for _, op := range append(rapid.Permutation(append(extra, deck...)).Draw(t, "order"), last...) {
			steps = append(steps, step{op, rapid.SliceOfN(rapid.IntRange(0, 1<<16), 16, 16).Draw(t, "choices")})
		}
		return steps
	})
}

// run executes the plan of one seed. It does not use rapid.Check, whose seed is global and whose shrinking would repeat
// a run of about a minute many times.
func run(t *testing.T, s scenario, seed int, total *tally) {
	w := newWorld(t, s)
	defer func() {
		total.add(w.executed)
		if t.Failed() {
			t.Logf("steps:\n%s\n\n%s\nreplay: make test-lifecycle SCENARIO=%s SEED=%d",
				strings.Join(w.history, "\n"), w.logTails(), s.name, seed)
		}
	}()
	w.setUp()
	for i, next := range plan(s).Example(seed) {
		w.history = append(w.history, fmt.Sprintf("%3d. %s", i+1, next.op.name))
		if *trace {
			t.Logf("step %d: %s", i+1, next.op.name)
		}
		w.choices = next.choices
		w.entry = w.choose(s.nodes)
		if next.op.needsAllNodes {
			w.startAll()
		}
		next.op.run(w)
		w.executed[next.op.name]++
		w.checkInvariants()
	}
	w.history = append(w.history, "     final check")
	w.checkNothingIsLost()
	for _, op := range supported(s) {
		if w.executed[op.name] == 0 {
			t.Errorf("operation %q was never executed", op.name)
		}
	}
}

// tally counts the completed operations of all runs.
type tally struct {
	mu     sync.Mutex
	counts map[string]int
}

func (t *tally) add(counts map[string]int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, n := range counts {
		t.counts[name] += n
	}
}

func (t *tally) String() string {
	var b strings.Builder
	for _, op := range operations {
		fmt.Fprintf(&b, "%6d  %s\n", t.counts[op.name], op.name)
	}
	return b.String()
}
