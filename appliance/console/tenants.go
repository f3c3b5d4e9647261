package console

import (
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func tenantsPage(v *request) (*page, error) {
	t := &table{Columns: []string{"Tenant", "Status", "Created", "Scheduled deletion", ""}}
	err := fillTable(v, t, v.api.AllTenants, func(one *wire.Tenant) []cell {
		status := stateCell(one.Status)
		deletion := timeCell(one.DeleteAt)
		if r := one.DeletionRequest; r != nil {
			status = cell{Text: "deletion requested", State: "warn", Note: one.Status}
			deletion = cell{Text: "View request", URL: tenantDeletionURL(r.ID)}
		}
		return []cell{text(one.Name), status, timeCell(one.CreatedAt), deletion, {Buttons: tenantButtons(v, one)}}
	})
	return &page{
		Title: "Tenants", Lead: "Each tenant has its own users, applications, contexts and keys, which cluster " +
			"operators cannot see.",
		Buttons: v.buttons("", "create-tenant"), Sections: []section{{Filter: v.nameFilter("tenants"), Table: t}},
	}, err
}

// tenantButtons returns the operations that apply to a tenant in its current state.
func tenantButtons(v *request, t *wire.Tenant) []link {
	if t.DeleteAt != "" {
		return v.buttons(t.Name, "keep-tenant")
	}
	if t.ID == v.user.TenantID { // the operator would be locked out
		return nil
	}

	var links []link
	switch {
	case t.Status != "active":
		links = v.buttons(t.Name, "enable-tenant")
	case t.HasOwner:
		links = v.buttons(t.Name, "disable-tenant")
	default:
		links = v.buttons(t.Name, "invite-owner", "disable-tenant")
	}

	if t.DeletionRequest == nil {
		return append(links, v.buttons(t.Name, "delete-tenant")...)
	}
	return append(links, withdrawalButtons(v, t.DeletionRequest)...)
}

func tenantsURL(string) string { return pageURL("tenants") }

var ownerEmailField = field{Name: "email", Label: "Email address of the first owner", Kind: "email", Aliases: []string{"owner_email"}}

var tenantOperations = []*operation{
	{
		name: "create-tenant", permission: rbac.CreateTenant,
		label: "Create tenant", title: "Create tenant",
		command:   "cryptoserve tenant create NAME",
		returnURL: tenantsURL,
		fields: func(*request, string) ([]field, error) {
			return []field{{Name: "name", Label: "Name", Kind: textField, Required: true}, ownerEmailField}, nil
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			made, err := v.api.CreateTenant(v.ctx, wire.CreateTenantRequest{Name: f.text("name"), OwnerEmail: f.text("email")})
			invitation := invitationSections(v, made.InvitationCode, made.InvitationExpiresAt)
			return done("Tenant created: %s", made.Tenant.Name).showing(invitation...), err
		},
	},
	{
		name: "invite-owner", permission: rbac.CreateTenant,
		label: "Reinvite owner", title: "Reinvite the first owner of {}", button: "Invite",
		command:   "cryptoserve tenant invite {}",
		returnURL: tenantsURL,
		fields:    func(*request, string) ([]field, error) { return []field{ownerEmailField}, nil },
		run: func(v *request, name string, f formValues) (outcome, error) {
			made, err := v.api.InviteOwner(v.ctx, name, wire.InviteOwnerRequest{OwnerEmail: f.text("email")})
			invitation := invitationSections(v, made.InvitationCode, made.InvitationExpiresAt)
			return done("Invitation created for the owner of %s", made.Tenant.Name).showing(invitation...), err
		},
	},
	{
		name: "disable-tenant", permission: rbac.DisableTenant, planName: "tenant.disable",
		label: "Disable", title: "Disable tenant {}",
		command:   "cryptoserve tenant disable {}",
		returnURL: tenantsURL,
		run: func(v *request, name string, _ formValues) (outcome, error) {
			t, err := v.api.DisableTenant(v.ctx, name)
			return done("The tenant %s was disabled. Its users and applications are denied access until you enable it.", t.Name), err
		},
	},
	{
		name: "enable-tenant", permission: rbac.EnableTenant,
		label: "Enable", title: "Enable tenant {}",
		command:   "cryptoserve tenant enable {}",
		returnURL: tenantsURL,
		run: func(v *request, name string, _ formValues) (outcome, error) {
			t, err := v.api.EnableTenant(v.ctx, name)
			return done("The tenant %s was enabled.", t.Name), err
		},
	},
	{
		name: "delete-tenant", permission: rbac.DeleteTenant, planName: "tenant.delete",
		label: "Delete", title: "Delete tenant {}",
		command:   "cryptoserve tenant delete {} --yes",
		returnURL: tenantsURL,
		fields:    func(*request, string) ([]field, error) { return []field{reasonField(false)}, nil },
		run: func(v *request, name string, f formValues) (outcome, error) {
			changed, err := v.api.DeleteTenant(v.ctx, name, wire.DeleteTenantRequest{Reason: f.text("reason")})
			if err != nil || changed.Approval != nil {
				return outcome{approval: changed.Approval}, err
			}

			t := changed.Result
			return notDone("The tenant %s was disabled, and its deletion is scheduled for %s.", t.Name, timeCell(t.DeleteAt).Text), nil
		},
	},
	withdrawTenantDeletionOperation,
	{
		name: "keep-tenant", permission: rbac.RestoreTenant,
		label: "Cancel deletion", title: "Cancel the deletion of {}",
		command:   "cryptoserve tenant restore {}",
		returnURL: tenantsURL,
		run: func(v *request, name string, _ formValues) (outcome, error) {
			t, err := v.api.RestoreTenant(v.ctx, name)
			return done("The deletion of %s was canceled. Enable the tenant to restore access.", t.Name), err
		},
	},
}
