package engine

import (
	"slices"
	"strings"
	"sync"

	"github.com/maypok86/otter/v2"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/access/rules"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// Cache sizes for compiled expressions and for policies across all tenants.
const (
	maxCompiledRules  = 10_000
	maxCachedPolicies = 20_000
)

// compiledPolicy is an enabled policy with its compiled rule.
type compiledPolicy struct {
	*directory.Policy

	rule *rules.Rule
	// compileErr is set if the rule does not compile on this node, which can happen if a newer release accepted it.
	compileErr error
	// operations lists the values of the "operation" variable for which the rule is evaluated. If it is nil, the
	// input's value is used. See scoped.
	operations []string
}

// dynamic reports whether the rule depends on the size or time of a call.
func (s *compiledPolicy) dynamic() bool { return s.rule != nil && s.rule.Dynamic() }

// evaluate reports whether an operation satisfies the policy. An evaluation error counts as a violation.
func (s *compiledPolicy) evaluate(in *rules.Input) (bool, error) {
	if s.compileErr != nil {
		return false, s.compileErr
	}
	if s.operations == nil {
		return s.rule.Eval(in)
	}
	as := *in
	for _, as.Operation = range s.operations {
		if met, err := s.rule.Eval(&as); !met || err != nil {
			return false, err
		}
	}
	return true, nil
}

// message returns the text shown to the caller when the policy is violated.
func (s *compiledPolicy) message() string {
	if s.Message == "" {
		return "policy " + s.Name
	}
	return "policy " + s.Name + ": " + s.Message
}

// strictness ranks enforcement levels, with the most lenient lowest.
func strictness(e directory.Enforcement) int {
	switch e {
	case directory.EnforceNone:
		return 0
	case directory.EnforceWarn:
		return 1
	default:
		return 2
	}
}

// tenantPolicies holds a tenant's enabled policies, strictest first. The epoch field is the store's epoch when they
// were last checked against the replicated state.
type tenantPolicies struct {
	mu      sync.Mutex
	epoch   uint64
	loaded  bool
	records []*directory.Policy // all records read, including disabled ones
	enabled []*compiledPolicy
}

// policyCache caches each tenant's policies, and compiled rules by expression, so that unrelated writes do not cause
// recompilation.
type policyCache struct {
	tenants *otter.Cache[string, *tenantPolicies]
	rules   *otter.Cache[string, *compiledPolicy] // only rule and compileErr are set
}

func newPolicyCache() (*policyCache, error) {
	cache, err := otter.New(&otter.Options[string, *tenantPolicies]{
		MaximumWeight:    maxCachedPolicies,
		Weigher:          func(_ string, b *tenantPolicies) uint32 { return uint32(len(b.enabled)) + 1 }, //nolint:gosec // the policy count is bounded
		ExpiryCalculator: otter.ExpiryAccessing[string, *tenantPolicies](defaultCacheIdle),
	})
	if err != nil {
		return nil, err
	}
	compiled, err := otter.New(&otter.Options[string, *compiledPolicy]{
		MaximumSize:      maxCompiledRules,
		ExpiryCalculator: otter.ExpiryAccessing[string, *compiledPolicy](defaultCacheIdle),
	})
	if err != nil {
		return nil, err
	}
	return &policyCache{tenants: cache, rules: compiled}, nil
}

// forTenant returns a tenant's enabled policies, reloading them if epoch differs from the cached one. The caller must
// read the store's epoch before it obtains tenant, so that old policies are never cached under a newer epoch.
func (b *policyCache) forTenant(id string, tenant usecase.TenantView, epoch uint64) []*compiledPolicy {
	policies, ok := b.tenants.GetIfPresent(id)
	if !ok {
		policies, _ = b.tenants.SetIfAbsent(id, &tenantPolicies{})
	}
	policies.mu.Lock()
	defer policies.mu.Unlock()
	if policies.loaded && policies.epoch == epoch {
		return policies.enabled
	}
	records := tenant.Policies()
	if !policies.loaded || !slices.Equal(records, policies.records) {
		policies.enabled = b.compileEnabled(records)
		policies.records, policies.loaded = records, true
		b.tenants.Set(id, policies) // updates its weight
	}
	policies.epoch = epoch
	return policies.enabled
}

func (b *policyCache) compileEnabled(records []*directory.Policy) []*compiledPolicy {
	var enabled []*compiledPolicy
	for _, p := range records {
		if p.Status == directory.Enabled {
			enabled = append(enabled, b.compilePolicy(p))
		}
	}
	slices.SortStableFunc(enabled,
		func(x, y *compiledPolicy) int { return strictness(y.Enforcement) - strictness(x.Enforcement) })
	return enabled
}

// compilePolicy compiles a policy's rule, using the cache if possible.
func (b *policyCache) compilePolicy(p *directory.Policy) *compiledPolicy {
	found, ok := b.rules.GetIfPresent(p.Expression)
	if !ok {
		found = &compiledPolicy{}
		found.rule, found.compileErr = rules.Compile(p.Expression)
		b.rules.Set(p.Expression, found)
	}
	return &compiledPolicy{Policy: p, rule: found.rule, compileErr: found.compileErr}
}

// Names of the key usage classes in policy expressions and scopes.
const (
	classProtect = "protect"
	classProcess = "process"
)

func className(c keys.Class) string {
	if c == keys.Process {
		return classProcess
	}
	return classProtect
}

// operationName returns the value of the "operation" variable for an action, which is the part after the last dot.
func operationName(a rbac.Action) string {
	return string(a)[strings.LastIndexByte(string(a), '.')+1:]
}

const causePolicy fault.Cause = "policy"

// policyDenialError returns the error for an operation that violates an enforced policy.
func policyDenialError(s *compiledPolicy) error {
	return fault.Wrap(fault.Forbidden, "engine.policy", s.message(), causePolicy)
}
