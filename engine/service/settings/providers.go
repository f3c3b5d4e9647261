package settings

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// This file has the guards and consequences of a change to the login providers.

// logoutTimeout limits the write that logs out one user.
const logoutTimeout = 10 * time.Second

// providerChange is the change of the providers that one node uses.
type providerChange struct{ before, next []clustersettings.Provider }

// providerChanges returns the change on each node that responded. Nodes can differ, because of their initial setup and
// their files. The cluster's values stand in for a node that does not report its own.
func (p *settingsProposal) providerChanges() (list []providerChange) {
	if !p.affects(keyProviders) {
		return nil
	}

	for _, n := range p.Nodes {
		before, reported := n.Before.ProviderRules()
		next, _ := n.After.ProviderRules()
		if reported {
			list = append(list, providerChange{before, next})
		} else if !slices.Contains(n.Overridden, keyProviders) {
			list = append(list, providerChange{p.before.Providers(), p.next.Providers()})
		}
	}
	return list
}

// earlierProviders returns the providers that the cluster or any node has before the change.
func (p *settingsProposal) earlierProviders() []clustersettings.Provider {
	earlier := p.before.Providers()
	for _, n := range p.Nodes {
		own, _ := n.Before.ProviderRules()
		earlier = append(earlier, own...)
	}
	return earlier
}

// checkOpenProviders rejects new default roles that any account at a public provider would get. Those that the cluster or
// a node already has may stay, because they admit no new user.
func (p *settingsProposal) checkOpenProviders() error {
	earlier := p.earlierProviders()
	for i, provider := range p.next.Providers() {
		if provider.NewlyOpen(earlier) {
			return fault.BadField(fmt.Sprintf("%s[%d].default_roles", keyProviders, i), provider.OpenDefaultsProblem())
		}
	}
	return nil
}

// findLogouts selects the users whom the proposal logs out, and describes that.
func (p *settingsProposal) findLogouts(view usecase.View) {
	for _, change := range p.providerChanges() {
		for _, old := range change.before {
			tenant, roles := view.TenantNamed(old.Tenant), old.Narrowing(change.next)
			if tenant == nil || len(roles) == 0 {
				continue
			}

			logout := command.Logout{Tenant: tenant.ID, Issuer: old.Issuer, Roles: roles}
			if !slices.ContainsFunc(p.logouts, logout.Equal) {
				p.logouts = append(p.logouts, logout)
				p.describeLogout(view, old.Name, logout)
			}
		}
	}
}

func (p *settingsProposal) describeLogout(view usecase.View, provider string, logout command.Logout) {
	if !slices.ContainsFunc(view.Tenant(logout.Tenant).Users(), logout.Selects) {
		return
	}

	text := "The users of " + provider + " who could lose access or a role are logged out, and their pending " +
		"invitations and approvals are revoked."
	if logout.Selects(p.requester) {
		text += " That includes " + p.requester.Name + "."
	}
	p.Effects = append(p.Effects, text)
}

// atomicLogouts returns the logouts for the command that stores the settings. It can carry them from protocol version 9.
func (p *settingsProposal) atomicLogouts(view usecase.View) []command.Logout {
	if !view.Cluster().Since9() {
		return nil
	}

	logouts := p.logouts
	p.logouts = nil
	return logouts
}

// logOutRemaining performs the logouts that the command could not carry, one user at a time. The settings are already
// committed, so it continues if the caller disconnects.
func (s *Service) logOutRemaining(ctx context.Context, p *settingsProposal) error {
	var errs []error
	for _, logout := range p.logouts {
		for _, u := range s.store.View().Tenant(logout.Tenant).Users() {
			if logout.Selects(u) {
				errs = append(errs, s.logOut(context.WithoutCancel(ctx), u))
			}
		}
	}

	if err := errors.Join(errs...); err != nil {
		return fault.Wrap(fault.Conflict, opSettings, "the settings were changed, but some of the provider's users are "+
			"still logged in; have an administrator run 'cryptoserve user end-sessions USER' for them", err)
	}
	return nil
}

func (s *Service) logOut(ctx context.Context, u *entity.User) error {
	ctx, cancel := context.WithTimeout(ctx, s.base.Timeout(logoutTimeout))
	defer cancel()

	c := s.base.PeriodicCall(u.Tenant)
	r := c.Begin(rbac.EndUserSessions)
	r.Resource, r.Cause = u.ID, "provider-changed"
	return s.base.CommitRecorded(ctx, c, &r, command.EndSessions{Tenant: u.Tenant, User: u.ID})
}
