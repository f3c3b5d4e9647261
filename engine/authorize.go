package engine

import (
	"cmp"
	"sync/atomic"

	"cryptoserve/engine/access/limit"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/usecase"
)

// maxPlans is the maximum number of cached authorization decisions (see plan).
const maxPlans = 10_000

// plan is a cached authorization decision that allows one subject to perform one action in one context. It is valid
// until the store's epoch changes. The epoch is a counter that changes whenever a write may have affected a permission,
// a context or a key state.
type plan struct {
	key     planKey
	epoch   uint64
	tenant  usecase.TenantView
	context *entity.Context
	active  *keys.Version // active version of the named key or context key
	counter *usageCounter // counts uses of active
	// defaultSuite is the context's default algorithm. defaultSuiteErr is set if the FIPS mode does not allow
	// encrypting with it.
	defaultSuite    suite
	defaultSuiteErr error
	namedKey        *keys.NamedKey // nil if the action uses the context key
	// Key versions numbered below minVersion cannot be used. If allowCompromised is true, the subject may use versions
	// marked as compromised to decrypt or verify existing data.
	minVersion       uint32
	allowCompromised bool
	budget           limit.Allowance // the subject's decryption budget
	// protectPolicies apply when the action protects new data (encrypts or signs), and processPolicies when it
	// processes existing data (decrypts or verifies). Each is nil if no policy applies.
	protectPolicies, processPolicies *policySet
	// dek points to the cached data key of the active version, to save a cache lookup. The pointer does not pin the
	// key: the cache can still evict and zeroize it, after which acquiring the key fails. If dek is nil, the key is
	// looked up in the cache.
	dek atomic.Pointer[cachedKey[sensitive.Bytes]]
}

// strict reports whether the context has strict consistency. Each use of such a context waits for a Raft log barrier
// instead of relying on the node's read lease.
func (p *plan) strict() bool { return p != nil && p.context.Consistency == entity.Strict }

// planKey is the cache key of an authorization decision (plan). Exactly one of context and keyName is set.
type planKey struct {
	subject *rbac.Subject
	action  rbac.Action
	context string
	keyName string
}

var errContextName = &fault.Error{
	Kind: fault.Malformed, Op: "engine.authorize", Detail: "invalid context name",
	Fields: []fault.Field{{Name: "context", Detail: entity.NameRule}},
}

// authorize checks that an application may use a context's key for an action. Unless the context has strict
// consistency, it also fails if this node has no valid read lease.
func (e *Engine) authorize(c *usecase.Call, action rbac.Action, context string) (*plan, error) {
	if c.Subject == nil {
		return nil, usecase.ErrNotAuthenticated
	}
	lease := e.store.Lease() // the lease covers only state that is read after it
	p, err := e.planFor(c, action, context)
	return p, e.base.CheckLease(c, lease, p.strict(), err)
}

func (e *Engine) planFor(c *usecase.Call, action rbac.Action, context string) (*plan, error) {
	epoch := e.base.EpochFor(c)
	key := planKey{c.Subject, action, context, ""}
	if p := e.cachedPlan(key, epoch); p != nil {
		return p, nil
	}
	p, err := e.compilePlan(c.Subject, action, context, epoch)
	if err != nil {
		return nil, err
	}
	p.key = key
	e.plans.Set(key, p)
	return p, nil
}

// cachedPlan returns the cached authorization decision for k. It returns nil if there is none, or if the decision was
// made in a different epoch and so may be out of date.
func (e *Engine) cachedPlan(k planKey, epoch uint64) *plan {
	if p := e.hotPlans.get(k, epoch); p != nil {
		return p
	}
	if len(k.context) > entity.ContextNameMax || len(k.keyName) > keys.NameMax {
		return nil
	}
	if p, ok := e.plans.GetIfPresent(k); ok && p.epoch == epoch {
		e.hotPlans.put(p)
		return p
	}
	return nil
}

// compilePlan authorizes an action from the replicated state and returns the decision as a plan. The caller must read
// the store's epoch before the call. Otherwise a decision based on old state could be cached as current.
func (e *Engine) compilePlan(s *rbac.Subject, action rbac.Action, name string, epoch uint64) (*plan, error) {
	if !entity.ValidContextName(name) {
		return nil, errContextName
	}
	if s.Kind != rbac.KindApplication {
		return nil, deniedInContext(s, action, name)
	}
	view := e.store.View()
	tenant := view.Tenant(s.Tenant)
	app, err := usecase.CurrentApplication(view, tenant, s)
	if err != nil {
		return nil, err
	}
	context := tenant.Context(name)
	if context == nil && rbac.WithinPrefixGrant(s, app, action, name) {
		return nil, notFoundInGrant("context", name)
	}
	if context == nil || !rbac.ApplicationMay(s, app, action, name) {
		return nil, deniedInContext(s, action, name)
	}
	if context.Status != entity.Enabled {
		return nil, fault.New(fault.Forbidden, "engine.authorize", "the context is disabled; ask an administrator to enable it")
	}
	active := tenant.Version(context.ActiveKey)
	if active == nil {
		return nil, fault.New(fault.Internal, "engine.authorize", "the context has no active key version")
	}
	grant := app.GrantIn(context)
	p := &plan{
		epoch: epoch, tenant: tenant, context: context, active: active, counter: e.counters.forVersion(active),
		minVersion:       context.MinimumVersion,
		allowCompromised: grant.Compromised, budget: usecase.BudgetOf(tenant.Record(), grant),
	}
	p.defaultSuite, p.defaultSuiteErr = e.defaultSuite(context)
	e.attachPolicies(p, app, action, epoch)
	return p, nil
}

