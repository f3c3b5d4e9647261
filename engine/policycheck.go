package engine

import (
	"slices"
	"strings"
	"sync/atomic"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/access/rules"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/classify"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// policySet holds the policies that apply to one action and one class of key use ("protect" or "process"). It also
// holds the part of the rule input that is the same for every call.
//
// Static policies depend on neither data size nor time, so they are evaluated once per algorithm. Dynamic policies are
// evaluated on every call.
type policySet struct {
	static, dynamic []*compiledPolicy
	input           rules.Input // without algorithm, size and time
	verdicts        atomic.Pointer[[]*staticVerdict]
}

// staticVerdict is the result of the static policies for an algorithm.
type staticVerdict struct {
	algorithm algs.Name
	variant   algs.Variant
	input     rules.Input // including the algorithm
	policyResult
}

// policyResult accumulates the results of several policies.
type policyResult struct {
	denial   error
	warnings []string
	unmet    []string // names of violated policies, for the audit record
}

// add evaluates one policy and records its result.
func (f *policyResult) add(s *compiledPolicy, in *rules.Input) (met bool, err error) {
	met, err = s.evaluate(in)
	if met && err == nil {
		return true, nil
	}
	f.addUnmet(s)
	return false, err
}

// addUnmet records a policy violation according to its enforcement level.
func (f *policyResult) addUnmet(s *compiledPolicy) {
	f.unmet = append(f.unmet, s.Name)
	switch s.Enforcement {
	case entity.EnforceNone:
	case entity.EnforceWarn:
		f.warnings = append(f.warnings, s.message())
	default:
		if f.denial == nil {
			f.denial = policyDenialError(s)
		}
	}
}

// recordUnmet adds the names of violated policies to the audit record, without duplicates.
func (f *policyResult) recordUnmet(r *audit.Record) {
	for _, name := range f.unmet {
		if !slices.Contains(strings.Split(r.Policies, ","), name) {
			r.Policies = strings.TrimPrefix(r.Policies+","+name, ",")
		}
	}
}

// attachPolicies stores the policies that apply to the action in the authorization decision p.
func (e *Engine) attachPolicies(p *plan, app *entity.Application, action rbac.Action, epoch uint64) {
	policies := e.policyCache.forTenant(p.context.Tenant, p.tenant, epoch)
	if len(policies) == 0 {
		return
	}
	switch action {
	case rbac.Rewrap, rbac.RewrapBatch: // a rewrap both decrypts and encrypts
		p.processPolicies = newPolicySet(policies, p.context, app, action, keys.Process)
		p.protectPolicies = newPolicySet(policies, p.context, app, action, keys.Protect)
	default:
		if rbac.ClassOf(action) == keys.Process {
			p.processPolicies = newPolicySet(policies, p.context, app, action, keys.Process)
		} else {
			p.protectPolicies = newPolicySet(policies, p.context, app, action, keys.Protect)
		}
	}
}

// newPolicySet returns nil if no policy applies to the action in the context.
func newPolicySet(
	policies []*compiledPolicy, context *entity.Context, app *entity.Application, action rbac.Action,
	class keys.Class,
) *policySet {
	c := &policySet{}
	for _, s := range policies {
		switch s := s.scoped(context, action, class); {
		case s == nil:
		case s.dynamic():
			c.dynamic = append(c.dynamic, s)
		default:
			c.static = append(c.static, s)
		}
	}
	if len(c.static)+len(c.dynamic) == 0 {
		return nil
	}
	c.input = ruleInput(context, app, action, class)
	return c
}

// ruleInput returns the policy input for an action in a context. app may be nil.
func ruleInput(context *entity.Context, app *entity.Application, action rbac.Action, class keys.Class) rules.Input {
	return rules.Input{
		Context: ruleContext(context), Identity: iam.PolicyIdentity(app), Operation: operationName(action), Class: className(class),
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
func (c *policySet) verdictFor(row algs.Row) *staticVerdict {
	kept := c.verdicts.Load()
	if kept != nil {
		for _, v := range *kept {
			if v.algorithm == row.Name && v.variant == row.Variant {
				return v
			}
		}
	}
	v := &staticVerdict{algorithm: row.Name, variant: row.Variant, input: c.input}
	v.input.Algorithm = rules.AlgorithmOf(row)
	for _, s := range c.static {
		_, _ = v.add(s, &v.input) // the outcome is recorded in v
	}
	// If two calls store a verdict concurrently, one is lost and recomputed later.
	next := []*staticVerdict{v}
	if kept != nil {
		next = append(slices.Clip(*kept), v)
	}
	c.verdicts.CompareAndSwap(kept, &next)
	return v
}

// sizeUnknown is passed as the data size when the size is not known, as for a stream of undeclared length. Policies
// that depend on size or time are then skipped. For a stream, they are evaluated when the stream ends.
const sizeUnknown = -1

// sizeClientSide stands in for the data size when the client encrypts or decrypts locally with a message key. The node
// never sees those messages, so every policy that depends on size or time counts as violated.
const sizeClientSide = -2

// checkPolicies evaluates the policies attached to p for an algorithm and data size, and returns their warnings. It
// adds the names of violated policies to the audit record. If an enforced policy is violated, the error is
// fault.Forbidden.
func (e *Engine) checkPolicies(p *plan, class keys.Class, row algs.Row, size int, r *audit.Record) (warnings []string, err error) {
	c := p.protectPolicies
	if class == keys.Process {
		c = p.processPolicies
	}
	if c == nil {
		return nil, nil
	}
	v := c.verdictFor(row)
	v.recordUnmet(r)
	if v.denial != nil || len(c.dynamic) == 0 || size == sizeUnknown {
		return v.warnings, v.denial
	}
	in := v.input
	in.Bytes, in.Time = int64(size), e.now()
	var now policyResult
	for _, s := range c.dynamic {
		if size == sizeClientSide {
			now.addUnmet(s)
		} else {
			_, _ = now.add(s, &in) // the outcome is recorded in now
		}
	}
	now.recordUnmet(r)
	return append(slices.Clip(v.warnings), now.warnings...), now.denial
}

// isPolicyDenial reports whether err was caused by an enforced policy.
func isPolicyDenial(err error) bool { return fault.CauseOf(err) == causePolicy }
