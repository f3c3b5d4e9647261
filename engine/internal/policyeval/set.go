package policyeval

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/access/rules"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/classify"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// Set holds the policies that apply to one action and one class of key use ("protect" or "process"). It also
// holds the part of the rule input that is the same for every call.
//
// Static policies depend on neither data size nor time, so they are evaluated once per algorithm. Dynamic policies are
// evaluated on every call, unless a Memo holds their result.
type Set struct {
	Static, Dynamic []*Compiled
	Input           rules.Input // without algorithm, size and time
	verdicts        atomic.Pointer[[]*staticVerdict]
	bySize, byTime  []*Compiled // the dynamic policies that read only the size, and those that read the time
}

// staticVerdict is the result of the static policies for an algorithm.
type staticVerdict struct {
	algorithm algs.Name
	variant   algs.Variant
	input     rules.Input // including the algorithm
	Result
}

// Result accumulates the results of several policies.
type Result struct {
	Denial    error
	Warnings  []string
	unmet     []string // names of violated policies, for the audit record
	unmetList string   // the same names, separated by commas
}

// Add evaluates one policy and records its result.
func (f *Result) Add(s *Compiled, in *rules.Input) (met bool, err error) {
	met, err = s.Evaluate(in)
	if met && err == nil {
		return true, nil
	}
	f.addUnmet(s)
	return false, err
}

// addUnmet records a policy violation according to its enforcement level.
func (f *Result) addUnmet(s *Compiled) {
	f.unmet = append(f.unmet, s.Name)
	f.unmetList = strings.Join(f.unmet, ",")

	switch s.Enforcement {
	case entity.EnforceNone:
	case entity.EnforceWarn:
		f.Warnings = append(f.Warnings, s.Warning())
	default:
		if f.Denial == nil {
			f.Denial = policyDenialError(s)
		}
	}
}

// recordUnmet adds the names of violated policies to the audit record, without duplicates.
func (f *Result) recordUnmet(r *audit.Record) {
	if r.Policies == f.unmetList { // as for every item of a batch after the first
		return
	}

	for _, name := range f.unmet {
		if !slices.Contains(strings.Split(r.Policies, ","), name) {
			r.Policies = strings.TrimPrefix(r.Policies+","+name, ",")
		}
	}
}

// resultOf returns the result of violating the given policies, in the order of the set.
func (c *Set) resultOf(violated []*Compiled) (result Result) {
	for _, s := range c.Dynamic {
		if slices.Contains(violated, s) {
			result.addUnmet(s)
		}
	}
	return result
}

// NewSet returns nil if no policy applies to the action in the context.
func NewSet(
	policies []*Compiled, context *entity.Context, app *entity.Application, action rbac.Action,
	class keys.Class,
) *Set {
	c := &Set{}
	for _, s := range policies {
		switch s := s.Scoped(context, action, class); {
		case s == nil:
		case !s.Dynamic():
			c.Static = append(c.Static, s)
		case s.Rule.ReadsTime():
			c.Dynamic = append(c.Dynamic, s)
			c.byTime = append(c.byTime, s)
		default:
			c.Dynamic = append(c.Dynamic, s)
			c.bySize = append(c.bySize, s)
		}
	}
	if len(c.Static)+len(c.Dynamic) == 0 {
		return nil
	}
	c.Input = RuleInput(context, app, action, class)
	return c
}

// RuleInput returns the policy input for an action in a context. app may be nil.
func RuleInput(context *entity.Context, app *entity.Application, action rbac.Action, class keys.Class) rules.Input {
	return rules.Input{
		Context: ruleContext(context), Identity: PolicyIdentity(app), Operation: operationName(action), Class: className(class),
	}
}

