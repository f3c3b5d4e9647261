package console

import (
	"context"
	"iter"
	"net/url"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// Aliases for the searchable resource types.
type (
	wireContext     = wire.Context
	wireKey         = wire.Key
	wirePolicy      = wire.Policy
	wireApplication = wire.Application
	wireUser        = wire.User
)

// searchPage finds resources by name prefix, key ID or audit receipt.
func searchPage(v *request) (*page, error) {
	wanted := v.query("q")
	p := &page{Title: "Search", Lead: "Results for names that start with “" + wanted + "”."}
	if wanted == "" {
		p.Lead = "Enter a name prefix, key ID or audit receipt in the search box."
		return p, nil
	}
	t := &table{Columns: []string{"Name", "Type"}, Empty: "No results."}
	if strings.Count(wanted, "/") == 2 && strings.HasPrefix(wanted, "node_") {
		t.Rows = append(t.Rows, []cell{{Text: wanted, URL: pageURL("audit",
			"record") + "?receipt=" + url.QueryEscape(wanted)}, text("audit record")})
	}
	if strings.HasPrefix(wanted, "key_") {
		t.Rows = append(t.Rows, []cell{linkCell(wanted, "versions", wanted), text("key version")})
	}
	for _, s := range searches {
		if !v.can(s.needs) {
			continue
		}
		rows, err := s.find(v, wanted)
		if err != nil {
			return nil, err
		}
		for _, found := range rows {
			t.Rows = append(t.Rows, []cell{found, text(s.what)})
		}
	}
	p.Sections = []section{{Table: t}}
	return p, nil
}

// maxSearchResults limits the results per resource type.
const maxSearchResults = 10

// searches lists the resource types that can be searched by name.
var searches = []struct {
	what  string
	needs rbac.Action
	find  func(v *request, prefix string) ([]cell, error)
}{
	{"context", rbac.ListContexts, func(v *request, prefix string) ([]cell, error) {
		return searchByPrefix(v, prefix, v.api.AllContexts,
			func(c *wireContext) cell { return linkCell(c.Name, "contexts", c.Name) })
	}},
	{"named key", rbac.ListKeys, func(v *request, prefix string) ([]cell, error) {
		return searchByPrefix(v, prefix, v.api.AllKeys,
			func(k *wireKey) cell { return linkCell(k.Name, "keys", k.Name) })
	}},
	{"policy", rbac.ListPolicies, func(v *request, prefix string) ([]cell, error) {
		return searchByPrefix(v, prefix, v.api.AllPolicies,
			func(p *wirePolicy) cell { return linkCell(p.Name, "policies", p.Name) })
	}},
	{"application", rbac.ListApplications, func(v *request, prefix string) ([]cell, error) {
		return searchByPrefix(v, prefix, v.api.AllApplications,
			func(a *wireApplication) cell { return linkCell(a.Name, "applications", a.ID) })
	}},
	{"user", rbac.ListUsers, func(v *request, prefix string) ([]cell, error) {
		return searchByPrefix(v, prefix, v.api.AllUsers,
			func(u *wireUser) cell { return linkCell(u.Name, "users", u.ID) })
	}},
}

func searchByPrefix[T any](
	v *request, prefix string, all func(context.Context, *client.Page) iter.Seq2[T, error], show func(*T) cell,
) ([]cell, error) {
	var found []cell
	for item, err := range all(v.ctx, &client.Page{Prefix: prefix, Limit: maxSearchResults}) {
		if err != nil {
			return nil, err
		}
		found = append(found, show(&item))
	}
	return found, nil
}
