package usecase

import (
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
)

// boundApplication returns a workload's application if it is enabled and the binding, issuer and key that authenticated
// the workload are all still in place.
func boundApplication(tenant TenantView, s *rbac.Subject) (*entity.Application, error) {
	app, binding := tenant.Application(s.ID), tenant.Binding(s.Credential)
	switch {
	case app == nil || binding == nil || binding.Application != app.ID:
		return nil, ErrRevoked
	case app.Status != entity.Enabled:
		return nil, ErrApplicationDisabled
	}
	if issuer := tenant.Issuer(binding.Issuer); issuer == nil || !issuer.Trusts(s.Workload.StaticKey) {
		return nil, ErrRevoked
	}
	return app, nil
}