// ruleContext returns the policy input that describes a context. Without classification layers, only the name is set.
func ruleContext(c *entity.Context) rules.Context {
	out := rules.Context{Name: c.FirstName()} // setting a key aside must not change the result of a rule
	l := c.Layers
	if l == nil {
		return out
	}
	d := &l.DataIdentity
	out.Sensitivity, out.PII, out.PHI, out.PCI = string(d.Sensitivity), d.PII, d.PHI, d.PCI
	out.NotificationRequired = d.NotificationRequired
	out.Frameworks = l.Regulatory.Frameworks
	out.ProtectionLifetimeYears = float64(l.ThreatModel.ProtectionLifetimeDays) / classify.DaysPerYear
	out.Frequency = string(l.AccessPatterns.Frequency)
	out.AuditLevel = string(classify.Resolve(l).AuditLevel)
	return out
}

// verdictFor returns the result of the static policies for an algorithm.
func (c *Set) verdictFor(row algs.Row) *staticVerdict {
	kept := c.verdicts.Load()
	if kept != nil {
		for _, v := range *kept {
			if v.algorithm == row.Name && v.variant == row.Variant {
				return v
			}
		}
	}
	v := &staticVerdict{algorithm: row.Name, variant: row.Variant, input: c.Input}
	v.input.Algorithm = rules.AlgorithmOf(row)
	for _, s := range c.Static {
		_, _ = v.Add(s, &v.input) // the outcome is recorded in v
	}
	// If two calls store a verdict concurrently, one is lost and recomputed later.
	next := []*staticVerdict{v}
	if kept != nil {
		next = append(slices.Clip(*kept), v)
	}
	c.verdicts.CompareAndSwap(kept, &next)
	return v
}

// SizeUnknown is passed as the data size when the size is not known, as for a stream of undeclared length. Policies
// that depend on size or time are then skipped. For a stream, they are evaluated when the stream ends.
const SizeUnknown = -1

// SizeClientSide stands in for the data size when the client encrypts or decrypts locally with a message key. The node
// never sees those messages, so every policy that depends on size or time counts as violated.
const SizeClientSide = -2

// Check evaluates the policies for an algorithm and data size. It reads the clock only if a policy needs it. memo may
// be nil.
func (c *Set) Check(memo *Memo, row algs.Row, size int, clock func() time.Time, r *audit.Record) (warnings []string, err error) {
	static := c.verdictFor(row)
	static.recordUnmet(r)
	if static.Denial != nil || len(c.Dynamic) == 0 || size == SizeUnknown {
		return static.Warnings, static.Denial
	}

	dynamic := c.checkDynamic(memo, sizedInput{static, size}, clock)
	dynamic.recordUnmet(r)
	return append(slices.Clip(static.Warnings), dynamic.Warnings...), dynamic.Denial
}

// checkDynamic returns the result of the dynamic policies.
func (c *Set) checkDynamic(memo *Memo, sized sizedInput, clock func() time.Time) Result {
	if sized.size == SizeClientSide {
		return c.resultOf(c.Dynamic)
	}

	verdict := memo.verdictFor(c, sized)
	if len(c.byTime) == 0 {
		return verdict.Result
	}

	in := sized.input()
	in.Time = clock()
	return c.resultOf(slices.Concat(verdict.violated, violations(c.byTime, in)))
}

// violations returns the policies that an input violates. An evaluation error counts as a violation.
func violations(policies []*Compiled, in *rules.Input) (violated []*Compiled) {
	for _, s := range policies {
		if met, err := s.Evaluate(in); !met || err != nil {
			violated = append(violated, s)
		}
	}
	return violated
}

// IsDenial reports whether err was caused by an enforced policy.
func IsDenial(err error) bool { return fault.CauseOf(err) == CausePolicy }

// PolicyIdentity returns the policy variables that describe an application, which may be nil.
func PolicyIdentity(app *entity.Application) rules.Identity {
	identity := rules.Identity{Type: rbac.KindApplication.String()}
	if app != nil {
		identity.ID, identity.Name, identity.Team, identity.Environment = app.ID, app.Name, app.Team, app.Environment
	}
	return identity
}
