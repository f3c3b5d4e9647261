package keyuse

import (
	"cmp"
	"context"
	"sync/atomic"

	"cryptoserve/engine/access/limit"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/internal/policyeval"
	"cryptoserve/engine/material/keyring"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/usecase"
)

// maxPlans is the maximum number of cached authorization decisions (see Plan).
const maxPlans = 10_000

// Plan is a cached authorization decision that allows one subject to perform one action in one context. It is valid
// until the store's epoch changes. The epoch is a counter that changes whenever a write may have affected a permission,
// a context or a key state.
type Plan struct {
	key     planKey
	Epoch   uint64
	Tenant  usecase.TenantView
	Context *entity.Context
	Active  *keys.Version         // active version of the named key or context key
	Counter *keyring.UsageCounter // counts uses of active
	// DefaultSuite is the context's default algorithm. DefaultSuiteErr is set if the FIPS mode does not allow
	// encrypting with it.
	DefaultSuite    Suite
	DefaultSuiteErr error
	NamedKey        *keys.NamedKey // nil if the action uses the context key
	namesakes       []keyref.TransitKey
	// If allowCompromised is true, the subject may use versions marked as compromised to decrypt or verify existing data.
	allowCompromised bool
	Budget           limit.Allowance // the subject's decryption budget
	// protectPolicies apply when the action protects new data (encrypts or signs), and processPolicies when it
	// processes existing data (decrypts or verifies). Each is nil if no policy applies.
	protectPolicies, processPolicies *policyeval.Set
	// dek points to the cached data key of the active version, to save a cache lookup. The pointer does not pin the
	// key: the cache can still evict and zeroize it, after which acquiring the key fails. If dek is nil, the key is
	// looked up in the cache.
	dek atomic.Pointer[keyring.CachedKey[sensitive.Bytes]]
	// deleted caches the result of deletedKeys.
	deleted atomic.Pointer[[]keyref.TransitKey]
}

// Strict reports whether the context has strict consistency. Each use of such a context waits for a barrier
// instead of relying on the node's read lease.
func (p *Plan) Strict() bool { return p != nil && p.Context.Consistency == entity.Strict }

// planKey is the cache key of an authorization decision (plan). Exactly one of context and KeyName is set.
type planKey struct {
	subject *rbac.Subject
	action  rbac.Action
	context string
	keyName string
}

// Authorize checks that an application may use a context's key for an action. Unless the context has strict
// consistency, it also fails if this node has no valid read lease.
func (s *Service) Authorize(call *usecase.Call, action rbac.Action, context string) (*Plan, error) {
	if call.Subject == nil {
		return nil, usecase.ErrNotAuthenticated
	}

	lease := s.store.Lease() // the lease covers only state that is read after it
	plan, err := s.PlanFor(call, action, context)
	return plan, s.base.CheckLease(call, lease, plan.Strict(), err)
}

// PlanFor is Authorize for a caller that checks call.Subject and the read lease itself.
func (s *Service) PlanFor(call *usecase.Call, action rbac.Action, context string) (*Plan, error) {
	epoch := s.base.EpochFor(call)
	key := planKey{subject: call.Subject, action: action, context: context}
	if plan := s.cachedPlan(key, epoch); plan != nil {
		return plan, nil
	}

	plan, err := s.compilePlan(call.Subject, action, context, epoch)
	if err != nil {
		return nil, err
	}

	plan.key = key
	s.plans.Set(key, plan)
	return plan, nil
}

// cachedPlan returns the cached authorization decision for key. It returns nil if there is none, or if the decision was
// made in a different epoch and so may be out of date.
func (s *Service) cachedPlan(key planKey, epoch uint64) *Plan {
	if plan := s.hotPlans.get(key, epoch); plan != nil {
		return plan
	}

	if len(key.context) > entity.ContextNameMax || len(key.keyName) > keys.NameMax {
		return nil
	}

	if plan, ok := s.plans.GetIfPresent(key); ok && plan.Epoch == epoch {
		s.hotPlans.put(plan)
		return plan
	}
	return nil
}

// compilePlan authorizes an action from the replicated state and returns the decision as a plan. The caller must read
// the store's epoch before the call. Otherwise a decision based on old state could be cached as current.
func (s *Service) compilePlan(subject *rbac.Subject, action rbac.Action, name string, epoch uint64) (*Plan, error) {
	if !entity.ValidContextName(name) {
		return nil, keyref.ErrContextName
	}
	if subject.Kind != rbac.KindApplication {
		return nil, DeniedInContext(subject, action, name)
	}

	view := s.store.View()
	tenant := view.Tenant(subject.Tenant)
	app, err := s.base.CurrentApplication(view, tenant, subject)
	if err != nil {
		return nil, err
	}

	context := tenant.Context(name)
	if context == nil && rbac.WithinPrefixGrant(subject, app, action, name) {
		return nil, notFoundInGrant("context", name)
	}
	if context == nil || !rbac.ApplicationMay(subject, app, action, name) {
		return nil, DeniedInContext(subject, action, name)
	}
	if context.Status != entity.Enabled {
		return nil, fault.New(fault.Forbidden, "engine.authorize", "the context is disabled; ask an administrator to enable it").
			ForKey(context.ActiveKey)
	}

	active := tenant.Version(context.ActiveKey)
	if active == nil {
		return nil, fault.New(fault.Internal, "engine.authorize", "the context has no active key version")
	}

	grant := app.GrantIn(context)
	plan := &Plan{
		Epoch:            epoch,
		Tenant:           tenant,
		Context:          context,
		Active:           active,
		Counter:          s.keyring.CounterOf(active),
		allowCompromised: grant.Compromised,
		Budget:           usecase.BudgetOf(tenant.Record(), grant),
	}
	plan.DefaultSuite, plan.DefaultSuiteErr = s.DefaultSuite(context)
	plan.namesakes = plan.TransitKey().Namesakes(plan.Tenant)
	s.attachPolicies(plan, app, action, epoch)

	return plan, nil
}

