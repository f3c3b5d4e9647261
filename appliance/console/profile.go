package console

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
)

// profileRows is the number of rows in a table of a profile, which shares its page with other tables.
const profileRows = 10

// profile declares how an object's page answers three questions: who can use the object (for a user or an application,
// what it can use), who did, and what would break without it.
type profile struct {
	noun    string
	query   client.AccessQuery
	records auditFilter // selects all audit records of the object

	access     func(*profile, *wire.AccessReview) []section
	dependents func(*wire.AccessReview, *recentUse) section
}

// isSubject reports whether the object makes requests.
func (p *profile) isSubject() bool { return p.records.Has("subject") }

// profileSections returns the answers to the three questions.
func (v *request) profileSections(p *profile) ([]section, error) {
	p.query.After, p.query.Limit = v.query("access_after"), profileRows
	review, err := v.api.ReviewAccess(v.ctx, p.query)
	if err != nil {
		return nil, err
	}
	use := v.loadRecentUse(p)
	activity, err := v.recentUseSection(p, use)
	if err != nil {
		return nil, err
	}
	access, dependents := p.access(p, &review), p.dependents(&review, use)
	access[0].Title, activity.Title = "Who can use this "+p.noun, "Who used it"
	if p.isSubject() {
		access[0].Title, activity.Title = "What this "+p.noun+" can use", "What this "+p.noun+" did"
	}
	dependents.Title = "What would break without this " + p.noun
	return append(access, activity, dependents), nil
}

// reviewTable returns one page of an access review. The noun names its entries.
func (v *request) reviewTable(r *wire.AccessReview, noun string, columns []string, row func(*wire.AccessEntry) []cell) *table {
	t := &table{Columns: columns, Empty: "No " + noun + "s."}
	for i := range r.Entries {
		t.Rows = append(t.Rows, row(&r.Entries[i]))
	}
	if len(r.Entries) < r.Count {
		t.Note = "Showing " + countCell(len(r.Entries)).Text + " of " + plural(r.Count, noun) + "."
	}
	if r.Next != "" {
		t.NextURL = v.r.URL.EscapedPath() + "?access_after=" + url.QueryEscape(r.Next)
	}
	return t
}

// accessTable lists the applications that may use an object, or the contexts that an application may use. If suspended
// is set, the object itself is unusable.
func (v *request) accessTable(p *profile, r *wire.AccessReview, suspended bool) *table {
	noun, column, parameter, prefix := "application", "Application", "subject", ""
	if p.isSubject() {
		noun, column, parameter, prefix = "context", "Context", "object", "context:"
	}
	return v.reviewTable(r, noun, []string{column, "Status", "Permissions", "Matching grants", ""}, func(e *wire.AccessEntry) []cell {
		may, records := listCell(e.Permissions, "none"), cell{}
		if suspended || e.Status != "active" {
			may = cell{Text: "none now", Note: "granted: " + may.Text}
		}
		if v.can(rbac.SearchAudit) {
			records = cell{Text: "Audit records", URL: p.records.url(parameter, prefix+e.ID)}
		}
		return []cell{linkCell(e.Name, noun+"s", e.ID), stateCell(e.Status), may, mono(strings.Join(e.Grants, ", ")), records}
	})
}

// grantees returns the access function of an object that applications use. If the object is unusable, blocked is the
// reason. mayGrant reports whether a user with certain roles may grant access to it.
func (v *request) grantees(blocked string, mayGrant func([]entity.Role) bool) func(*profile, *wire.AccessReview) []section {
	return func(p *profile, r *wire.AccessReview) []section {
		s := section{
			Text: []string{"Only applications with a grant can use it. A policy, limit or key state can still deny a request."},
			Facts: []fact{
				{"Roles that can grant access", rolesCell(mayGrant)},
				{"Can issue an application's credentials", rolesCell(func(roles []entity.Role) bool {
					return rbac.UserMay(roles, rbac.RotateTokens) && !rbac.OnlyOwnApplications(roles, rbac.RotateTokens)
				})},
			},
			Table: v.accessTable(p, r, blocked != ""),
		}
		s.Facts[1].Value.Note = "and the developer who created it"
		if blocked != "" {
			s.Alerts = []alert{{Level: "warn", Lines: []string{"No application can use it now, because " + blocked + "."}}}
		}
		return []section{s}
	}
}

// contextGrantees is like grantees for a context or one of its keys.
func (v *request) contextGrantees(c *wire.Context, blocked string) func(*profile, *wire.AccessReview) []section {
	return v.grantees(cmp.Or(unlessActive("context", c.Status), blocked), func(roles []entity.Role) bool {
		return rbac.MayGrant(roles, &entity.Context{SelfService: c.SelfService})
	})
}

// unlessActive returns the reason why an object with a status is unusable, or "".
func unlessActive(noun, status string) string {
	if status == "active" {
		return ""
	}
	return "the " + noun + " is " + status
}

// rolesCell lists the roles that pass a test.
func rolesCell(may func([]entity.Role) bool) cell {
	var names []string
	for _, r := range entity.Roles {
		if may([]entity.Role{r}) {
			names = append(names, string(r))
		}
	}
	return cell{Text: strings.Join(names, ", "), URL: pageURL("roles")}
}

// granteeDependents returns the dependents function of an object that applications use. The loss is a sentence about
// the data that depends on the object.
func granteeDependents(loss string, more ...fact) func(*wire.AccessReview, *recentUse) section {
	return func(r *wire.AccessReview, use *recentUse) section {
		s := section{Text: []string{loss}, Facts: slices.Concat([]fact{
			{"Enabled applications with a grant", countCell(r.Enabled)},
		}, use.lastSuccess(), more)}
		if r.KeyCount > 0 {
			s.Table = &table{Columns: []string{"Named keys that would stop working"}}
			for _, name := range r.Keys {
				s.Table.Rows = append(s.Table.Rows, []cell{linkCell(name, "keys", name)})
			}
			if len(r.Keys) < r.KeyCount {
				s.Table.Note = "Showing " + countCell(len(r.Keys)).Text + " of " + plural(r.KeyCount, "named key") + "."
			}
		}
		return s
	}
}
