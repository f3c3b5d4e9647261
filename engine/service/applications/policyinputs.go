package applications

import (
	"slices"

	"cryptoserve/engine/access/rules"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/internal/policyeval"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// checkPolicyInputs keeps a user who is not an administrator from changing what a policy reads about an application with
// an administrator's grant. Every policy counts, because an administrator may enable it or widen its scope later.
func checkPolicyInputs(tenant usecase.TenantView, user *entity.User, app, next *entity.Application) error {
	before, after := policyeval.PolicyIdentity(app), policyeval.PolicyIdentity(next)
	if before == after || !hasAdministratorGrant(tenant, user, next) {
		return nil
	}
	for _, policy := range tenant.Policies() {
		if name := rules.ChangedVariable(policy.Expression, before, after); name != "" {
			return fault.New(fault.Forbidden, "engine.application", "policy "+policy.Name+" reads "+name+", and the "+
				"application has a grant from an administrator; ask an administrator to change the value")
		}
	}
	return nil
}

// hasAdministratorGrant reports whether an application has a grant that the user could not issue. Without one, the user
// could create an application with the same grants and any attributes.
func hasAdministratorGrant(tenant usecase.TenantView, user *entity.User, app *entity.Application) bool {
	return !app.PatternGrants().Empty() || slices.ContainsFunc(app.Grants, func(g entity.Grant) bool {
		return checkGrantChange(user, tenant.Context(g.Context), entity.Grant{}, g) != nil
	})
}
