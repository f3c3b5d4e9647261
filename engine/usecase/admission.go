package usecase

import (
	"context"
	"slices"

	"cryptoserve/engine/access/limit"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
)

// Admission is what a request passes before its use case: the limits, the wait for new records, and what the API records by itself.
type Admission struct{ base *Base }

// NewAdmission returns the Admission of a Base.
func NewAdmission(b *Base) *Admission { return &Admission{b} }

// Admit charges a call to the limits of its address and subject. Use cases charge the limits of contexts. Errors are
// fault.RateLimited.
func (a *Admission) Admit(c *Call, action rbac.Action) error {
	if slices.Contains(settingsActions, action) && a.base.mayRepairSettings(c) {
		if retry, ok := a.base.limits.subjects.Allow(c.Subject.ID+" settings", settingsRate, 1, a.base.Now()); !ok {
			return a.base.denyRateLimited(c, action, "subject", retry)
		}
		return nil
	}
	r := a.base.ratesOf(c.Subject.Tenant)
	if r.address != (limit.Rate{}) {
		address := quota.NetworkOf(c.Source)
		if retry, ok := a.base.limits.addresses.Allow(c.Subject.Tenant+" "+address, r.address, 1, a.base.Now()); !ok {
			return a.base.denyRateLimited(c, action, "address", retry)
		}
	}
	if retry, ok := a.base.limits.subjects.Allow(c.Subject.ID, r.subject, 1, a.base.Now()); !ok {
		return a.base.denyRateLimited(c, action, "subject", retry)
	}
	return nil
}

// Preauthorize checks whether a subject may do an action at all, before a large body is read. The use case authorizes again with
// the content of the body.
func (a *Admission) Preauthorize(ctx context.Context, c *Call, action rbac.Action) error {
	return a.base.RetryIfChanged(ctx, c, nil, func() error { return a.base.authorizeAnyContext(c, action) })
}

// CatchUp waits until this node has applied everything committed before the call, if the action returns or changes records.
// Errors are fault.StaleReplica. A node without a lease returns at once, since the use case will refuse.
func (a *Admission) CatchUp(ctx context.Context, c *Call, action rbac.Action) error {
	if !readsRecords(action) || !a.HasLease() {
		return nil
	}
	return a.base.BarrierOnce(ctx, c)
}

// RetryCredential waits for the log barrier after a credential was not found. It returns nil if the credential should be looked up
// again, and otherwise the error to answer with. Addresses that ask too often get the refusal at once.
func (a *Admission) RetryCredential(ctx context.Context, c *Call, denial error) error {
	if c.barrierDone || a.base.SingleNode() || !a.HasLease() || !a.base.allowBarrier(c) {
		return denial
	}
	return a.base.BarrierOnce(ctx, c)
}

// Reject writes the audit record of a request that was refused before it reached a use case, for example without a valid token
// or with an unreadable body, and returns the error to answer with. Refusals of an address without a credential are counted and
// recorded less often. A node without a lease answers fault.StaleReplica, because the credential may be newer than its records.
func (a *Admission) Reject(_ context.Context, c *Call, action rbac.Action, resource string, denial error) error {
	if fault.Of(denial) == fault.Unauthenticated && !a.HasLease() {
		denial = errStale
	}
	if c.Subject == nil {
		if _, ok := a.base.limits.unauthenticated.Allow(quota.NetworkOf(c.Source), denialRate, 1, a.base.Now()); !ok {
			// The answer stays the same: many callers may share one address, and some only need a new token.
			c.AuditCoalesced = true
			r := c.Begin(action)
			r.Resource = "address"
			if _, due := a.base.throttles.denials.add(&r, a.base.Now()); !due {
				return denial
			}
		}
	}
	r := c.Begin(action)
	r.Resource = resource
	return a.base.Finish(c, &r, denial)
}

// AdmitAnonymous authorizes and records a request without a credential that the API handles without a use case of the engine.
func (a *Admission) AdmitAnonymous(_ context.Context, c *Call, action rbac.Action, resource string) error {
	if err := a.base.ChargeAnonymous(c); err != nil {
		r := c.Begin(action)
		r.Resource = resource
		return a.base.FinishCoalesced(c, &r, err)
	}
	return nil
}

// RecordOutcome writes the audit record of an action of the API, and returns the error for the caller.
func (a *Admission) RecordOutcome(_ context.Context, c *Call, action rbac.Action, resource string, outcome error) error {
	r := c.Begin(action)
	r.Resource = resource
	c.SkipLease()
	return a.base.Finish(c, &r, outcome)
}

// HasLease reports whether this node holds a read lease. That is not enough for a strict context.
func (a *Admission) HasLease() bool { return !a.base.leaseExpired(a.base.Store.Lease()) }

// ApplianceCall returns a call of the appliance itself in a tenant, for making a cluster and for its own duties.
func (a *Admission) ApplianceCall(requestID, tenant string) *Call {
	return &Call{
		Subject:   &rbac.Subject{Kind: rbac.KindAppliance, ID: "appliance", Tenant: tenant},
		RequestID: requestID,
		Start:     a.base.Now(),
	}
}
