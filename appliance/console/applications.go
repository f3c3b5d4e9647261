package console

import (
	"cryptoserve/engine/access/rbac"
)

func applicationPage(v *request) (*page, error) {
	a, err := v.api.Application(v.ctx, v.pathValue("id"))
	if err != nil {
		return nil, err
	}
	change := "disable-application"
	if a.Status != "active" {
		change = "enable-application"
	}
	p := &page{
		Title: a.Name, Parent: &link{Text: "Applications", URL: pageURL("applications")}, Lead: a.Description,
	}
	mine := !rbac.OnlyOwnApplications(v.roles(), rbac.ChangeApplication) || a.CreatedBy == v.user.User.ID
	if mine {
		p.Buttons = v.buttons(a.ID, "grant", "rotate-tokens", change, "contain-application", "delete-application")
	}
	p.Sections = []section{
		{Facts: []fact{
			{"Status", stateCell(a.Status)}, {"ID", mono(a.ID)}, {"Team", text(a.Team)}, {"Environment", text(a.Environment)}, {"Created", timeCell(a.CreatedAt)},
			{"Tenant ID", mono(a.TenantID)}, {"Tokens last revoked", timeCell(a.TokensRevokedAt)},
		}},
	}
	p.Sections = append(append(p.Sections, grantSections(v, &a, mine)...), clientKeysSection(v, &a, mine))
	bindings, err := bindingsSection(v, a.ID, mine)
	if err != nil {
		return nil, err
	}
	opaqueTokens, err := opaqueTokensSection(v, a.ID, mine)
	if err != nil {
		return nil, err
	}
	p.Sections = append(p.Sections, bindings, opaqueTokens)
	if v.can(rbac.ReadTokens) {
		tokens, err := v.api.ApplicationTokens(v.ctx, a.ID)
		if err != nil {
			return nil, err
		}
		t := &table{Columns: []string{"Issued", "Refreshed", "Expires"}, Empty: "No active refresh tokens."}
		for _, f := range tokens.RefreshFamilies {
			t.Rows = append(t.Rows, []cell{timeCell(f.CreatedAt), text(plural(f.Refreshed, "time")), timeCell(f.ExpiresAt)})
		}
		open := section{Title: "Refresh tokens", Table: t}
		if mine {
			open.Buttons = v.buttons(a.ID, "revoke-tokens")
		}
		p.Sections = append(p.Sections, open)
	}
	return p, nil
}

func applicationURL(id string) string { return pageURL("applications", id) }

func applicationName(v *request, id string) (string, error) {
	a, err := v.api.Application(v.ctx, id)
	return a.Name, err
}
