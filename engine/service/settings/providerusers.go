package settings

import (
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/access/loss"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
)

// This file judges a change to the login providers by their stored users, who outlast any revision of the settings.

// Limits on the users that a text names. A risk is part of an error message, which clients truncate.
const (
	maxUsersInRisk   = 5
	maxUsersInEffect = 50
)

// permanentRoleRisks names the providers whose users would keep roles that no login removes any longer.
func (p *settingsProposal) permanentRoleRisks(view usecase.View) (risks loss.Risks) {
	for _, change := range p.providerChanges() {
		for _, next := range change.next {
			earlier := sharingUsers(change.before, &next)
			if len(earlier) == 0 { // it is new to this node, but perhaps not to the others
				earlier = sharingUsers(p.earlierProviders(), &next)
			}

			risk, found := p.permanentRoleRisk(earlier, &next, enabledUsers(view, &next))
			if found && !slices.Contains(risks, risk) {
				risks = append(risks, risk)
			}
		}
	}
	return risks
}

// permanentRoleRisk compares a provider with the earlier ones for the same users, of whom "enabled" lists the enabled ones.
func (p *settingsProposal) permanentRoleRisk(
	earlier []clustersettings.Provider, next *clustersettings.Provider, enabled []*entity.User,
) (_ loss.Risk, found bool) {
	if hasNoMapping(*next) {
		concernsAnyone := len(enabled) > 0 || len(earlier) > 0 // an emptied mapping also concerns disabled users
		return loss.Risk{
			Evidence: "without role_mapping, the users of " + next.Name + p.listUsers(enabled, maxUsersInRisk) +
				" keep their current roles permanently",
			SafeWay: "give role_mapping at least one entry, such as a group with the role viewer",
			Access:  true,
		}, concernsAnyone && !slices.ContainsFunc(earlier, hasNoMapping)
	}

	holders := slices.DeleteFunc(enabled, func(u *entity.User) bool { return !slices.ContainsFunc(users.ApplianceRoles, u.Has) })
	stopsManaging := leavesApplianceRoles(*next) && !slices.ContainsFunc(earlier, leavesApplianceRoles)
	return loss.Risk{
		Evidence: "without appliance_roles, the users of " + next.Name + p.listUsers(holders, maxUsersInRisk) +
			" keep their operator, auditor and backup roles permanently",
		SafeWay: "keep appliance_roles until those users have lost these roles or are disabled",
		Access:  true,
	}, stopsManaging && len(holders) > 0
}

func hasNoMapping(p clustersettings.Provider) bool { return len(p.Mapping) == 0 }

// leavesApplianceRoles reports whether a login through a provider leaves the user's appliance roles as they are.
func leavesApplianceRoles(p clustersettings.Provider) bool {
	return hasNoMapping(p) || !p.ApplianceRoles
}

// describeOpenProviderUsers names the users of each provider that stops being open, because the finding
// provider-admits-anyone then no longer does.
func (p *settingsProposal) describeOpenProviderUsers(view usecase.View) {
	isOpen := func(provider clustersettings.Provider) bool { return provider.OpenDefaults() != "" }

	for _, change := range p.providerChanges() {
		for _, old := range change.before {
			if !isOpen(old) || slices.ContainsFunc(sharingUsers(change.next, &old), isOpen) {
				continue
			}

			enabled := enabledUsers(view, &old)
			text := "The existing users of " + old.Name + p.listUsers(enabled, maxUsersInEffect) + " stay enabled, although " +
				"it has admitted accounts outside your organization. Have an administrator disable those who do not belong."
			if len(enabled) > 0 && !slices.Contains(p.Effects, text) {
				p.Effects = append(p.Effects, text)
			}
		}
	}
}

// sharingUsers returns the providers in a list that log in the same accounts as another.
func sharingUsers(list []clustersettings.Provider, other *clustersettings.Provider) []clustersettings.Provider {
	return slices.DeleteFunc(slices.Clone(list), func(p clustersettings.Provider) bool { return !other.SameUsers(p) })
}

// enabledUsers returns a provider's enabled users. That includes departed ones, who can return with their directory.
func enabledUsers(view usecase.View, provider *clustersettings.Provider) (list []*entity.User) {
	tenant := view.TenantNamed(provider.Tenant)
	if tenant == nil || provider.Issuer == "" {
		return nil
	}

	for _, u := range view.Tenant(tenant.ID).Users() {
		if u.Issuer == provider.Issuer && u.Status == entity.Enabled {
			list = append(list, u)
		}
	}
	return list
}

// listUsers returns a parenthesis with a leading space, or "" if there are no users. It identifies a user by ID if the
// caller may not see the name.
func (p *settingsProposal) listUsers(list []*entity.User, limit int) string {
	if len(list) == 0 {
		return ""
	}

	var names []string
	for _, u := range list[:min(len(list), limit)] {
		if p.namesVisible(u.Tenant) {
			names = append(names, u.Name)
		} else {
			names = append(names, u.ID)
		}
	}
	slices.Sort(names)

	text := strings.Join(names, ", ")
	if len(list) > limit {
		text += fmt.Sprintf(" and %d more", len(list)-limit)
	}
	return " (" + text + ")"
}
