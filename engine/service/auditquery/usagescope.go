package auditquery

import (
	"context"
	"errors"
	"slices"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// This file decides whose usage a user may see.

var errTenantRecords = fault.New(fault.Forbidden, "engine.audit", "permission denied: the tenant's setting "+
	"operator_audit_scope limits operators to appliance-level records; request the totals per tenant (--tenants), or "+
	"ask an owner for the admin or auditor role")

var errOtherSubjects = fault.New(fault.Forbidden, "engine.audit", "permission denied: a developer may see the usage "+
	"only of existing applications that they created; select those, or ask an admin for the viewer role")

// usageScope is the part of a tenant's usage that a user may see.
type usageScope struct {
	user *entity.User
	// subjects is nil if the user may see all. Otherwise it includes the user, so that it is never empty: a query without
	// subjects selects all.
	subjects []string
	// readsRecords is set if the user may also search the audit records.
	readsRecords bool
}

// authorizeUsage checks the request's permission with the given function, and returns the caller's scope.
func (s *Service) authorizeUsage(
	c *usecase.Call, req *UsageRequest, authorize func(*usecase.Call, rbac.Action) (*entity.User, error),
) (usageScope, error) {
	user, err := authorize(c, req.requiredAction())
	if err != nil {
		return usageScope{}, err
	}
	if req.Tenants || s.base.NamesVisible(user, c.Tenant()) {
		return usageScope{user: user, readsRecords: true}, nil
	}

	// The user is no operator, or the tenant has withdrawn the access of that role.
	roles := slices.DeleteFunc(slices.Clone(user.Roles), func(r entity.Role) bool { return r == entity.Operator })
	if !rbac.UserMay(roles, rbac.ReadUsage) {
		return usageScope{}, errTenantRecords
	}

	scope := usageScope{user: user}
	if rbac.OnlyOwnApplications(roles, rbac.ReadUsage) {
		scope.subjects = []string{user.ID}
		for _, app := range s.base.Store.View().Tenant(user.Tenant).ApplicationsCreatedBy(user.ID) {
			scope.subjects = append(scope.subjects, app.ID)
		}
		slices.Sort(scope.subjects)
	}
	return scope, nil
}

// covers reports whether the user may see the result of a query for these subjects.
func (in usageScope) covers(subjects []string) bool {
	if in.subjects == nil {
		return true
	}

	isOutside := func(id string) bool {
		_, found := slices.BinarySearch(in.subjects, id)
		return !found
	}
	return len(subjects) > 0 && !slices.ContainsFunc(subjects, isOutside)
}

// withholdUserNames removes the names of other users, because viewers and developers may not list those.
func (in usageScope) withholdUserNames(tenant usecase.TenantView, rows []UsageRow) {
	if in.readsRecords {
		return
	}

	for i := range rows {
		if row := &rows[i]; row.Subject != in.user.ID && tenant.Application(row.Subject) == nil {
			row.Name = ""
		}
	}
}

// queryUsageIn is queryUsage for a user. A tenant's viewers and developers share one search slot, so that they cannot
// keep its administrators from searching.
func (s *Service) queryUsageIn(ctx context.Context, in usageScope, q *audit.UsageQuery) (*UsageResult, error) {
	if in.readsRecords {
		return s.queryUsage(ctx, in.user.ID, q)
	}

	result, err := s.queryUsage(ctx, in.user.Tenant, q)
	if errors.Is(err, errSearchInProgress) { // it may be another user's
		return nil, errTooManySearches
	}
	if err != nil {
		return nil, err
	}

	result.OwnApplications = in.subjects != nil
	return result, nil
}
