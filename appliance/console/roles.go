package console

import (
	"net/url"
	"slices"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
)

// roleSummaries explains each role in a sentence.
var roleSummaries = map[entity.Role]string{
	entity.Viewer:    "Sees the tenant's contexts, keys, policies and applications, but changes none of them.",
	entity.Developer: "A viewer who also creates applications, manages their own, and grants them self-service contexts.",
	entity.Admin:     "Manages the tenant's keys, policies, applications, viewers and developers, decides approvals and reads the audit log.",
	entity.Owner:     "An admin who also appoints admins and owners, and manages tenant settings, secret stores and legal holds.",
	entity.Operator:  "Runs the cluster: nodes, HSMs, master keys, backups, restores and tenants.",
	entity.Auditor:   "A viewer who also reads the audit log, users and cluster status, and manages legal holds.",
	entity.Backup:    "Creates and downloads encrypted backups, but cannot restore them.",
}

// rolesPage explains the roles, or lists the actions of the role in the query.
func rolesPage(v *request) (*page, error) {
	roles, err := v.api.Roles(v.ctx)
	if err != nil {
		return nil, err
	}
	t := &table{Columns: []string{"Role", "Description", "Permissions"}}
	for _, r := range roles {
		summary := roleSummaries[entity.Role(r.Role)]
		if r.Role == v.query("role") {
			return &page{
				Title: "Role " + r.Role, Parent: &link{Text: "Roles", URL: pageURL("roles")}, Lead: summary,
				Sections: []section{{Text: []string{"The audit log uses the same action names."}, Table: roleActionsTable(r.Actions)}},
			}, nil
		}
		t.Rows = append(t.Rows, []cell{
			text(r.Role), text(summary), {Text: plural(len(r.Actions), "action"), URL: pageURL("roles") + "?role=" + url.QueryEscape(r.Role)},
		})
	}
	return &page{
		Title: "Roles", Lead: "A user can have several roles. Encrypting and decrypting require an application with a grant.",
		Sections: []section{{Table: t}},
	}, nil
}

// roleActionsTable groups actions by the resource that starts their names.
func roleActionsTable(actions []string) *table {
	t := &table{Columns: []string{"Resource", "Allowed actions"}}
	for _, action := range sorted(actions) {
		resource, _, _ := strings.Cut(action, ".")
		if last := len(t.Rows) - 1; last >= 0 && t.Rows[last][0].Text == resource {
			t.Rows[last][1].Text += ", " + action
		} else {
			t.Rows = append(t.Rows, []cell{text(resource), text(action)})
		}
	}
	return t
}

// roleChoices returns an option for each role that the user may assign. Roles in chosen are always included, and selected.
func roleChoices(v *request, chosen []string) []choice {
	return slices.DeleteFunc(allRoleChoices(chosen), func(c choice) bool {
		return !c.Selected && !rbac.MayAssign(v.roles(), entity.Role(c.Value))
	})
}

// allRoleChoices returns an explained option for each role and selects those listed in chosen.
func allRoleChoices(chosen []string) []choice {
	list := choices(chosen, roleNames(entity.Roles)...)
	for i := range list {
		list[i].Help = roleSummaries[entity.Role(list[i].Value)]
	}
	return list
}
