package console

import (
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func tenantsPage(v *request) (*page, error) {
	t := &table{Columns: []string{"Tenant", "State", "Made", "Deleted on", ""}}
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
		Title: "Tenants", Lead: "Each has its own people, applications, contexts and keys. Operators see none of them.",
		Buttons: v.buttons("", "create-tenant"), Sections: []section{{Filter: v.nameFilter("tenants"), Table: t}},
	}, err
}

func tenantsURL(string) string { return pageURL("tenants") }

func invitationSections(t *wire.InvitedTenant) []section {
	return []section{{
		Text: []string{"Give this code to the first owner. It is good once, until " + timeCell(t.InvitationExpiresAt).Text + ", and is not shown again."},
		Code: &code{Label: "Invitation of the first owner", Text: t.InvitationCode},
	}}
}

var ownerFields = []field{{Name: "email", Label: "Address of the first owner", Kind: "email"}}

var tenantOperations = []*operation{
	{
		name: "create-tenant", permission: rbac.CreateTenant, label: "New tenant", title: "Make a tenant", button: "Make it", returnURL: tenantsURL,
		command: "cryptoserve tenant create NAME", notice: "The tenant is there",
		fields: func(*request, string) ([]field, error) {
			return append([]field{{Name: "name", Label: "Name", Kind: textField, Required: true}}, ownerFields...), nil
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			made, err := v.api.CreateTenant(v.ctx, wire.CreateTenantRequest{Name: f.text("name"), OwnerEmail: f.text("email")})
			if err != nil {
				return outcome{}, err
			}
			return outcome{sections: invitationSections(&made)}, nil
		},
	},
	{
		name: "invite-owner", permission: rbac.CreateTenant, label: "Invite the owner again", title: "Invite the first owner of {} again", returnURL: tenantsURL, button: "Invite",
		command: "cryptoserve tenant invite {}", notice: "The invitation is there",
		fields: func(*request, string) ([]field, error) { return ownerFields, nil },
		run: func(v *request, name string, f formValues) (outcome, error) {
			made, err := v.api.InviteOwner(v.ctx, name, wire.InviteOwnerRequest{OwnerEmail: f.text("email")})
			if err != nil {
				return outcome{}, err
			}
			return outcome{sections: invitationSections(&made)}, nil
		},
	},
	{
		name: "disable-tenant", permission: rbac.DisableTenant, label: "Disable", title: "Disable {}", planName: "tenant.disable", returnURL: tenantsURL,
		command: "cryptoserve tenant disable {}", notice: "Nobody of the tenant is served until it is enabled.",
		run: func(v *request, name string, _ formValues) (outcome, error) {
			_, err := v.api.DisableTenant(v.ctx, name)
			return outcome{}, err
		},
	},
	{
		name: "enable-tenant", permission: rbac.EnableTenant, label: "Enable", title: "Enable {}", returnURL: tenantsURL, command: "cryptoserve tenant enable {}",
		notice: "The tenant is served again.",
		run: func(v *request, name string, _ formValues) (outcome, error) {
			_, err := v.api.EnableTenant(v.ctx, name)
			return outcome{}, err
		},
	},
	{
		name: "delete-tenant", permission: rbac.DeleteTenant, label: "Delete", title: "Delete {}", planName: "tenant.delete", returnURL: tenantsURL,
		command: "cryptoserve tenant delete {} --yes", notice: "The tenant is disabled now, and deleted when its waiting period is over.",
		fields: func(*request, string) ([]field, error) { return []field{reasonField(false)}, nil },
		run: func(v *request, name string, f formValues) (outcome, error) {
			changed, err := v.api.DeleteTenant(v.ctx, name, wire.DeleteTenantRequest{Reason: f.text("reason")})
			return outcome{approval: changed.Approval}, err
		},
	},
	{
		name: "keep-tenant", permission: rbac.RestoreTenant, label: "Keep it after all", title: "Keep {} after all", returnURL: tenantsURL,
		command: "cryptoserve tenant restore {}", notice: "The tenant is not deleted. Enable it to have it served again.",
		run: func(v *request, name string, _ formValues) (outcome, error) {
			_, err := v.api.RestoreTenant(v.ctx, name)
			return outcome{}, err
		},
	},
}
