package console

import (
	"cmp"
	"context"
	"iter"
	"net/url"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// searchKind is a kind of object that the search covers.
type searchKind struct {
	title      string
	view       string      // path of the page that lists the objects
	permission rbac.Action // to list the objects
	open       rbac.Action // to follow the link of a match
	find       searchFunc
}

type searchFunc func(v *request, kind *searchKind, wanted string) ([]section, error)

// searchKinds returns the kinds in the order of the results.
func searchKinds(api *client.Client) []searchKind {
	objects := func(ctx context.Context, p *client.Page) iter.Seq2[wire.KMIPObject, error] {
		return api.AllKMIPObjects(ctx, client.KMIPObjectFilter{}, p)
	}
	return []searchKind{
		{"Contexts", "contexts", rbac.ListContexts, rbac.ListContexts, searchList(api.AllContexts, func(c *wire.Context) cell {
			return cell{Text: c.Name, URL: pageURL("contexts", c.Name), Note: c.Algorithm}
		})},
		{"Named keys", "keys", rbac.ListKeys, rbac.ReadKey, searchList(api.AllKeys, func(k *wire.Key) cell {
			return cell{Text: k.Name, URL: pageURL("keys", k.Name), Note: k.Algorithm}
		})},
		{"Applications", "applications", rbac.ListApplications, rbac.ReadApplication, searchList(api.AllApplications, func(a *wire.Application) cell {
			return cell{Text: a.Name, URL: pageURL("applications", a.ID), Note: a.Environment}
		})},
		{"Users", "users", rbac.ListUsers, rbac.ReadUser, searchList(api.AllUsers, func(u *wire.User) cell {
			return cell{Text: u.Name, URL: pageURL("users", u.ID), Note: cmp.Or(u.Email, u.DisplayName)}
		})},
		{"Policies", "policies", rbac.ListPolicies, rbac.ReadPolicy, searchList(api.AllPolicies, func(p *wire.Policy) cell {
			return linkCell(p.Name, "policies", p.Name)
		})},
		{"Secret stores", "secret-stores", rbac.ListSecretStores, rbac.ListSecrets, searchList(api.AllSecretStores, func(s *wire.SecretStore) cell {
			if s.Kind == wire.StoreKindKMIP {
				return cell{Text: s.Name, URL: kmipStoreURL(s.Name), Note: "KMIP"}
			}
			return linkCell(s.Name, "secret-stores", s.Name)
		})},
		{"Secrets", "secret-stores/{name}", rbac.ListSecrets, rbac.ReadSecretMetadata, searchSecrets},
		{"KMIP objects", "kmip-objects", rbac.ListKMIPObjects, rbac.ReadKMIPObject, searchList(objects, func(o *wire.KMIPObject) cell {
			return cell{Text: o.ID, URL: kmipObjectURL(o.ID), Note: shortNames(o.Names)}
		})},
		{"Trusted issuers", "issuers", rbac.ListIssuers, rbac.ListIssuers, searchList(api.AllIssuers, func(i *wire.Issuer) cell {
			return cell{Text: i.Name, URL: filteredListURL(i.Name, "issuers"), Note: i.Issuer}
		})},
		{"Legal holds", "holds", rbac.ListAuditHolds, rbac.ListAuditHolds, searchList(api.AllAuditHolds, func(h *wire.AuditHold) cell {
			return cell{Text: h.Name, URL: filteredListURL(h.Name, "holds")}
		})},
		{"Tenants", "tenants", rbac.ListTenants, rbac.ListTenants, searchList(api.AllTenants, func(t *wire.Tenant) cell {
			return cell{Text: t.Name, URL: filteredListURL(t.Name, "tenants")}
		})},
		{"Key stores", "key-stores", rbac.ListStores, rbac.DiscoverKeys, searchKeyStores},
		{"Nodes", "nodes", rbac.ReadCluster, rbac.ReadCluster, searchNodes},
	}
}

// match removes a link that the user may not follow.
func (k *searchKind) match(v *request, c cell) cell {
	if !v.can(k.open) {
		c.URL = ""
	}
	return c
}

// searchList searches an API list, in the order of its page.
func searchList[T any](all func(context.Context, *client.Page) iter.Seq2[T, error], show func(*T) cell) searchFunc {
	return func(v *request, k *searchKind, wanted string) ([]section, error) {
		var matches []cell
		p := &client.Page{Contains: wanted, Sort: listingOf(new(T)).order, Limit: maxSearchResults}
		for item, err := range all(v.ctx, p) {
			if err != nil {
				return nil, err
			}
			matches = append(matches, k.match(v, show(&item)))
		}
		return searchResults(k.title, matches, p.Total, filteredListURL(wanted, strings.SplitN(k.view, "/", 2)...)), nil
	}
}

// maxSearchedStores limits the secret stores in one search, because each takes an audited request.
const maxSearchedStores = 20

// searchSecrets searches the KV stores, starting at the one in the query parameter "from".
func searchSecrets(v *request, k *searchKind, wanted string) ([]section, error) {
	var found []section
	searched := 0
	for store, err := range v.api.AllSecretStores(v.ctx, nil) {
		if err != nil {
			return found, err
		}
		if store.Secrets+store.Versions == 0 || store.Name < v.query("from") {
			continue
		}
		if searched++; searched > maxSearchedStores {
			rest := pageURL("search") + "?" + url.Values{"q": {wanted}, "kind": {k.view}, "from": {store.Name}}.Encode()
			return append(found, section{
				Title: k.title, Text: []string{"Only " + plural(maxSearchedStores, "secret store") + " were searched."},
				Buttons: []link{{Text: "Search the next stores", URL: rest}},
			}), nil
		}
		find := searchList(func(ctx context.Context, p *client.Page) iter.Seq2[wire.SecretEntry, error] {
			return v.api.AllSecrets(ctx, store.Name, p)
		}, func(e *wire.SecretEntry) cell { return cell{Text: e.Path, URL: secretURL(store.Name + "/" + e.Path)} })
		inStore, err := find(v, &searchKind{title: "Secrets in " + store.Name, view: "secret-stores/" + store.Name, open: k.open}, wanted)
		if err != nil {
			return found, err
		}
		found = append(found, inStore...)
	}
	return found, nil
}

func searchKeyStores(v *request, k *searchKind, wanted string) ([]section, error) {
	list, err := v.api.KeyStores(v.ctx, "")
	var all []cell
	for _, s := range list.Stores {
		all = append(all, linkCell(s.Name, "key-stores", s.Name))
	}
	return k.among(v, all, wanted), err
}

func searchNodes(v *request, k *searchKind, wanted string) ([]section, error) {
	c, err := v.api.Cluster(v.ctx)
	var all []cell
	for _, m := range c.Members {
		all = append(all, cell{Text: m.Name, URL: pageURL("nodes", m.ID), Note: m.ID})
	}
	return k.among(v, all, wanted), err
}

// among searches a short list by part of a name, or by the complete ID in a cell's note.
func (k *searchKind) among(v *request, all []cell, wanted string) []section {
	var matches []cell
	for _, c := range all {
		if strings.Contains(strings.ToLower(c.Text), strings.ToLower(wanted)) || strings.EqualFold(c.Note, wanted) {
			matches = append(matches, k.match(v, c))
		}
	}
	return searchResults(k.title, matches, len(matches), "")
}
