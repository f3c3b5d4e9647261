package tenants

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// recoveryLifetime is how long an access recovery invitation is valid.
const recoveryLifetime = 24 * time.Hour

// RecoveryRoles are the roles that RecoverAccess can assign.
var RecoveryRoles = []entity.Role{entity.Operator, entity.Owner}

// RecoverAccess invites a new operator or tenant owner when no existing user can send such an invitation. The request
// comes from a command run on a node's host, so it is authorized as the appliance itself. The state machine marks the
// new user as added by a recovery, and all users see a notice of the recovery for a week.
//
// Marking the user requires cluster protocol version 3. If the cluster is still on an older version, RecoverAccess
// finalizes version 3 itself, because no operator is available to do so.
func (s *Service) RecoverAccess(
	ctx context.Context, c *usecase.Call, tenant string, roles []entity.Role, hash [32]byte,
) (*entity.Invitation, error) {
	now := s.now()
	i := &entity.Invitation{
		ID: "invitation_" + usecase.RandomID(), Hash: hash, Roles: roles, CreatedAt: now.UnixMilli(), ExpiresAt: now.Add(recoveryLifetime).UnixMilli(),
	}
	r := c.Begin(rbac.RecoverAccess)
	r.Resource = i.ID
	err := s.base.ChangeAll(ctx, c, &r, rbac.RecoverAccess, func(*entity.User) ([]command.Command, error) {
		if !entity.ValidRoles(roles) || slices.ContainsFunc(roles, func(r entity.Role) bool { return !slices.Contains(RecoveryRoles, r) }) {
			return nil, fault.BadField("role", "must be operator, owner, or both")
		}
		t, view := s.findTenant(tenant), s.store.View()
		switch {
		case t == nil:
			return nil, errNoTenant
		case t.Status != entity.Enabled:
			return nil, fault.New(fault.Conflict, "engine.recovery", "the tenant is disabled, so its users cannot "+
				"log in; recover an operator account in another tenant, then use that account to enable this tenant")
		case view.Tenant(t.ID).FirstUserID() == "":
			return nil, fault.New(fault.Conflict, "engine.recovery", "the tenant has never had a user; an "+
				"operator must invite its first owner")
		}
		i.Tenant = t.ID
		c.Affect(t.ID)
		list := []command.Command{command.CreateInvitation{Invitation: *i}}
		if view.Cluster().Since3() {
			return list, nil
		}
		if old := membersBeforeVersion3(view); len(old) > 0 {
			return nil, fault.New(fault.Conflict, "engine.recovery", "these nodes have not yet run a release that "+
				"supports access recovery: "+
				strings.Join(old, ", ")+"; install this release on them, start it once with 'cryptoserved serve --config FILE', "+
				"and retry")
		}
		return append(list, command.FinalizeVersion{Version: 3}), nil // must come second: it takes its timestamp from the invitation
	})
	if err != nil {
		return nil, err
	}
	return i, nil
}

// membersBeforeVersion3 returns the names of active members that do not support cluster protocol version 3.
func membersBeforeVersion3(view usecase.View) (names []string) {
	for _, m := range view.Members() {
		if m.Status == entity.MemberActive && m.CommandVersion < 3 {
			names = append(names, cmp.Or(m.Name, m.ID))
		}
	}
	return names
}
