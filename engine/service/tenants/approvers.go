package tenants

import (
	"slices"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// conflictingApprover checks that approver is independent of the requester and of the earlier approvers. Two accounts
// are not independent if one user could control both, for example by having set their passwords. The state machine
// applies the same rule.
//
// If there is a conflict, it returns the account that conflicts with approver ("other") and the ID of the user who
// could control the two accounts ("both"). Otherwise the returned account is nil.
func conflictingApprover(view usecase.View, a *entity.Approval, approver *entity.User) (other *entity.User, both string) {
	tenant := view.Tenant(approver.Tenant)
	first := tenant.FirstUserID()
	others := []string{a.Requester}
	for _, d := range a.Decisions {
		if d.User != approver.ID { // a repeated decision by approver is rejected separately
			others = append(others, d.User)
		}
	}
	for _, id := range others {
		if other := view.User(id); other != nil {
			if both := entity.ApprovalConflict(other, approver, first, a.CreatedAt); both != "" {
				return other, both
			}
		}
	}
	return nil, ""
}

// requireOtherApprover enforces dual control: it rejects an approver who is not independent of the requester and
// earlier approvers. The error lists the eligible approvers.
func requireOtherApprover(view usecase.View, a *entity.Approval, approver *entity.User) error {
	other, both := conflictingApprover(view, a, approver)
	if other == nil {
		return requireKnownHolders(view, a, approver)
	}
	name := func(id string) string {
		if u := view.User(id); u != nil {
			return u.Name
		}
		return "a deleted user"
	}
	detail := name(both) + " could have logged in as " + approver.Name
	if both != other.ID {
		detail += " and as " + other.Name
	}
	if both == approver.ID {
		detail = approver.Name + " could have logged in as " + other.Name
	}
	detail += " (by issuing an invitation, password or credential) or could have chosen the approver, so this approval is not " +
		"independent. "
	var can, free []string
	for _, u := range approversOf(view.Tenant(a.Tenant)) {
		if u.ID == other.ID || u.ID == approver.ID {
			continue
		}
		if _, both := conflictingApprover(view, a, u); both == "" && !u.FromInitialPassword() {
			can = append(can, u.Name)
		}
		if entity.CommonController(other, u, "") == "" && u.PasswordBy != both {
			free = append(free, u.Name)
		}
	}
	switch {
	case len(can) > 0:
		detail += "Eligible approvers: " + strings.Join(can, ", ") + ". "
	default:
		detail += "There is no eligible approver; have another user make the request, or invite a user who logs " +
			"in through an identity provider. "
	}
	// A password reset does not end the approver's own control of a service user.
	if len(free) > 0 && (!other.Service || both != approver.ID) {
		detail += "To make " + approver.Name + " eligible, one of these users must "
		if len(approver.Passkeys) > 0 {
			detail += "remove that user's passkeys and "
		}
		detail += "reset that user's password: " + strings.Join(free, ", ")
	}
	return fault.New(fault.Forbidden, "engine.approval", strings.TrimSpace(detail))
}

// requireKnownHolders rejects an approval if the approver's or the requester's account depends on an initial password.
func requireKnownHolders(view usecase.View, a *entity.Approval, approver *entity.User) error {
	if requester := view.User(a.Requester); requester != nil && requester.HolderUnknown() {
		return usecase.RequireKnownHolder(requester)
	}
	return usecase.RequireKnownHolder(approver)
}

// approversOf returns the active users who may approve or reject a tenant's requests, sorted by name.
func approversOf(tenant usecase.TenantView) []*entity.User {
	return slices.DeleteFunc(tenant.PrivilegedUsers(), func(u *entity.User) bool {
		return !u.Active() || u.Service || !rbac.UserMay(u.Roles, rbac.DecideApproval)
	})
}
