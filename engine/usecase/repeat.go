package usecase

import (
	"context"
	"slices"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
)

// selfRevocations lists the actions whose purpose can be to revoke the request's own credential.
var selfRevocations = []rbac.Action{rbac.Logout, rbac.EndSession, rbac.RevokeToken}

// unexamined lists the rejections that say nothing about the request's target.
var unexamined = []fault.Kind{fault.RateLimited, fault.Malformed, fault.TooLarge}

// ConfirmWithdrawal makes a repeated revocation wait like the first. The API calls it with the outcome of every request,
// and responds with the result.
//
// An earlier attempt may have committed the revocation and been abandoned while it waited for the other nodes. A response
// such as "unchanged" or "not found" would then confirm a revocation that a partitioned node does not know yet.
func (a *Admission) ConfirmWithdrawal(ctx context.Context, c *Call, action rbac.Action, outcome error) error {
	hasWaited := outcome == nil && c.FenceWait > 0
	if hasWaited || !MayConfirmWithdrawal(action, outcome) {
		return outcome
	}

	if err := a.AwaitRevocations(ctx); err != nil {
		return err
	}
	return outcome
}

// AwaitRevocations returns once no node honors a permission that is revoked in this node's state. That covers all records
// that a call has read. The wait is not part of Call.FenceWait, which tells clients that their request revoked something.
func (a *Admission) AwaitRevocations(ctx context.Context) error {
	_, err := a.base.Store.AwaitRevocations(ctx)
	return err
}

// MayConfirmWithdrawal reports whether a caller could conclude from the outcome of an action that access is withdrawn.
func MayConfirmWithdrawal(action rbac.Action, outcome error) bool {
	if !action.Withdraws() {
		return false
	}

	result, _ := auditResult(outcome)
	switch {
	case result != audit.Denied:
		return result == audit.Success
	case fault.Of(outcome) == fault.Unauthenticated:
		return slices.Contains(selfRevocations, action)
	default:
		return !slices.Contains(unexamined, fault.Of(outcome))
	}
}
