package clustertest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/anishathalye/porcupine"
)

// Report is the result of a chaos run.
type Report struct {
	Seed     uint64
	Duration time.Duration
	Nodes    int
	Injected []Injected
	Exits    int // unexpected node exits
	Counts   map[Kind]*Count
	// Checked is the number of ciphertexts and grants that were verified on every node.
	Checked int
	// Incomplete means that an error interrupted that verification.
	Incomplete bool
	Lost       []string
	Stale      []StaleUse
	// Repeats is the number of revocations that were confirmed after an abandoned attempt.
	Repeats int64
	// Fence, Denials, Versions, Rights and Secrets are porcupine's verdicts, or Unknown if it timed out. Only Ok passes.
	Fence, Denials, Versions, Rights, Secrets porcupine.CheckResult
	// NotLinearizable is the verdict of CheckVersions, which always reaches one.
	NotLinearizable error
	// Failures lists other violations: diverged states, audit chains that fail verification, and wrong plaintexts.
	Failures []error

	possible []Fault
}

// Count counts the operations of one kind by outcome and records the latency of the successful ones.
type Count struct {
	OK, Refused, Unknown int
	Median, Most         time.Duration
	// Why counts unsuccessful responses by status and problem code, or by connection error.
	Why map[string]int
}

// verify checks the guarantees of a cluster that has settled.
func (r *Report) verify(ctx context.Context, c Cluster, w *workload) {
	if err := awaitConvergence(ctx, c); err != nil {
		r.Failures = append(r.Failures, err)
	}
	var err error
	if r.Lost, err = CheckLost(ctx, c, w.ciphertexts, w.created); err != nil {
		r.Incomplete = true
		r.Failures = append(r.Failures, err)
	}
	r.Checked = len(w.ciphertexts) + len(w.created)
	r.Repeats = w.repeats.Load()
	if err := w.readFinalSecret(ctx); err != nil {
		r.Failures = append(r.Failures, err)
	}
	if err := c.VerifyAudit(ctx); err != nil {
		r.Failures = append(r.Failures, err)
	}
	for _, text := range w.wrong {
		r.Failures = append(r.Failures, errors.New(text))
	}
	r.verifyHistory(w.history.Operations())
}

func (r *Report) verifyHistory(ops []Operation) {
	r.Counts = count(ops)
	r.Stale = CheckFence(ops)
	r.NotLinearizable = CheckVersions(ops)
	r.Fence = CheckFenceModel(ops, modelTimeout)
	r.Denials = CheckDenialModel(ops, modelTimeout)
	r.Versions = CheckVersionModel(ops, modelTimeout)
	r.Rights = CheckGrantModel(ops, modelTimeout)
	r.Secrets = CheckSecretModel(ops, modelTimeout)
}

func count(ops []Operation) map[Kind]*Count {
	counts, took := map[Kind]*Count{}, map[Kind][]time.Duration{}
	for _, op := range ops {
		c := counts[op.Kind]
		if c == nil {
			c = &Count{Why: map[string]int{}}
			counts[op.Kind] = c
		}
		if op.Outcome != OK {
			c.Why[op.Detail]++
		}
		switch op.Outcome {
		case OK:
			c.OK++
			took[op.Kind] = append(took[op.Kind], time.Duration(op.Return-op.Call))
		case Refused:
			c.Refused++
		default:
			c.Unknown++
		}
	}
	for kind, times := range took {
		slices.Sort(times)
		counts[kind].Median, counts[kind].Most = times[len(times)/2], times[len(times)-1]
	}
	return counts
}

// Linearizable returns "yes" or "no" for key versions, grants and secrets, or "unknown" if a check did not finish.
func (r *Report) Linearizable() string {
	switch verdict := worstVerdict(r.Versions, r.Rights, r.Secrets); {
	case verdict == porcupine.Illegal || r.NotLinearizable != nil:
		return "no"
	case verdict == porcupine.Ok:
		return "yes"
	default:
		return "unknown"
	}
}

