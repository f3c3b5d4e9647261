package hsm

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/sensitive"
)

// Refusal describes a failure that made the probe change the profile.
type Refusal struct {
	Feature string
	Failure string // the call, attribute and return code
	Setting string // the changed field of the profile
}

// Verdict is the result of testing an HSM's compatibility.
type Verdict struct {
	// Keys is the level of key support: KeysFull or KeysDeriveOnly. If it is empty, the HSM is unusable and Why gives
	// the reason. If both are set, the existing keys work, and Why says why a new node cannot be set up.
	Keys Level
	Why  string
	// Profile is a module profile that works with the HSM. Known is true if it is a built-in profile that is selected
	// automatically.
	Profile *Profile
	Known   bool
}

// Prober tests an HSM by running the appliance's procedures on it, each in a sandbox that it removes afterward.
type Prober struct {
	// Features limits the probe to setup, restart and these features. Nil means all.
	Features []string
	// OfficerPIN is the security officer PIN. Without it, trusted wrapping is not tested.
	OfficerPIN sensitive.Bytes
	// KeepProfile reports the results for the profile that a node would use, instead of searching for a better one.
	KeepProfile bool
	// Progress, if set, is called before each feature is tested.
	Progress func(feature string)
}

// Probe tests only whether a node can be set up and restarted on the HSM.
func Probe(ctx context.Context, c Config) (Report, error) {
	return Prober{Features: []string{}}.Run(ctx, c)
}

// Run describes the HSM and, if it can log in, tests it. An unusable HSM is a Verdict, not an error.
func (p Prober) Run(ctx context.Context, c Config) (Report, error) {
	c, err := c.withDefaults()
	if err != nil {
		return Report{}, err
	}
	if err := ctx.Err(); err != nil {
		return Report{}, fault.Wrap(fault.Unavailable, "hsm.Probe", "", err)
	}
	report, err := inspect(c)
	if err != nil || !report.LoggedIn {
		return report, Explain(err)
	}
	x := &probeRun{Prober: p, cfg: c, report: &report, profile: report.profile}
	x.noShares = untestedError("custodians were not tested")
	x.run(ctx)
	return report, x.aborted
}

func (p Prober) wants(feature string) bool {
	return p.Features == nil || slices.Contains(p.Features, feature)
}

// probeRun is the state of Prober.Run.
type probeRun struct {
	Prober
	cfg     Config
	report  *Report
	profile *Profile // the best profile so far
	// shares is the custodians' copy that the HSM issued, unless noShares says why there is none.
	shares   Transfer
	noShares error
	// recovers means that the HSM took the shares back.
	recovers bool
	// crossChecked is the result of the cross-check, if it returned no error.
	crossChecked CrossCheck
	// aborted is why no further procedure may run.
	aborted error
}

func (x *probeRun) run(ctx context.Context) {
	r := x.report
	existing := x.loadExistingKeys(ctx)
	x.KeepProfile = x.KeepProfile || existing == nil // another profile might not load them
	r.Capabilities = x.testAll(ctx)
	if len(r.Refused) > 0 {
		existing = x.loadExistingKeys(ctx)
		x.finishProfile()
	}
	setup := r.Capability(FeatureSetup)
	r.Verdict = Verdict{Why: setup.Detail, Profile: x.profile, Known: len(r.Refused) == 0 && x.cfg.Profile == nil}
	decisive := setup
	if !errors.Is(existing, errNoCluster) {
		decisive = capabilityOf(FeatureExistingKeys, existing)
		r.Capabilities = slices.Insert(r.Capabilities, 0, decisive)
	}
	if decisive.Result == Verified {
		r.Verdict.Keys = cmp.Or(x.profile.Keys, KeysFull)
	} else {
		r.Verdict.Why = decisive.Detail
	}

	if x.wants(FeatureCrossCheck) && r.Verdict.Keys != "" {
		x.crossCheck(ctx, existing == nil && x.holds(x.cfg.NodeLabel))
	}
}

