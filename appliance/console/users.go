package console

import (
	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
)

func signInMethods(u *wire.User) (ways []string) {
	if u.Service {
		return []string{"service user credentials"}
	}
	if u.Issuer != "" {
		ways = append(ways, u.Issuer)
	}
	if u.HasPassword {
		ways = append(ways, "password")
	}
	if u.Passkeys > 0 {
		ways = append(ways, plural(u.Passkeys, "passkey"))
	}
	return ways
}

func userPage(v *request) (*page, error) {
	u, err := v.api.User(v.ctx, v.pathValue("id"))
	if err != nil {
		return nil, err
	}
	p := &page{
		Title: u.Name, Parent: &link{Text: "Users", URL: pageURL("users")}, Lead: u.DisplayName,
		Alert: restrictionAlert(u.ApprovalRestriction()),
		Sections: []section{{Facts: []fact{
			{"Status", stateCell(u.Standing())}, {"Roles", linkCell(listCell(u.Roles, "none").Text, "roles")}, {"Sign-in methods", listCell(signInMethods(&u), "none")}, {"Email", text(u.Email)}, {"Created", timeCell(u.CreatedAt)}, {"ID", mono(u.ID)},
		}}},
	}
	switch {
	case u.ID == v.user.User.ID:
		p.Buttons = []link{{Text: "Manage your account", URL: pageURL("account")}}
	case v.canManage(u.Roles):
		p.Buttons = v.buttons(u.ID, userActions(&u)...)
	}
	answers, err := v.profileSections(userProfile(v, &u))
	if err != nil {
		return nil, err
	}
	p.Sections = append(p.Sections, answers...)
	if u.Service {
		credentials, err := credentialsSection(v, &u)
		if err != nil {
			return nil, err
		}
		p.Sections = append(p.Sections, credentials)
	}
	return p, nil
}

// userActions returns the operations that apply to a user's kind and status.
func userActions(u *wire.User) []string {
	enabled := u.Status == "active"

	var names []string
	if u.Service && enabled {
		names = append(names, "issue-credential")
	}

	names = append(names, "user-roles")
	if enabled {
		names = append(names, "disable-user")
	} else {
		names = append(names, "enable-user")
	}

	if !u.Service && u.Issuer == "" {
		names = append(names, "reset-password")
	}
	if u.Passkeys > 0 {
		names = append(names, "remove-passkeys")
	}
	if !u.Service {
		names = append(names, "end-user-sessions")
	}
	return append(names, "contain-person", "delete-user")
}

func userURL(id string) string { return pageURL("users", id) }

func userName(v *request, id string) (string, error) {
	u, err := v.api.User(v.ctx, id)
	return u.Name, err
}

// creatorCell names the user who created an object.
func creatorCell(v *request, id string) cell {
	if id == "" {
		return text("the appliance")
	}
	return subjectCell(v, nil, id)
}

// userAreas are the kinds of objects that roles give access to, each with a typical action to view and to change one.
var userAreas = []struct {
	name, path   string
	view, change rbac.Action
}{
	{"Contexts and keys", "contexts", rbac.ListContexts, rbac.ChangeContext},
	{"Secret metadata", "secret-stores", rbac.ListSecretStores, rbac.SetSecretMetadata},
	{"Applications", "applications", rbac.ListApplications, rbac.ChangeApplication},
	{"Policies", "policies", rbac.ListPolicies, rbac.ChangePolicy},
	{"Users", "users", rbac.ListUsers, rbac.ChangeRoles},
	{"Tenant settings", "settings", rbac.ReadSettings, rbac.ChangeSettings},
	{"Audit log", "audit", rbac.SearchAudit, ""},
	{"Cluster", "nodes", rbac.ReadCluster, rbac.RemoveMember},
	{"Tenants", "tenants", rbac.ListTenants, rbac.CreateTenant},
	{"Backups", "backups", rbac.ListBackups, rbac.RestoreBackup},
}

func userAccessSection(v *request, u *wire.User) section {
	roles := parseRoles(u.Roles)
	s := section{Text: []string{"Keys and secret values can be used only with an application's credentials."}}
	if blocked := unlessActive("user", u.Standing()); blocked != "" {
		s.Alerts = []alert{{Level: "warn", Lines: []string{"No role is in effect, because " + blocked + "."}}}
	}
	grantable := "nothing"
	if rbac.MayGrant(roles, &entity.Context{}) {
		grantable = "every context and secret"
	} else if rbac.MayGrant(roles, &entity.Context{SelfService: true}) {
		grantable = "self-service contexts"
	}
	s.Facts = []fact{{"Can grant access to", text(grantable)}}
	for _, area := range userAreas {
		may := text("view")
		switch {
		case !rbac.UserMay(roles, area.view):
			continue
		case rbac.OnlyOwnApplications(roles, area.change):
			may.Text = "view all, manage their own"
		case rbac.UserMay(roles, area.change):
			may.Text = "view and manage"
		}
		if area.view == rbac.ListBackups && rbac.UserMay(roles, rbac.ReadBackup) {
			may.Text += "; create and download"
		}
		if v.can(area.view) {
			may.URL = pageURL(area.path)
		}
		s.Facts = append(s.Facts, fact{area.name, may})
	}
	return s
}

func userProfile(v *request, u *wire.User) *profile {
	return &profile{
		noun: "user", query: client.AccessQuery{CreatedBy: u.ID}, records: recordsOf("subject", u.ID),
		access: func(*profile, *wire.AccessReview) []section { return []section{userAccessSection(v, u)} },
		dependents: func(r *wire.AccessReview, _ *recentUse) section {
			loss := "The user's sessions, pending invitations and approval requests would be revoked."
			if u.Service {
				loss = "Automation that uses this service user's credentials would stop working."
			}
			return section{
				Text: []string{loss + " The applications that the user created would keep working, and only administrators could manage them."},
				Table: v.reviewTable(r, "application", []string{"Application", "Status"}, func(e *wire.AccessEntry) []cell {
					return []cell{linkCell(e.Name, "applications", e.ID), stateCell(e.Status)}
				}),
			}
		},
	}
}
