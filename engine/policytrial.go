package engine

import (
	"context"
	"slices"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/access/rules"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// PolicyTrial describes an operation to test against policies. Nothing is encrypted or decrypted.
type PolicyTrial struct {
	Context     string
	Operation   string // an action that uses a key
	Application string // application ID; if empty, grants are not checked
	Algorithm   string // defaults to the algorithm used with the context key
	Expression  string // optional unsaved rule, treated as enforced
	Bytes       int
}

// PolicyDecision is the result of one policy. Error is set if its rule could not be evaluated, which counts as a
// violation.
type PolicyDecision struct {
	Policy      string
	Enforcement entity.Enforcement
	Met         bool
	Error       string
	Message     string // the message that the caller would see; empty if Met
}

// PolicyVerdict is the result of TestPolicy.
type PolicyVerdict struct {
	Allowed bool
	// Reason is set if the operation would be denied before any policy is evaluated.
	Reason    string
	Decisions []PolicyDecision
	Algorithm string
	Warnings  []string
}

// trialPolicyName is the policy name under which TestPolicy reports the result of PolicyTrial.Expression. It is not a
// valid policy name, so it cannot collide with a saved policy.
const trialPolicyName = "(expression)"

// TestPolicy explains whether an operation would be allowed, using the same checks as the operation itself. For a
// rewrap it evaluates only the encryption step.
func (e *Engine) TestPolicy(ctx context.Context, c *usecase.Call, in *PolicyTrial) (PolicyVerdict, error) {
	r := c.Begin(rbac.TestPolicy)
	r.Context, r.Resource = in.Context, in.Operation
	var out PolicyVerdict
	_, err := e.base.AuthorizeUser(c, rbac.TestPolicy)
	if err == nil {
		out, err = e.runPolicyTrial(ctx, c.Subject.Tenant, in)
	}
	if err == nil {
		err = e.base.RecheckUser(c, rbac.TestPolicy) // the wait to compile may outlast the read lease
	}
	r.Algorithm = out.Algorithm
	if err := e.base.Finish(c, &r, err); err != nil {
		return PolicyVerdict{}, err
	}
	return out, nil
}

func (e *Engine) runPolicyTrial(ctx context.Context, tenantID string, in *PolicyTrial) (PolicyVerdict, error) {
	action := rbac.Action(in.Operation)
	class := rbac.ClassOf(action)
	if class == keys.ClassUnknown {
		return PolicyVerdict{}, fault.BadField("operation", "must be an action that uses a key")
	}
	if in.Bytes < 0 {
		return PolicyVerdict{}, fault.BadField("bytes", "must not be negative")
	}
	record, err := e.contextRecord(tenantID, in.Context)
	if err == nil && in.Expression != "" {
		err = e.compileRule(ctx, in.Expression)
	}
	if err != nil {
		return PolicyVerdict{}, err
	}
	epoch := e.store.Epoch()
	tenant := e.store.View().Tenant(tenantID)
	var app *entity.Application
	if in.Application != "" {
		if app = tenant.Application(in.Application); app == nil {
			return PolicyVerdict{}, fault.New(fault.NotFound, "engine.policy", "application not found")
		}
	}
	row, committed, denial, err := e.trialAlgorithm(record, action, in.Algorithm)
	if err != nil {
		return PolicyVerdict{}, err
	}
	out := PolicyVerdict{Allowed: true, Algorithm: string(row.Name), Warnings: committed}
	switch {
	case record.Status != entity.Enabled:
		out.Reason = "the context is disabled"
	case app != nil && app.Status != entity.Enabled:
		out.Reason = "the application is disabled"
	case app != nil && !rbac.ApplicationMay(&rbac.Subject{}, app, action, in.Context):
		out.Reason = "the application has no grant for this operation in the context"
	case denial != nil:
		out.Reason = denial.Detail
	}
	policies := slices.Clone(e.policyCache.forTenant(tenantID, tenant, epoch))
	if in.Expression != "" {
		policies = append(policies, e.policyCache.compilePolicy(&entity.Policy{
			Tenant: tenantID, Name: trialPolicyName, Expression: in.Expression, Status: entity.Enabled,
		}))
	}
	e.evaluateEach(&out, policies, record, app, action, class, row, in.Bytes)
	out.Allowed = out.Allowed && out.Reason == ""
	return out, nil
}

// evaluateEach evaluates every policy that applies to the operation and adds the decisions to out.
func (e *Engine) evaluateEach(
	out *PolicyVerdict, policies []*compiledPolicy, context *entity.Context, app *entity.Application,
	action rbac.Action,
	class keys.Class, row algs.Row, size int,
) {
	c := newPolicySet(policies, context, app, action, class)
	if c == nil {
		return
	}
	in := c.input
	in.Algorithm, in.Bytes, in.Time = rules.AlgorithmOf(row), int64(size), e.now()
	var all policyResult
	for _, s := range slices.Concat(c.static, c.dynamic) {
		d := PolicyDecision{Policy: s.Name, Enforcement: s.Enforcement}
		var err error
		if d.Met, err = all.add(s, &in); err != nil {
			d.Error = publicDetail(err)
		}
		if !d.Met {
			d.Message = s.message()
		}
		out.Decisions = append(out.Decisions, d)
	}
	out.Allowed = all.denial == nil
	out.Warnings = mergeWarnings(out.Warnings, all.warnings)
}

// trialAlgorithm chooses the algorithm as the tested operation would. If that algorithm is not allowed, it returns both
// the algorithm and the denial.
func (e *Engine) trialAlgorithm(
	context *entity.Context, action rbac.Action, name string,
) (row algs.Row, warnings []string, denial *fault.Error, err error) {
	if name == "" && !usesContextKey(action) {
		return row, nil, nil, fault.BadField("algorithm", "is required for operations that use a named key")
	}
	p := &plan{context: context}
	p.defaultSuite, p.defaultSuiteErr = e.defaultSuite(context)
	row, known := algs.Lookup(algs.Canonical(name))
	switch {
	case name == "":
		row, _ = algs.Lookup(context.Algorithm)
	case !known || usesContextKey(action) && row.Class != algs.ClassAEAD && row.Class != algs.ClassHybrid:
		return row, nil, nil, fault.BadField("algorithm", "is unknown or not supported for this operation")
	}
	if rbac.ClassOf(action) == keys.Process {
		denial, _ = e.checkFIPS(row, algs.Process).(*fault.Error) //nolint:errorlint // the error is never wrapped
		return row, nil, denial, nil
	}
	if !usesContextKey(action) {
		denial, _ = e.checkFIPS(row, algs.Protect).(*fault.Error) //nolint:errorlint // the error is never wrapped
		return row, e.fipsWarnings(row), denial, nil
	}
	chosen, err := e.chooseSuite(p, name, "")
	if action == rbac.EncryptStream {
		chosen, err = e.streamSuite(p)
	}
	if err != nil {
		denial, _ = err.(*fault.Error) //nolint:errorlint // the error is never wrapped
		return row, nil, denial, nil
	}
	return chosen.row, chosen.warnings, nil, nil
}

// usesContextKey reports whether an action uses the context key rather than a named key.
func usesContextKey(a rbac.Action) bool {
	switch a {
	case rbac.Encrypt, rbac.EncryptStream, rbac.EncryptBatch, rbac.Decrypt, rbac.DecryptStream, rbac.DecryptBatch,
		rbac.Rewrap, rbac.RewrapBatch, rbac.DataKey, rbac.DataKeyWrapped:
		return true
	default:
		return false
	}
}
