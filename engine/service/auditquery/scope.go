package auditquery

import (
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// scope is the part of the audit logs that a caller may read.
type scope struct {
	Tenant    string // audit.NoTenant for an operator whose tenant has withdrawn the access of operators
	Appliance bool   // includes appliance-level records
}

// scopeOf returns the scope of a caller who has search permission. A nil user is the appliance itself.
func (s *Service) scopeOf(c *usecase.Call, user *entity.User) scope {
	in := scope{Tenant: c.Tenant(), Appliance: canSeeApplianceRecords(user)}
	if !s.base.NamesVisible(user, in.Tenant) {
		in.Tenant = audit.NoTenant
	}
	return in
}

// recheckScope authorizes the caller again after a slow read, and fails if the caller's scope has shrunk since.
func (s *Service) recheckScope(c *usecase.Call, had scope) error {
	user, err := s.base.ReauthorizeUser(c, rbac.SearchAudit)
	if err != nil {
		return err
	}
	now := s.scopeOf(c, user)
	if had.Appliance && !now.Appliance || had.Tenant != audit.NoTenant && had.Tenant != now.Tenant {
		return usecase.ErrForbidden
	}
	return nil
}

// canSeeApplianceRecords reports whether a user may see appliance-level records. A nil user is the appliance itself.
func canSeeApplianceRecords(user *entity.User) bool {
	return user == nil || user.Has(entity.Operator) || user.Has(entity.Auditor)
}