var errKeyName = &fault.Error{
	Kind: fault.Malformed, Op: "engine.authorize", Detail: "invalid key name",
	Fields: []fault.Field{{Name: "key", Detail: entity.NameRule}},
}

// authorizeKey is like authorize for a named key. The application needs a grant for the key's context.
func (e *Engine) authorizeKey(c *usecase.Call, action rbac.Action, name string) (*plan, error) {
	if c.Subject == nil {
		return nil, usecase.ErrNotAuthenticated
	}
	lease := e.store.Lease() // the lease covers only state that is read after it
	p, err := e.keyPlanFor(c, action, name)
	return p, e.base.CheckLease(c, lease, p.strict(), err)
}

func (e *Engine) keyPlanFor(c *usecase.Call, action rbac.Action, name string) (*plan, error) {
	epoch := e.base.EpochFor(c)
	key := planKey{c.Subject, action, "", name}
	if p := e.cachedPlan(key, epoch); p != nil {
		return p, nil
	}
	p, err := e.compileKeyPlan(c.Subject, action, name, epoch)
	if err != nil {
		return nil, err
	}
	p.key = key
	e.plans.Set(key, p)
	return p, nil
}

func (e *Engine) compileKeyPlan(s *rbac.Subject, action rbac.Action, name string, epoch uint64) (*plan, error) {
	if !keys.ValidName(name) {
		return nil, errKeyName
	}
	if s.Kind != rbac.KindApplication {
		return nil, deniedWithKey(s, action, name)
	}
	view := e.store.View()
	tenant := view.Tenant(s.Tenant)
	app, err := usecase.CurrentApplication(view, tenant, s)
	if err != nil {
		return nil, err
	}
	key := tenant.NamedKey(name)
	// A key in a context for which the application has no grant must look like a missing key.
	hidden := key == nil || !rbac.ApplicationMay(s, app, rbac.ReadKey, key.Context)
	if hidden && rbac.WithinPrefixGrant(s, app, action, name) {
		return nil, notFoundInGrant("key", name)
	}
	if hidden || !rbac.ApplicationMay(s, app, action, key.Context) {
		return nil, deniedWithKey(s, action, name)
	}
	context := tenant.Context(key.Context)
	switch {
	case context == nil || context.Status != entity.Enabled:
		return nil, fault.New(fault.Forbidden, "engine.authorize", "the key's context is disabled; ask an administrator to enable it")
	case key.Disabled:
		return nil, fault.New(fault.KeyState, "engine.authorize", "the key is disabled; ask an administrator to enable it")
	}
	active := tenant.Version(key.ActiveKey)
	if active == nil {
		return nil, fault.New(fault.Internal, "engine.authorize", "the key has no active version")
	}
	grant := app.GrantIn(context)
	p := &plan{
		epoch: epoch, tenant: tenant, context: context, active: active, counter: e.counters.forVersion(active),
		namedKey:         key,
		minVersion:       key.MinimumVersion,
		allowCompromised: grant.Compromised, budget: usecase.BudgetOf(tenant.Record(), grant),
	}
	e.attachPolicies(p, app, action, epoch)
	return p, nil
}

// notFoundInGrant returns the error for a missing context or key whose name one of the caller's prefix grants covers.
func notFoundInGrant(kind, name string) error {
	return fault.New(fault.NotFound, "engine.authorize", kind+` "`+name+`" not found; check the name, or create it`)
}

// deniedInContext returns the permission error for a context. The error is the same whether the subject may not use the
// context or the context does not exist.
func deniedInContext(s *rbac.Subject, action rbac.Action, name string) error {
	return usecase.DeniedInContext(s, action, name)
}

// deniedWithKey is like deniedInContext for a named key. It omits the key's context, which the request did not name.
func deniedWithKey(s *rbac.Subject, action rbac.Action, name string) error {
	return usecase.PermissionDenied(s, action, `with key "`+name+`"`)
}

// describeKey adds p's key to the audit record of an action that can use a context's key or a named key.
func (p *plan) describeKey(action rbac.Action, r *audit.Record) {
	if r.Context = p.context.Name; p.namedKey != nil {
		r.Resource = cmp.Or(r.Resource, p.namedKey.Name) // a rewrap records the previous key version instead
		if action == rbac.Encrypt || action == rbac.Decrypt {
			r.Action = string(p.key.action)
		}
	}
}

// versionSelector chooses the key version that protects new data.
type versionSelector interface {
	// Version returns the version, if its state and format allow it to protect new data.
	Version(p *plan) (*keys.Version, error)
	// Requested returns the number of the version that the caller asked for, or 0, and whether callers can ask for one.
	Requested() (number uint32, selectable bool)
}

// activeVersion selects the active version.
type activeVersion struct{}

// Version implements versionSelector.
func (activeVersion) Version(p *plan) (*keys.Version, error) {
	return p.active, requireProtect(p.active)
}

// Requested implements versionSelector.
func (activeVersion) Requested() (number uint32, selectable bool) { return 0, false }