// authorizeKey is like Authorize for a named key. The application needs a grant for the key's context.
func (s *Service) authorizeKey(c *usecase.Call, action rbac.Action, name string) (*Plan, error) {
	if c.Subject == nil {
		return nil, usecase.ErrNotAuthenticated
	}
	lease := s.store.Lease() // the lease covers only state that is read after it
	p, err := s.KeyPlanFor(c, action, name)
	return p, s.base.CheckLease(c, lease, p.Strict(), err)
}

// KeyPlanFor is like PlanFor for a named key.
func (s *Service) KeyPlanFor(c *usecase.Call, action rbac.Action, name string) (*Plan, error) {
	epoch := s.base.EpochFor(c)
	key := planKey{c.Subject, action, "", name}
	if p := s.cachedPlan(key, epoch); p != nil {
		return p, nil
	}
	p, err := s.compileKeyPlan(c.Subject, action, name, epoch)
	if err != nil {
		return nil, err
	}
	p.key = key
	s.plans.Set(key, p)
	return p, nil
}

func (s *Service) compileKeyPlan(subject *rbac.Subject, action rbac.Action, name string, epoch uint64) (*Plan, error) {
	if !keys.ValidName(name) {
		return nil, keyref.ErrKeyName
	}
	if subject.Kind != rbac.KindApplication {
		return nil, deniedWithKey(subject, action, name)
	}
	view := s.store.View()
	tenant := view.Tenant(subject.Tenant)
	app, err := s.base.CurrentApplication(view, tenant, subject)
	if err != nil {
		return nil, err
	}
	key := tenant.NamedKey(name)
	if err := usecase.CheckKeyCoverage(subject, app, action, key); err != nil {
		return nil, err
	}

	// A key in a context for which the application has no grant must look like a missing key.
	hidden := key == nil || !rbac.ApplicationMay(subject, app, rbac.ReadKey, key.Context)
	if hidden && rbac.WithinPrefixGrant(subject, app, action, name) {
		return nil, notFoundInGrant("key", name)
	}
	if hidden || !rbac.ApplicationMayKey(subject, app, action, key) {
		return nil, deniedWithKey(subject, action, name)
	}
	context := tenant.Context(key.Context)
	switch {
	case context == nil || context.Status != entity.Enabled:
		return nil, fault.New(fault.Forbidden, "engine.authorize", "the key's context is disabled; ask an administrator to enable it").
			ForKey(key.ActiveKey)
	case key.Disabled:
		return nil, fault.New(fault.KeyState, "engine.authorize", "the key is disabled; ask an administrator to enable it").
			ForKey(key.ActiveKey)
	}
	active := tenant.Version(key.ActiveKey)
	if active == nil {
		return nil, fault.New(fault.Internal, "engine.authorize", "the key has no active version")
	}
	grant := app.GrantIn(context)
	p := &Plan{
		Epoch: epoch, Tenant: tenant, Context: context, Active: active, Counter: s.keyring.CounterOf(active),
		NamedKey:         key,
		allowCompromised: grant.Compromised, Budget: usecase.BudgetOf(tenant.Record(), grant),
	}
	p.namesakes = p.TransitKey().Namesakes(p.Tenant)
	s.attachPolicies(p, app, action, epoch)
	return p, nil
}

// notFoundInGrant returns the error for a missing context or key whose name one of the caller's prefix grants covers.
func notFoundInGrant(kind, name string) error {
	return fault.New(fault.NotFound, "engine.authorize", kind+` "`+name+`" not found; check the name, or create it`)
}

// DeniedInContext returns the permission error for a context. The error is the same whether the subject may not use the
// context or the context does not exist.
func DeniedInContext(s *rbac.Subject, action rbac.Action, name string) error {
	return usecase.DeniedInContext(s, action, name)
}

// deniedWithKey is like DeniedInContext for a named key. It omits the key's context, which the request did not name.
func deniedWithKey(s *rbac.Subject, action rbac.Action, name string) error {
	return usecase.PermissionDenied(s, action, `with key "`+name+`"`)
}

// DescribeKey adds p's key to the audit record of an action that can use a context's key or a named key.
func (p *Plan) DescribeKey(action rbac.Action, record *audit.Record) {
	record.Context = p.Context.Name

	if p.NamedKey != nil {
		record.Resource = cmp.Or(record.Resource, p.NamedKey.Name) // a rewrap records the previous key version instead
		if action == rbac.Encrypt || action == rbac.Decrypt {
			record.Action = string(p.key.action)
		}
	}
}

// WithCaller charges the HSM calls of a named key to the caller's quota. A context's cached key needs no such calls.
func (p *Plan) WithCaller(ctx context.Context, c *usecase.Call) context.Context {
	if p.NamedKey == nil {
		return ctx
	}
	return quota.WithCaller(ctx, c.Caller())
}

// TransitKey returns the key that p authorizes.
func (p *Plan) TransitKey() keyref.TransitKey {
	return keyref.TransitKey{Context: p.Context, NamedKey: p.NamedKey}
}
