package usecase

import (
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
)

// tokenApplication returns the application of an opaque token if it is enabled, and the token and the credential that
// it derives from are both still in place.
func tokenApplication(tenant TenantView, s *rbac.Subject) (*entity.Application, error) {
	app, token := tenant.Application(s.ID), tenant.OpaqueToken(s.ID, s.Credential)
	if app == nil || app.Status != entity.Enabled || token == nil || token.Orphaned(tenant) {
		return nil, ErrNotAuthenticated
	}
	return app, nil
}