// Err returns the first few violations of each kind as one error, or nil if there are none.
func (r *Report) Err() error {
	failed := slices.Clone(r.Failures)
	if n := len(r.Lost); n > 0 {
		failed = append(failed, fmt.Errorf("%d acknowledged things are lost: %s", n, strings.Join(r.Lost[:min(n, 5)], ", ")))
	}
	if n := len(r.Stale); n > 0 {
		failed = append(failed, fmt.Errorf("%d uses of rights that had been taken away, such as: %v", n, r.Stale[0]))
	}
	if r.Fence == porcupine.Illegal && len(r.Stale) == 0 {
		failed = append(failed, errors.New("the uses of rights contradict each other"))
	}
	if r.Denials == porcupine.Illegal {
		failed = append(failed, errors.New("a node said that there is no right when there was one"))
	}
	if r.NotLinearizable != nil {
		failed = append(failed, fmt.Errorf("key versions are not linearizable: %w", r.NotLinearizable))
	}
	if r.Versions == porcupine.Illegal && r.NotLinearizable == nil {
		failed = append(failed, errors.New("key versions are not linearizable: a node did not open what another had encrypted, or the scan "+
			"and the model differ"))
	}
	if r.Rights == porcupine.Illegal {
		failed = append(failed, errors.New("rights are not linearizable"))
	}
	if r.Secrets == porcupine.Illegal {
		failed = append(failed, errors.New("secret reads and writes are not linearizable"))
	}
	if worstVerdict(r.Fence, r.Denials, r.Versions, r.Rights, r.Secrets) == porcupine.Unknown {
		failed = append(failed, errors.New("porcupine did not finish, so the history is unchecked"))
	}
	if len(failed) == 0 {
		return nil
	}
	return fmt.Errorf("seed %d: %w", r.Seed, errors.Join(failed...))
}

// String formats the report as a summary table.
func (r *Report) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "chaos: seed %d, %d nodes, %v of faults\n\n", r.Seed, r.Nodes, r.Duration)
	t := tabwriter.NewWriter(&b, 0, 8, 2, ' ', 0)
	fmt.Fprint(t, "fault\tinjected\tlongest\n")
	for _, f := range r.possible {
		times, longest := 0, time.Duration(0)
		for _, one := range r.Injected {
			if one.Fault == f {
				times++
				longest = max(longest, one.To-one.From)
			}
		}
		fmt.Fprintf(t, "%s\t%d\t%v\n", f, times, longest.Round(time.Millisecond))
	}
	fmt.Fprintf(t, "nodes that ended by themselves\t%d\t\n\n", r.Exits)
	fmt.Fprint(t, "operation\tok\trefused\tunknown\tmedian\tworst\n")
	for k := range kinds {
		if c := r.Counts[Kind(k)]; c != nil { // #nosec G115 -- a handful
			fmt.Fprintf(t, "%s\t%d\t%d\t%d\t%v\t%v\n", Kind(k), c.OK, c.Refused, c.Unknown, // #nosec G115 -- k is below the number of kinds
				c.Median.Round(10*time.Microsecond), c.Most.Round(time.Millisecond))
		}
	}
	why := map[string]int{}
	for _, c := range r.Counts {
		for detail, n := range c.Why {
			why[detail] += n
		}
	}
	fmt.Fprint(t, "\nanswer\ttimes\n")
	for _, detail := range slices.Sorted(maps.Keys(why)) {
		fmt.Fprintf(t, "%s\t%d\n", detail, why[detail])
	}
	coverage := "each on every node"
	if r.Incomplete {
		coverage = "but not all could be checked"
	}
	fmt.Fprintf(t, "\nlost\t%d\tof %d acknowledged, %s\n", len(r.Lost), r.Checked, coverage)
	fmt.Fprintf(t, "stale uses\t%d\tporcupine: %s, denials %s\n", len(r.Stale), r.Fence, r.Denials)
	fmt.Fprintf(t, "repeated revocations\t%d\tconfirmed after an abandoned attempt\n", r.Repeats)
	fmt.Fprintf(t, "linearizable\t%s\tporcupine: versions %s, rights %s, secrets %s\n", r.Linearizable(), r.Versions, r.Rights, r.Secrets)
	fmt.Fprintf(t, "digests, audit, plaintexts\t%d wrong\t\n", len(r.Failures))
	if err := t.Flush(); err != nil {
		return err.Error()
	}
	return b.String()
}
