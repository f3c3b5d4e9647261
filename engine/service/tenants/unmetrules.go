package tenants

import (
	"slices"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// CodeRuleUnmet is the code of the finding about an approval rule that no group of users can meet.
const CodeRuleUnmet = "approval-rule-unmet"

// UnmetRuleAdvice is that finding's next step.
const UnmetRuleAdvice = "As an owner of the tenant, invite an admin who logs in through an identity provider, or " +
	"have the tenant's first user invite one. Otherwise, have an operator recover access to the tenant on a node's " +
	"host; the new owner can approve after a week."

// maxComparisons bounds the search for one rule, which is exponential at worst. A rule is reported only if the search
// completes.
const maxComparisons = 100_000

// UnmetRules returns the operations of a tenant for which no user could get a new request approved.
func UnmetRules(view usecase.View, tenant string, at int64) []string {
	return unmetRulesWith(view, tenant, nil, at)
}

// DescribeUnmetRules describes the unmet rules of a user's tenant. It returns "" if there are none, or if the user is
// not an owner.
func (s *Service) DescribeUnmetRules(user string) string {
	view := s.store.View()
	owner := view.User(user)
	if owner == nil || !owner.Has(entity.Owner) {
		return ""
	}

	unmet := UnmetRules(view, owner.Tenant, s.now().UnixMilli())
	if len(unmet) == 0 {
		return ""
	}
	return "Your tenant has too few independent admins to meet its approval rules for " + strings.Join(unmet, ", ") + "."
}

// WarnOfDeparture returns a warning if an approval rule can be met now but not without a user, and otherwise "".
func WarnOfDeparture(view usecase.View, u *entity.User, at int64) string {
	changed := *u
	changed.Status = entity.Disabled
	return warnOfChange(view, &changed, at)
}

// WarnOfReset is like WarnOfDeparture, for a reset of the user's password.
func WarnOfReset(view usecase.View, u, by *entity.User, at int64) string {
	changed := *u
	changed.PasswordBy = by.ID
	changed.RecordReset(entity.ControlBy(by, false))
	return warnOfChange(view, &changed, at)
}

func warnOfChange(view usecase.View, changed *entity.User, at int64) string {
	already := UnmetRules(view, changed.Tenant, at)
	unmet := slices.DeleteFunc(unmetRulesWith(view, changed.Tenant, changed, at), func(operation string) bool {
		return slices.Contains(already, operation)
	})
	if len(unmet) == 0 {
		return ""
	}

	return "The approval rules for " + strings.Join(unmet, ", ") + " can then no longer be met, because too few " +
		"independent admins remain. Unless this is an emergency, first lower the rules or add an independent admin: " +
		"one who logs in through an identity provider, or whom the tenant's first user invites, or whom two " +
		"independent users, each an operator, record with 'cryptoserve cluster dual-control add USER'."
}

// unmetRulesWith is UnmetRules after a change to one account. "changed" may be nil.
func unmetRulesWith(view usecase.View, id string, changed *entity.User, at int64) (unmet []string) {
	tenant := view.Tenant(id)
	for _, rule := range tenant.Record().EffectiveSettings().Approvals {
		search := groupSearch{first: tenant.FirstUserID(), at: at}
		approvers := usersWhoMay(rbac.DecideApproval, tenant, changed)
		isApproved := func(requester *entity.User) bool {
			return search.approves(requester, approvers, int(rule.Approvers))
		}
		hasRequester := func(t *entity.Tenant) bool {
			requesters := usersWhoMay(rbac.Action(rule.Act), view.Tenant(t.ID), changed)
			return t.Status == entity.Enabled && slices.ContainsFunc(requesters, isApproved)
		}

		met := rule.Approvers == 0 || hasRequester(tenant.Record())
		if !met && rule.Act == entity.ActionDeleteTenant { // any tenant's operator can request it
			met = slices.ContainsFunc(view.Tenants(), hasRequester)
		}
		if !met {
			unmet = append(unmet, string(rule.Act))
		}
	}

	slices.Sort(unmet)
	return unmet
}

// usersWhoMay returns the users who can log in and perform an administrative action, after a change to one account.
func usersWhoMay(action rbac.Action, tenant usecase.TenantView, changed *entity.User) (list []*entity.User) {
	for _, u := range tenant.PrivilegedUsers() {
		if changed != nil && u.ID == changed.ID {
			u = changed
		}

		canCount := !u.FromInitialPassword() // an account's own initial password is one command away from counting
		if u.Active() && u.HasCredential() && canCount && rbac.UserMay(u.Roles, action) {
			list = append(list, u)
		}
	}
	return list
}

// groupSearch looks for users who are independent of each other, by the state machine's rule.
type groupSearch struct {
	first       string // the tenant's first user
	at          int64
	comparisons int
}

// mayFollow reports whether a user can approve a request that another has made or approved.
func (s *groupSearch) mayFollow(earlier, u *entity.User) bool {
	s.comparisons++
	return entity.ApprovalConflict(earlier, u, s.first, s.at) == ""
}

// approves reports whether enough of the candidates can approve a user's request.
func (s *groupSearch) approves(requester *entity.User, candidates []*entity.User, needed int) bool {
	eligible := slices.DeleteFunc(slices.Clone(candidates), func(u *entity.User) bool {
		return !s.mayFollow(requester, u)
	})
	return s.hasGroup(eligible, needed)
}

func (s *groupSearch) hasGroup(candidates []*entity.User, size int) bool {
	if size == 0 || s.comparisons > maxComparisons {
		return true
	}

	for i := 0; i+size <= len(candidates); i++ {
		member := candidates[i]
		rest := slices.DeleteFunc(slices.Clone(candidates[i+1:]), func(u *entity.User) bool {
			return !s.mayFollow(member, u) && !s.mayFollow(u, member)
		})
		if s.hasGroup(rest, size-1) {
			return true
		}
	}
	return false
}
