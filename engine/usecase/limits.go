package usecase

import (
	"math"
	"sync"
	"time"

	"cryptoserve/engine/access/limit"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// Maximum numbers of addresses, subjects and contexts that the rate limiters track.
const (
	limitedAddresses = 1 << 16
	limitedSubjects  = 1 << 16
	limitedContexts  = 1 << 14
)

// denialRate limits the audit records that unauthenticated callers can cause, so that they cannot fill the disk.
// Further denials are only counted.
var denialRate = limit.Rate{PerSecond: 10, Burst: 200}

// budgetKey identifies an application's decryption budget in a context.
type budgetKey struct{ application, context string }

// limits holds this node's rate limiters and decryption budgets; see appliance/docs/operate/access.md. Rate limits are
// per node, but nodes exchange budget usage.
type limits struct {
	addresses       limit.RateLimiter[string] // by tenant and address
	subjects        limit.RateLimiter[string] // by application or user ID
	contexts        limit.RateLimiter[string] // by tenant and context
	budgets         limit.BudgetLimiter[budgetKey]
	unauthenticated limit.RateLimiter[string] // unauthenticated denials, by address
	unreported      unreportedSpending        // budget usage not yet sent to peers
	settings        sync.Map                  // tenant ID -> cached *rates
}

// rates caches a tenant's rate limit settings until the store's epoch changes.
type rates struct {
	epoch                     uint64
	address, subject, context limit.Rate
}

func newLimits() *limits {
	return &limits{
		addresses: limit.NewBuckets[string](limitedAddresses), subjects: limit.NewBuckets[string](limitedSubjects),
		contexts: limit.NewBuckets[string](limitedContexts), budgets: limit.NewBudget[budgetKey](limitedSubjects),
		unauthenticated: limit.NewBuckets[string](limitedAddresses),
		unreported:      newUnreportedSpending(),
	}
}

// settingsActions are the actions needed to change a tenant's settings. They are exempt from the configured rate
// limits, so that a limit that was set too low can be corrected. Every request is checked against this slice, which is
// faster to scan than a lookup in the rbac action table.
var settingsActions = rbac.SettingsActions()

// settingsRate is the fixed per-user rate limit for settingsActions.
var settingsRate = limit.Rate{PerSecond: 10, Burst: 50}

// submissionRate is the fixed per-user rate limit for rbac.RecordSubmission. It is separate, so that the record of a form
// neither uses up the limit of the form's own calls nor fails because of them.
var submissionRate = limit.Rate{PerSecond: 50, Burst: 500}

// mayRepairSettings reports whether the subject is a user who may change the tenant's settings or approve such a change.
func (b *Base) mayRepairSettings(c *Call) bool {
	u := b.Store.View().Tenant(c.Subject.Tenant).User(c.Subject.ID)
	return u != nil && (rbac.UserMay(u.Roles, rbac.ChangeSettings) || rbac.UserMay(u.Roles, rbac.DecideApproval))
}

// authorizeAnyContext denies a subject that cannot perform the action in any context: a user without the required role,
// or an application without a suitable grant.
func (b *Base) authorizeAnyContext(c *Call, action rbac.Action) error {
	s := c.Subject
	if s.Kind != rbac.KindApplication {
		_, err := b.AuthorizeUser(c, action)
		return err
	}
	if err := b.RequireLease(c); err != nil {
		return err
	}
	view := b.Store.View()
	app, err := b.CurrentApplication(view, view.Tenant(s.Tenant), s)
	if err != nil {
		return err
	}
	if rbac.ApplicationMayAnywhere(s, app, action) {
		return nil
	}
	return PermissionDenied(s, action, "in any context")
}

// ratesOf returns a tenant's current rate limits.
func (b *Base) ratesOf(tenant string) *rates {
	epoch := b.Store.Epoch()
	if known, ok := b.limits.settings.Load(tenant); ok {
		if r := known.(*rates); r.epoch == epoch {
			return r
		}
	}
	s := b.Store.View().Tenant(tenant).Record().EffectiveSettings()
	r := &rates{epoch: epoch, address: rateOf(s.AddressRate), subject: rateOf(s.SubjectRate), context: rateOf(s.ContextRate)}
	b.limits.settings.Store(tenant, r)
	return r
}

// rateOf converts a rate limit setting to a limit.Rate. Settings saved by older releases may have a nonzero burst with
// a rate of 0. rateOf treats that as no limit, because the token bucket would never refill.
func rateOf(r entity.Rate) limit.Rate {
	if r.PerSecond == 0 {
		return limit.Rate{}
	}
	return limit.Rate{PerSecond: float64(r.PerSecond), Burst: int(r.Burst)}
}

// denyRateLimited rejects a call that exceeds a rate limit. At most one denial per second is audited for each action
// and address, and that audit record includes a count of the other denials.
func (b *Base) denyRateLimited(c *Call, action rbac.Action, what string, retry time.Duration) error {
	r := c.Begin(action)
	r.Resource = what
	return b.FinishCoalesced(c, &r, RateLimitError("requests from this "+what, retry))
}

// RateLimitError returns a fault.RateLimited error. The first argument is a plural noun phrase that names the limited
// operations.
func RateLimitError(what string, retry time.Duration) error {
	denial := fault.Wrap(fault.RateLimited, "engine.limit", "too many "+what+"; retry later", causeLimited)
	if retry == limit.Never {
		denial.Detail = "this single request exceeds the limit on " + what + "; send a smaller request"
		retry = math.MaxInt32 * time.Second
	}
	denial.RetryAfter = retry
	return denial
}

// ChargeContext counts the given number of operations against a context's rate limit. It returns fault.RateLimited if
// the limit is exceeded.
func (b *Base) ChargeContext(call *Call, context string, operations int) error {
	rates := b.ratesOf(call.Subject.Tenant)
	if rates.context == (limit.Rate{}) {
		return nil
	}

	unpaid := deductPaid(&call.prepaid.operations, operations)
	if retry, ok := b.limits.contexts.Allow(call.Subject.Tenant+" "+context, rates.context, unpaid, b.Now()); !ok {
		return RateLimitError("requests in this context", retry)
	}

	call.spent.operations += operations
	return nil
}

// SpendBudget charges decrypted records and bytes to an application's decryption budget in a context. The budget limits
// how much data an attacker can decrypt with a stolen access token.
func (b *Base) SpendBudget(c *Call, context string, budget limit.Allowance, records, bytes int) error {
	if budget == (limit.Allowance{}) {
		return nil
	}
	key := budgetKey{c.Subject.ID, context}
	moreRecords, moreBytes := deductPaid(&c.prepaid.records, records), deductPaid(&c.prepaid.bytes, bytes)
	if retry, ok := b.limits.budgets.Spend(key, budget, int64(moreRecords), int64(moreBytes), b.Now()); !ok {
		return RateLimitError("decryptions under this decryption budget", retry)
	}
	if !b.SingleNode() {
		b.limits.unreported.add(key, budget.Window, int64(moreRecords), int64(moreBytes))
	}
	c.spent.records += records
	c.spent.bytes += bytes
	return nil
}

// BudgetOf returns a grant's decryption budget, or the tenant's default budget if the grant has none.
func BudgetOf(tenant *entity.Tenant, g entity.Grant) limit.Allowance {
	b := g.Budget
	if b == nil {
		b = tenant.EffectiveSettings().Budget
	}
	if b == nil {
		return limit.Allowance{}
	}
	return limit.Allowance{
		Records: clamp(b.Records), Bytes: clamp(b.Bytes), Window: time.Duration(b.Seconds) * time.Second,
	}
}

func clamp(n uint64) int64 { return int64(min(n, math.MaxInt64)) }