var errNoCluster = errors.New("the HSM holds no cluster's keys")

// holds reports whether the HSM had an object with one of the appliance's labels before the probe.
func (x *probeRun) holds(label string) bool {
	return !slices.Contains(x.report.Objects, ObjectCount{label, 0})
}

// openExisting opens the HSM outside any sandbox.
func (x *probeRun) openExisting(ctx context.Context) (*Token, error) {
	c := x.cfg
	c.Profile = x.profile
	c.ExpectedGenerations = func() ([]uint32, bool) { return nil, true } // a scan takes long in a large partition
	return Open(ctx, c)
}

// loadExistingKeys loads the real keys as a starting node would or, if there is no node key, as a joining node would.
func (x *probeRun) loadExistingKeys(ctx context.Context) error {
	// A master key from the vendor utility is there before setup.
	if !x.holds(LabelMaster) || !x.holds(x.cfg.NodeLabel) && !x.profile.CanGenerate(LabelMaster) {
		return errNoCluster
	}
	t, err := x.openExisting(ctx)
	if err != nil {
		return err
	}
	if x.holds(x.cfg.NodeLabel) {
		err = t.Load(ctx)
	} else {
		err = t.do(ctx, "hsm.Probe", func(s *session) error {
			_, err := t.findSharedKeys(s)
			return err
		})
	}
	return errors.Join(err, t.Close(context.WithoutCancel(ctx)))
}

// testAll runs the procedures. When one needs a change to the profile, it starts again, so that every result holds for
// the final profile. It stops if setup fails.
func (x *probeRun) testAll(ctx context.Context) (results []Capability) {
	list := slices.DeleteFunc(procedures(), func(p procedure) bool {
		return p.feature != FeatureSetup && !x.wants(p.feature)
	})
	searched := map[string]bool{}
	for i := 0; i < len(list) && x.aborted == nil; i++ {
		p := list[i]
		if x.Progress != nil {
			x.Progress(p.feature)
		}
		err := x.try(ctx, p, x.profile)
		if resultOf(err) == Unsupported && !x.KeepProfile && !searched[p.feature] {
			searched[p.feature] = true
			if err = x.search(ctx, p, err); err == nil {
				results = nil
				i = -1
				continue
			}
		}
		results = append(results, capabilityOf(p.feature, err))
		if p.feature != FeatureSetup {
			continue
		}
		if err != nil {
			break
		}
		results = append(results, capabilityOf(FeatureRestart, nil), capabilityOf(FeatureDerivation, nil)) // see setUp
	}
	return results
}

// try runs a procedure with a profile. It repeats the procedure once if the failure may be transient.
func (x *probeRun) try(ctx context.Context, p procedure, profile *Profile) error {
	err := x.tryOnce(ctx, p, profile)
	if class := classOf(err); class == classNone || class == classRequest || resultOf(err) == NotTested {
		return err
	}
	again := x.tryOnce(ctx, p, profile)
	if classOf(again) != classNone && classOf(again) != classRequest && failedCall(again) != failedCall(err) {
		return untestedError("the HSM fails intermittently: " + failedCall(err) + ", then " + failedCall(again))
	}
	return again
}

func (x *probeRun) tryOnce(ctx context.Context, p procedure, profile *Profile) error {
	if x.aborted != nil {
		return untestedError("the probe was aborted")
	}
	r := &rehearsal{probe: x, profile: profile, first: newSandbox(x.cfg, profile), second: newSandbox(x.cfg, profile)}
	err := p.run(r, ctx)
	cleanup := errors.Join(r.second.remove(ctx), r.first.remove(ctx))

	x.aborted = x.noteCrash(p.feature, err, cleanup)
	if errors.Is(err, ErrPIN) {
		x.aborted = errors.Join(err, x.aborted)
	} else if ctx.Err() != nil {
		x.aborted = errors.Join(x.aborted, fault.Wrap(fault.Unavailable, "hsm.Probe", "the probe was interrupted", ctx.Err()))
	}
	return err
}
