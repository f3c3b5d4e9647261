package iam

import (
	"context"
	"slices"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// ProviderRules are what an identity provider may decide here.
type ProviderRules struct {
	// ManagesRoles says that the provider has a role mapping, which alone decides the roles of its people, at each sign-in.
	ManagesRoles bool
	// ApplianceRoles lets the mapping give and take roles of the appliance too (operator, auditor, backup).
	ApplianceRoles bool
}

// Identity is a person as authenticated by an identity provider.
type Identity struct {
	Provider string
	Tenant   string // name of the tenant that the provider's people belong to
	Issuer   string
	Subject  string
	Email    string // as the provider verified it, or empty
	Name     string
	Roles    []directory.Role
	// Invitation is the hash of the code that the sign-in began with; nil for none.
	Invitation *[32]byte
	Rules      ProviderRules
}

// applianceRoles are not those of a tenant.
var applianceRoles = []directory.Role{directory.Operator, directory.Auditor, directory.Backup}

// roles returns the roles that the provider gives and may give, each once.
func (i *Identity) roles() []directory.Role {
	var list []directory.Role
	for _, r := range directory.Roles {
		if slices.Contains(i.Roles, r) && (i.Rules.ApplianceRoles || !slices.Contains(applianceRoles, r)) {
			list = append(list, r)
		}
	}
	return list
}

// SignIn creates a session for a person whom an identity provider has authenticated. Users are identified by issuer and
// subject, never by address. An unknown person becomes a user if the provider gives them roles, or by an invitation; if the
// provider manages the roles, only by its roles.
func (p *Manager) SignIn(
	ctx context.Context, c *usecase.Call, principal *Identity, session [32]byte,
) (SessionInfo, error) {
	r := c.Begin(rbac.FinishSignIn)
	r.Resource = principal.Provider
	if err := p.base.RequireUpToDate(ctx, c, nil); err != nil {
		return SessionInfo{}, p.base.Finish(c, &r, err)
	}
	view := p.store.View()
	tenant := view.TenantNamed(principal.Tenant)
	if tenant == nil || tenant.Status != directory.Enabled || principal.Issuer == "" || principal.Subject == "" {
		return SessionInfo{}, p.base.Finish(c, &r, signInDenied(causeTenant))
	}
	r.Tenant = tenant.ID
	user := view.Tenant(tenant.ID).UserIdentified(principal.Issuer, principal.Subject)
	if user != nil {
		r.Subject, r.Kind = user.ID, rbac.KindUser.String()
	}
	if user != nil && user.Status != directory.Enabled {
		return SessionInfo{}, p.base.Finish(c, &r, signInDenied(causeDisabled))
	}
	if principal.Rules.ManagesRoles && len(principal.roles()) == 0 {
		if user != nil {
			p.endSessions(ctx, c, user)
		}
		return SessionInfo{}, p.base.Finish(c, &r, signInDenied(causeRoles))
	}
	create, err := p.newUserCommand(view, tenant, principal)
	if user == nil && err != nil {
		return SessionInfo{}, p.base.Finish(c, &r, err)
	}
	r.Administrative = user != nil
	var info SessionInfo
	err = p.base.AuditBeforeAndAfter(c, &r, func() (err error) {
		if user == nil {
			r.Cause = "new-user"
			if err = p.base.Commit(ctx, c, create); err == nil {
				user = p.store.View().Tenant(tenant.ID).UserIdentified(principal.Issuer, principal.Subject)
			}
		} else if principal.Rules.ManagesRoles {
			user, err = p.mapRoles(ctx, c, user, principal)
		}
		switch {
		case err != nil:
			return err
		case user == nil:
			return signInDenied(causeChanged)
		}
		info, err = p.startSession(ctx, c, &r, user, principal.Provider, session)
		return err
	})
	if err != nil {
		return SessionInfo{}, err
	}
	return info, nil
}

// newUserCommand returns the command that creates a user for an unknown person, or the reason why they do not become
// one.
func (p *Manager) newUserCommand(
	view usecase.View, tenant *directory.Tenant, principal *Identity,
) (command.Command, error) {
	u := directory.User{
		ID: "user_" + usecase.RandomID(), Tenant: tenant.ID, Name: p.unusedName(view.Tenant(tenant.ID), principal),
		Roles:  principal.roles(),
		Status: directory.Enabled, CreatedAt: p.now().UnixMilli(), Email: principal.Email, Issuer: principal.Issuer,
		Subject: principal.Subject,
	}
	if validName(principal.Name, directory.UserNameMax) {
		u.DisplayName = principal.Name
	}
	if principal.Invitation != nil && !principal.Rules.ManagesRoles {
		i, err := p.invitation(view, *principal.Invitation)
		if err != nil {
			return nil, err
		}
		// Its people are looked up in the provider's tenant only.
		if i.Tenant != tenant.ID {
			return nil, errNoInvitation
		}
		return command.AcceptInvitation{Hash: *principal.Invitation, User: u, At: p.now().UnixMilli()}, nil
	}
	if len(u.Roles) == 0 {
		return nil, signInDenied(causeUnknownUser)
	}
	return command.CreateUser{User: u}, nil
}

// unusedName finds an unused name in the tenant. A user who already has the person's name is somebody else.
func (p *Manager) unusedName(tenant usecase.TenantView, principal *Identity) string {
	for _, name := range []string{principal.Email, principal.Name} {
		if ValidUserName(name) && tenant.UserNamed(name) == nil {
			return name
		}
	}
	return principal.Provider + "-" + usecase.RandomID()
}

// soleHeldRoles returns the roles of a user that nobody else has: the last owner of the tenant, or the last operator.
func soleHeldRoles(view usecase.View, u *directory.User) (roles []directory.Role) {
	if u.IsLastWithRole(directory.Owner, view.Tenant(u.Tenant).Users()) {
		roles = append(roles, directory.Owner)
	}
	if !u.Has(directory.Operator) {
		return roles
	}
	var all []*directory.User
	for _, t := range view.Tenants() {
		if t.Status == directory.Enabled {
			all = append(all, view.Tenant(t.ID).Users()...)
		}
	}
	if u.IsLastWithRole(directory.Operator, all) {
		roles = append(roles, directory.Operator)
	}
	return roles
}

// mapRoles replaces a user's roles by those that the provider gives, if they differ, and returns the new record. Roles of the
// appliance stay if the provider may not give them. The last owner stays an owner, and the last operator an operator.
func (p *Manager) mapRoles(
	ctx context.Context, c *usecase.Call, u *directory.User, principal *Identity,
) (*directory.User, error) {
	var roles []directory.Role
	given := append(principal.roles(), soleHeldRoles(p.store.View(), u)...)
	for _, role := range directory.Roles {
		kept := !principal.Rules.ApplianceRoles && slices.Contains(applianceRoles, role) && u.Has(role)
		if slices.Contains(given, role) || kept {
			roles = append(roles, role)
		}
	}
	if len(roles) == len(u.Roles) && !slices.ContainsFunc(u.Roles, func(r directory.Role) bool { return !slices.Contains(roles, r) }) {
		return u, nil
	}
	r := c.Begin(rbac.ChangeRoles)
	r.Tenant, r.Subject, r.Kind, r.Resource, r.Cause = u.Tenant, u.ID, rbac.KindUser.String(), u.ID, "role-mapping"
	err := p.base.CommitRecorded(ctx, c, &r, command.SetUserRoles{Tenant: u.Tenant, User: u.ID, Roles: roles})
	if err != nil && fault.Of(err) != fault.Conflict {
		return nil, err
	}
	return p.store.View().Tenant(u.Tenant).User(u.ID), nil
}

// endSessions ends the sessions of a user whose provider gives them no role any more. A session that cannot be ended now
// expires later.
func (p *Manager) endSessions(ctx context.Context, c *usecase.Call, u *directory.User) {
	r := c.Begin(rbac.EndUserSessions)
	r.Tenant, r.Subject, r.Kind, r.Resource, r.Cause = u.Tenant, u.ID, rbac.KindUser.String(), u.ID, "role-mapping"
	if err := p.base.CommitRecorded(ctx, c, &r, command.EndSessions{Tenant: u.Tenant, User: u.ID}); err != nil {
		p.log.Warn("the sessions of a user without roles could not be ended", "user", u.ID, "error", err)
	}
}
