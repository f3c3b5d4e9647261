package entity

import (
	"cmp"
	"slices"
)

// StricterBound returns the smaller of two limits, where 0 means unlimited.
func StricterBound[N uint16 | uint32 | uint64](a, b N) N {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

func (r Rate) stricter(o Rate) Rate {
	switch {
	case r.PerSecond == 0:
		return o
	case o.PerSecond == 0:
		return r
	}
	return Rate{PerSecond: min(r.PerSecond, o.PerSecond), Burst: StricterBound(r.Burst, o.Burst)}
}

// Stricter returns the stricter of two decryption budgets, where nil means unlimited. If their time windows differ, it
// returns o.
func (b *Budget) Stricter(o *Budget) *Budget {
	if b == nil || o == nil || b.Seconds != o.Seconds {
		return cmp.Or(o, b)
	}
	return &Budget{Records: StricterBound(b.Records, o.Records), Bytes: StricterBound(b.Bytes, o.Bytes), Seconds: b.Seconds}
}

// Stricter merges two sets of tenant settings. Each limit, waiting period and requirement in the result is the stricter
// of the two.
func (s *Settings) Stricter(o *Settings) *Settings {
	next := &Settings{
		AddressRate: s.AddressRate.stricter(o.AddressRate), SubjectRate: s.SubjectRate.stricter(o.SubjectRate),
		ContextRate: s.ContextRate.stricter(o.ContextRate), Budget: o.Budget.Stricter(s.Budget),
		Approvals: StricterRules(s.Approvals, o.Approvals), DestroyWait: s.DestroyWait,
		ForbidTransitFormat: s.ForbidTransitFormat || o.ForbidTransitFormat,
	}
	if next.ResidentKeyLimit = s.ResidentKeyLimit; o.MaxResidentKeys() < s.MaxResidentKeys() {
		next.ResidentKeyLimit = o.ResidentKeyLimit
	}
	if s.OperatorScope() == ApplianceScope || o.OperatorScope() == ApplianceScope {
		next.OperatorAuditScope = ApplianceScope
	}
	if o.DestructionDelay() > s.DestructionDelay() {
		next.DestroyWait = o.DestroyWait
	}
	for _, id := range s.AllowedProviders {
		if slices.Contains(o.AllowedProviders, id) {
			next.AllowedProviders = append(next.AllowedProviders, id)
		}
	}
	for _, r := range Roles {
		if slices.Contains(s.PasskeyRoles, r) || slices.Contains(o.PasskeyRoles, r) {
			next.PasskeyRoles = append(next.PasskeyRoles, r)
		}
	}
	return next
}

// StricterRules returns the union of two rule lists, with the larger number of approvers for each action.
func StricterRules(a, b []ApprovalRule) []ApprovalRule {
	list := slices.Clone(a)
	for _, r := range b {
		if i := slices.IndexFunc(list, func(o ApprovalRule) bool { return o.Act == r.Act }); i >= 0 {
			list[i].Approvers = max(list[i].Approvers, r.Approvers)
		} else {
			list = append(list, r)
		}
	}
	return list
}

// Equal reports whether two settings are equivalent.
func (s *Settings) Equal(o *Settings) bool {
	sameBudget := (s.Budget == nil) == (o.Budget == nil) && (s.Budget == nil || *s.Budget == *o.Budget)
	return sameBudget && s.MaxResidentKeys() == o.MaxResidentKeys() && s.OperatorScope() == o.OperatorScope() &&
		s.ForbidTransitFormat == o.ForbidTransitFormat && slices.Equal(s.AllowedProviders, o.AllowedProviders) &&
		s.AddressRate == o.AddressRate && s.SubjectRate == o.SubjectRate && s.ContextRate == o.ContextRate &&
		s.DestructionDelay() == o.DestructionDelay() && s.Revision == o.Revision && slices.Equal(s.Approvals, o.Approvals) && slices.Equal(s.PasskeyRoles, o.PasskeyRoles)
}

// tenantRoles lists the tenant roles from least to most privileged. Each includes the permissions of those before it.
var tenantRoles = []Role{Viewer, Developer, Admin, Owner}

// WeakerRoles returns the intersection of two role lists: the less privileged tenant role, and the appliance roles that
// appear in both.
func WeakerRoles(a, b []Role) []Role {
	rank := func(roles []Role) int {
		for i, r := range slices.Backward(tenantRoles) {
			if slices.Contains(roles, r) {
				return i
			}
		}
		return -1
	}
	if rank(a) <= rank(b) && !slices.ContainsFunc(a, func(r Role) bool { return !slices.Contains(tenantRoles, r) && !slices.Contains(b, r) }) {
		return a
	}
	var list []Role
	if weaker := min(rank(a), rank(b)); weaker >= 0 {
		list = append(list, tenantRoles[weaker])
	}
	for _, r := range a {
		if !slices.Contains(tenantRoles, r) && slices.Contains(b, r) {
			list = append(list, r)
		}
	}
	return list
}
