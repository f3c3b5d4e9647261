package hsm

import (
	"cmp"
	"context"
	"errors"
)

// crossCheck has crypto11 examine the node's master key or, if the HSM holds no node's keys, a test key. A difference
// makes the HSM unusable, because it would stop setup.
func (x *probeRun) crossCheck(ctx context.Context, existing bool) {
	if x.Progress != nil {
		x.Progress(FeatureCrossCheck)
	}

	r := x.report
	check := procedure{feature: FeatureCrossCheck, run: (*rehearsal).crossCheckTestKey}
	subject := "test key "
	if existing {
		check.run = (*rehearsal).crossCheckExistingKey
		subject = LabelMaster + " "
	}

	err := x.tryOnce(ctx, check, x.profile)
	switch {
	case errors.Is(err, ErrCrossCheck):
		r.CrossCheck = subject + "FAILED: " + finding(err)
		r.Verdict.Keys = ""
		r.Verdict.Why = reason(err)
	case err != nil:
		r.CrossCheck = subject + skippedCrossCheck(err).String()
	default:
		r.CrossCheck = subject + x.crossChecked.String()
	}
}

func (r *rehearsal) crossCheckTestKey(ctx context.Context) error {
	t, err := r.first.provision(ctx)
	if err != nil {
		return err
	}

	stored := cmp.Or(r.first.labels()[LabelMaster], LabelMaster) // a key from the vendor utility keeps its label
	r.probe.crossChecked, err = t.crossCheck(ctx, stored)
	return err
}

func (r *rehearsal) crossCheckExistingKey(ctx context.Context) error {
	t, err := r.probe.openExisting(ctx)
	if err != nil {
		return err
	}

	if err = t.Load(ctx); err == nil {
		r.probe.crossChecked, err = t.CrossCheckMasterKey(ctx)
	}
	return errors.Join(err, t.Close(context.WithoutCancel(ctx)))
}
