package console

import (
	"cmp"
	"context"
	"iter"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// maxReferences is the number of objects that one list request loads to resolve references.
const maxReferences = 200

// referenceList is the result of one list request.
type referenceList struct {
	names     map[string]string // by the identifier in the object's URL
	truncated bool
}

// referenceQuery identifies a referenceList.
type referenceQuery struct{ kind, contains string }

// lookUp returns an object's name, or "" if it is not found. It lists objects instead of reading one, because reading a
// deleted object would add a failure to the audit log.
func lookUp[T any](
	v *request, kind, id string, all func(context.Context, *client.Page) iter.Seq2[T, error], identify func(*T) (id, name string),
) string {
	if v.references == nil {
		v.references = map[referenceQuery]referenceList{}
	}
	for _, q := range []referenceQuery{{kind, ""}, {kind, id}} {
		list, loaded := v.references[q]
		if !loaded {
			list.names = map[string]string{}
			p := &client.Page{Contains: q.contains, Limit: maxReferences}
			for item, err := range all(v.ctx, p) {
				if err != nil {
					break // the page works without links
				}
				key, name := identify(&item)
				list.names[key] = name
			}
			list.truncated = p.After != ""
			v.references[q] = list
		}
		if list.names[id] != "" || !list.truncated {
			return list.names[id]
		}
	}
	return ""
}

// linkIf returns a link if the user can open its target, and otherwise text.
func linkIf(opens bool, name, target string) cell {
	if !opens {
		return text(name)
	}
	return cell{Text: name, URL: target}
}

func (v *request) contextLink(name string) cell {
	return linkIf(name != "" && v.can(rbac.ListContexts) && lookUp(v, "contexts", name, v.api.AllContexts,
		func(c *wire.Context) (string, string) { return c.Name, c.Name }) != "", name, contextURL(name))
}

func (v *request) keyLink(name string) cell {
	return linkIf(v.can(rbac.ReadKey) && lookUp(v, "keys", name, v.api.AllKeys,
		func(k *wire.Key) (string, string) { return k.Name, k.Name }) != "", name, keyURL(name))
}

func (v *request) kmipObjectLink(id string) cell {
	all := func(ctx context.Context, p *client.Page) iter.Seq2[wire.KMIPObject, error] {
		return v.api.AllKMIPObjects(ctx, client.KMIPObjectFilter{}, p)
	}
	return linkIf(v.can(rbac.ReadKMIPObject) && lookUp(v, "kmip-objects", id, all,
		func(o *wire.KMIPObject) (string, string) { return o.ID, o.ID }) != "", id, kmipObjectURL(id))
}

func (v *request) policyLink(name string) cell {
	return linkIf(v.can(rbac.ReadPolicy) && lookUp(v, "policies", name, v.api.AllPolicies,
		func(p *wire.Policy) (string, string) { return p.Name, p.Name }) != "", name, pageURL("policies", name))
}

// secretStoreLink looks up a store's URL instead of its name, because the page depends on the kind of store.
func (v *request) secretStoreLink(name string) cell {
	if !v.can(rbac.ListSecrets) || !v.can(rbac.ListKMIPObjects) {
		return text(name)
	}
	target := lookUp(v, "secret-store-urls", name, v.api.AllSecretStores, func(s *wire.SecretStore) (string, string) {
		if s.Kind == wire.StoreKindKMIP {
			return s.Name, kmipStoreURL(s.Name)
		}
		return s.Name, pageURL("secret-stores", s.Name)
	})
	return linkIf(target != "", name, target)
}

// secretLink links the secret STORE/PATH. Both parts can contain slashes.
func (v *request) secretLink(name string) cell {
	for i, r := range name {
		if r != '/' || !v.can(rbac.ReadSecretMetadata) || lookUp(v, "secret-stores", name[:i], v.api.AllSecretStores,
			func(s *wire.SecretStore) (string, string) { return s.Name, s.Name }) == "" {
			continue
		}
		all := func(ctx context.Context, p *client.Page) iter.Seq2[wire.SecretEntry, error] {
			p.Contains = name[i+1:] // an unfiltered list omits subdirectories
			return v.api.AllSecrets(ctx, name[:i], p)
		}
		return linkIf(lookUp(v, "secret-stores/"+name, name[i+1:], all,
			func(e *wire.SecretEntry) (string, string) { return e.Path, e.Path }) != "", name, secretURL(name))
	}
	return text(name)
}

// subjectCell shows a subject's name, linked if the user can open its page. Otherwise it falls back to names or the ID.
func subjectCell(v *request, names map[string]string, id string) cell {
	var name, target string
	switch {
	case strings.HasPrefix(id, "user_") && v.can(rbac.ReadUser) && v.can(rbac.ListUsers):
		name = lookUp(v, "users", id, v.api.AllUsers, func(u *wire.User) (string, string) { return u.ID, u.Name })
		target = pageURL("users", id)
	case strings.HasPrefix(id, "app_") && v.can(rbac.ReadApplication):
		name = lookUp(v, "applications", id, v.api.AllApplications, func(a *wire.Application) (string, string) { return a.ID, a.Name })
		target = applicationURL(id)
	}

	if name == "" && target != "" {
		if former := v.deletedName(id); former != "" {
			return text(former + " (deleted)")
		}
	}
	return linkIf(name != "", cmp.Or(name, names[id], id), target)
}

// nodeLink links the member with the given ID. It shows fallback if the user cannot open such a page.
func (v *request) nodeLink(id, fallback string) cell {
	if v.nodeNames == nil && id != "" && v.can(rbac.ReadCluster) {
		v.nodeNames = map[string]string{}
		ctx, cancel := context.WithTimeout(v.ctx, optionalCallTimeout)
		defer cancel()
		if c, err := v.api.Cluster(ctx); err == nil {
			for i := range c.Members {
				v.nodeNames[c.Members[i].ID] = c.Members[i].Name
			}
		}
	}
	return linkIf(v.nodeNames[id] != "", cmp.Or(v.nodeNames[id], fallback), pageURL("nodes", id))
}
