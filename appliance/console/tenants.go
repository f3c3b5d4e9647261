package console

import (
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func tenantsPage(v *request) (*page, error) {
	t := &table{Columns: []string{"Tenant", "Status", "Created", "Scheduled deletion", ""}}
	err := fillTable(v, t, v.api.AllTenants, func(one *wire.Tenant) []cell {
		var links []link
		switch {
		case one.DeleteAt != "":
			links = v.buttons(one.Name, "keep-tenant")
		case one.Status == "active":
			links = v.buttons(one.Name, "invite-owner", "disable-tenant", "delete-tenant")
		default:
			links = v.buttons(one.Name, "enable-tenant", "delete-tenant")
		}
		return []cell{text(one.Name), stateCell(one.Status), timeCell(one.CreatedAt), timeCell(one.DeleteAt), {Buttons: links}}
	})
	return &page{
		Title: "Tenants", Lead: "Each tenant has its own users, applications, contexts and keys, which cluster " +
			"operators cannot see.",
		Buttons: v.buttons("", "create-tenant"), Sections: []section{{Filter: v.nameFilter("tenants"), Table: t}},
	}, err
}

func tenantsURL(string) string { return pageURL("tenants") }

var ownerFields = []field{{Name: "email", Label: "Email address of the first owner", Kind: "email"}}

var tenantOperations = []*operation{
	{
		name: "create-tenant", permission: rbac.CreateTenant, label: "Create tenant", title: "Create tenant", button: "Create tenant", returnURL: tenantsURL,
		command: "cryptoserve tenant create NAME", notice: "Tenant created",
		fields: func(*request, string) ([]field, error) {
			return append([]field{{Name: "name", Label: "Name", Kind: textField, Required: true}}, ownerFields...), nil
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			made, err := v.api.CreateTenant(v.ctx, wire.CreateTenantRequest{Name: f.text("name"), OwnerEmail: f.text("email")})
			if err != nil {
				return outcome{}, err
			}
			return outcome{sections: invitationSections(v, made.InvitationCode, made.InvitationExpiresAt)}, nil
		},
	},
	{
		name: "invite-owner", permission: rbac.CreateTenant, label: "Reinvite owner", title: "Reinvite the first owner of {}", returnURL: tenantsURL, button: "Invite",
		command: "cryptoserve tenant invite {}", notice: "Invitation created",
		fields: func(*request, string) ([]field, error) { return ownerFields, nil },
		run: func(v *request, name string, f formValues) (outcome, error) {
			made, err := v.api.InviteOwner(v.ctx, name, wire.InviteOwnerRequest{OwnerEmail: f.text("email")})
			if err != nil {
				return outcome{}, err
			}
			return outcome{sections: invitationSections(v, made.InvitationCode, made.InvitationExpiresAt)}, nil
		},
	},
	{
		name: "disable-tenant", permission: rbac.DisableTenant, label: "Disable", title: "Disable tenant {}", planName: "tenant.disable", returnURL: tenantsURL,
		command: "cryptoserve tenant disable {}", notice: "The tenant was disabled. Its users and applications " +
			"are denied access until you enable it.",
		run: func(v *request, name string, _ formValues) (outcome, error) {
			_, err := v.api.DisableTenant(v.ctx, name)
			return outcome{}, err
		},
	},
	{
		name: "enable-tenant", permission: rbac.EnableTenant, label: "Enable", title: "Enable tenant {}", returnURL: tenantsURL, command: "cryptoserve tenant enable {}",
		notice: "The tenant was enabled.",
		run: func(v *request, name string, _ formValues) (outcome, error) {
			_, err := v.api.EnableTenant(v.ctx, name)
			return outcome{}, err
		},
	},
	{
		name: "delete-tenant", permission: rbac.DeleteTenant, label: "Delete", title: "Delete tenant {}", planName: "tenant.delete", returnURL: tenantsURL,
		command: "cryptoserve tenant delete {} --yes", notice: "The tenant was disabled and will be deleted after " +
			"the waiting period.",
		fields: func(*request, string) ([]field, error) { return []field{reasonField(false)}, nil },
		run: func(v *request, name string, f formValues) (outcome, error) {
			changed, err := v.api.DeleteTenant(v.ctx, name, wire.DeleteTenantRequest{Reason: f.text("reason")})
			return outcome{approval: changed.Approval}, err
		},
	},
	{
		name: "keep-tenant", permission: rbac.RestoreTenant, label: "Cancel deletion", title: "Cancel the deletion of {}", returnURL: tenantsURL,
		command: "cryptoserve tenant restore {}", notice: "The deletion was canceled. Enable the tenant to restore access.",
		run: func(v *request, name string, _ formValues) (outcome, error) {
			_, err := v.api.RestoreTenant(v.ctx, name)
			return outcome{}, err
		},
	},
}
