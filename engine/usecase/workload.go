package usecase

import (
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// WorkloadError explains why a workload's token was rejected. Unlike other authentication failures, its reason and
// message are returned to the caller, so they must not contain any part of a tenant's configuration.
type WorkloadError struct {
	Kind    fault.Kind // Unauthenticated, or Unavailable if the issuer's keys could not be fetched
	Reason  fault.Cause
	Message string
	// Tenant and Subject identify the workload in the audit record. They are set only if the signature was valid.
	Tenant, Subject string
}

func (e *WorkloadError) Error() string { return e.Unwrap().Error() }

// Unwrap returns the equivalent fault.Error.
func (e *WorkloadError) Unwrap() error {
	return fault.Wrap(e.Kind, "authenticate", e.Message, e.Reason)
}

// boundApplication returns a workload's application if it is enabled and the binding, issuer and key that authenticated
// the workload are all still in place.
func boundApplication(tenant TenantView, s *rbac.Subject) (*entity.Application, error) {
	app, binding := tenant.Application(s.ID), tenant.Binding(s.Credential)
	if app == nil || app.Status != entity.Enabled || binding == nil || binding.Application != app.ID {
		return nil, ErrNotAuthenticated
	}
	if issuer := tenant.Issuer(binding.Issuer); issuer == nil || !issuer.Trusts(s.Workload.StaticKey) {
		return nil, ErrNotAuthenticated
	}
	return app, nil
}
