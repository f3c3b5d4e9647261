package clustertest

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"cryptoserve/tools/dev/testenv"
)

// runBriefChaos injects each listed fault about once within a few seconds.
func runBriefChaos(t *testing.T, c Cluster, o Options) *Report {
	t.Helper()
	o.Seed, o.Lease, o.Quiet, o.Log, o.Artifacts = max(1, o.Seed), toyLease, 100*time.Millisecond, t.Logf, t.TempDir()
	r, err := Run(t.Context(), c, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("\n%s", r)
	return r
}

// TestChaosPasses checks that a correct service passes the chaos run under every fault.
func TestChaosPasses(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := runBriefChaos(t, startToys(t, ""), Options{Duration: 5500 * time.Millisecond, LeastFaults: 8, LeastCalls: 5})
	if err := r.Err(); err != nil {
		t.Error(err)
	}
	seen := map[Fault]bool{}
	for _, one := range r.Injected {
		seen[one.Fault] = true
	}
	if len(seen) < 8 {
		t.Errorf("only %d kinds of faults came in the time: %v", len(seen), seen)
	}
	for k := range kinds {
		if c := r.Counts[Kind(k)]; k > 0 && (c == nil || c.OK < 5) {
			t.Errorf("%v: got counts %+v, want at least 5 successes", Kind(k), c)
		}
	}
	for _, text := range []string{"seed 1", "lost ", "stale uses ", "linearizable ", "yes"} {
		if !strings.Contains(r.String(), text) {
			t.Errorf("the table has no %q", text)
		}
	}
}

// TestChaosFindsBugs checks that the chaos run detects services that each violate one guarantee.
func TestChaosFindsBugs(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	type test struct {
		bug    string
		faults []Fault
		found  func(r *Report) bool
	}
	tests := []test{
		{bugStaleLease, []Fault{IsolateFollower}, func(r *Report) bool { return len(r.Stale) > 0 && r.Fence == "Illegal" }},
		{bugLazy, []Fault{KillLeader}, func(r *Report) bool { return len(r.Lost) > 0 && r.Linearizable() == "no" }},
		{bugFalseNo, []Fault{PauseFollower}, func(r *Report) bool { return r.Denials == porcupine.Illegal }},
		{bugDouble, []Fault{PauseFollower}, func(r *Report) bool { return r.Linearizable() == "no" }},
		{bugDiverge, []Fault{PauseFollower}, func(r *Report) bool {
			return slices.ContainsFunc(r.Failures, func(err error) bool { return strings.Contains(err.Error(), "differ at index") })
		}},
	}
	if !testenv.Quick() {
		staleRead := func(r *Report) bool { return r.Secrets == porcupine.Illegal }
		tests = append(tests, test{bugLocalRead, []Fault{IsolateFollower}, staleRead})
	}
	for _, tt := range tests {
		t.Run(tt.bug, func(t *testing.T) {
			t.Parallel()
			// A run may miss the bug, especially on a busy host, so try several seeds.
			for seed := range uint64(10) {
				r := runBriefChaos(t, startToys(t, tt.bug), Options{Seed: seed + 1, Duration: 2 * time.Second, Faults: tt.faults, LeastFaults: 4})
				if tt.found(r) && r.Err() != nil {
					t.Log(r.Err())
					return
				}
			}
			t.Error("the bug was not found")
		})
	}
}

// earlyRepeater is a cluster whose first revocation waits, and whose later ones return although the permission works.
type earlyRepeater struct{ Cluster }

func (earlyRepeater) Nodes() []*Node { return []*Node{{Name: "n1"}} }

func (earlyRepeater) NewRevocable(context.Context, *Node, string) (Revocable, error) {
	stored := false
	revoke := func(ctx context.Context, _ *Node) Result {
		if stored {
			return Result{Outcome: OK}
		}
		stored = true
		<-ctx.Done()
		return Result{Outcome: Unknown}
	}
	return Revocable{Use: func(context.Context, *Node) Result { return Result{Outcome: OK} }, Revoke: revoke}, nil
}

func TestRepeatsFindEarlyConfirmation(t *testing.T) {
	w := newWorkload(earlyRepeater{}, Options{Lease: 10 * time.Millisecond})
	c := &client{workload: w, rng: rand.New(rand.NewPCG(1, 1))}
	w.running.Go(func() { repeatRevocations(t.Context(), c) })
	defer w.stop()

	noError(t, eventually(t.Context(), func() error {
		if w.repeats.Load() == 0 || len(CheckFence(w.history.Operations())) == 0 {
			return errors.New("no use after a repeated revocation was found")
		}
		return nil
	}))
}

// TestUnfinishedCheckFails sets each of porcupine's verdicts to Unknown in turn.
func TestUnfinishedCheckFails(t *testing.T) {
	var r Report
	r.verifyHistory(nil)
	noError(t, r.Err())

	for _, verdict := range []*porcupine.CheckResult{&r.Fence, &r.Denials, &r.Versions, &r.Rights, &r.Secrets} {
		*verdict = porcupine.Unknown
		if r.Err() == nil {
			t.Errorf("this report passes:\n%s", &r)
		}

		aboutLeases := verdict == &r.Fence || verdict == &r.Denials
		if !aboutLeases && strings.Contains(r.String(), "yes") {
			t.Errorf("this report claims linearizability:\n%s", &r)
		}
		*verdict = porcupine.Ok
	}
}

func TestFaultPreconditions(t *testing.T) {
	bare := []*Node{{Name: "n1"}}
	for _, f := range AllFaults {
		possible := f == KillLeader || f == KillAll || f == StopLeader || f == PauseLeader
		if err := f.Possible(bare); (err == nil) != possible {
			t.Errorf("fault %s on a bare node: got %v, want possible: %t", f, err, possible)
		}
	}
	if Fault("earthquake").Possible(bare) == nil {
		t.Error("an unknown fault is possible")
	}
}
