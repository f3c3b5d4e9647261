package server

import (
	"cmp"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/usecase"
)

// confirmWithdrawal delays the outcome of an admitted request while it could confirm an outstanding revocation.
func (x *exchange) confirmWithdrawal(outcome error) error {
	admission := x.server.config.Engine.Admission

	requested := x.route.action == rbac.WhoAmI && len(x.r.Header[wire.AwaitRevocationsHeader]) > 0
	if requested {
		return cmp.Or(admission.AwaitRevocations(x.r.Context()), outcome)
	}
	return admission.ConfirmWithdrawal(x.r.Context(), &x.call, x.route.action, outcome)
}

// confirmInvalidCredential delays the rejection of a credential that tries to revoke itself, because clients take that
// rejection for a success. The waiting request counts against its network's quota, and its connection can be evicted.
func (x *exchange) confirmInvalidCredential(rejection error) error {
	invalid := fault.Of(rejection) == fault.Unauthenticated && x.hasCredential()
	if !invalid || !usecase.MayConfirmWithdrawal(x.route.action, rejection) {
		return rejection
	}

	if err := x.reserveRequest(); err != nil {
		return err
	}
	return x.confirmWithdrawal(rejection)
}
