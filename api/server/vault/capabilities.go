package vault

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/service/transit"
)

const maxCapabilityPaths = 256

func capabilityRoutes() []Route {
	return []Route{{Method: http.MethodPost, Path: "sys/capabilities-self", Action: rbac.LookUpToken, Handle: (*Adapter).ownCapabilities}}
}

// capabilityMethods lists Vault's capabilities in the order of a response, each with the method that uses it.
var capabilityMethods = []struct{ name, method string }{
	{"create", http.MethodPost},
	{"delete", http.MethodDelete},
	{"list", MethodList},
	{"patch", http.MethodPatch},
	{"read", http.MethodGet},
	{"update", http.MethodPost},
}

// creatingActions maps the action of a route that can create its object to the permission that the creation needs.
var creatingActions = map[rbac.Action]rbac.Action{
	rbac.WriteSecret:       rbac.WriteSecret,
	rbac.SetSecretMetadata: rbac.SetSecretMetadata,
	rbac.CreateTransitKey:  rbac.CreateTransitKey,
	rbac.Encrypt:           rbac.CreateTransitKey,
}

// capabilityPaths returns the distinct paths of a request, which are a list or a comma-separated string.
func capabilityPaths(f *Fields) (paths []string) {
	if paths = f.Texts("paths"); len(paths) == 0 {
		paths = f.Texts("path")
	}
	if len(paths) == 0 || len(paths) > maxCapabilityPaths || slices.Contains(paths, "") {
		f.Fail("paths", "must list 1 to "+strconv.Itoa(maxCapabilityPaths)+" paths, none of which is empty")
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// capabilityQuery collects the permissions that the capabilities on some paths need.
type capabilityQuery struct {
	permissions []transit.Permission
	candidates  []capability
}

// capability is held if all of capabilityQuery.permissions[from:to] are.
type capability struct {
	path, name string
	from, to   int
}

// ownCapabilities routes each path as it would a request, and asks the engine about the actions of those routes.
func (a *Adapter) ownCapabilities(r *Request) error {
	paths := capabilityPaths(&r.Body)
	if err := r.Body.Err(); err != nil {
		return err
	}
	var q capabilityQuery
	fields := map[string]any{}
	for _, path := range paths {
		if err := a.addCapabilities(r, &q, path); err != nil {
			return err
		}
		fields[path] = []string{"deny"}
	}
	held, err := a.Engine.Transit.OwnPermissions(r.Context(), r.Call, q.permissions)
	if err != nil {
		return err
	}
	names := map[string][]string{}
	for _, c := range q.candidates {
		if !slices.Contains(held[c.from:c.to], false) {
			names[c.path] = append(names[c.path], c.name)
			fields[c.path] = names[c.path]
		}
	}
	if len(paths) == 1 {
		fields["capabilities"] = fields[paths[0]]
	}
	return r.dataAndTopLevel(fields)
}

func (a *Adapter) addCapabilities(r *Request, q *capabilityQuery, asked string) error {
	path := strings.TrimPrefix(collapseSlashes(asked), "/")
	store, err := a.findStore(r.Context(), r.Call, path)
	if err != nil {
		return err
	}
	for _, c := range capabilityMethods {
		route, params := a.matchStore(store, c.method, path)
		creation, creates := creatingActions[route.Action]
		if route.Unsupported || route.Public || route.InStore() && store == nil || c.name == "create" && !creates {
			continue
		}
		if route.Path == "auth/token/lookup-self" && c.method != http.MethodGet { // POST only reads, too
			continue
		}
		p, err := a.permissionFor(r, route, params)
		if err != nil {
			return err
		}
		from := len(q.permissions)
		if q.permissions = append(q.permissions, p); c.name == "create" {
			p.Action = creation
			q.permissions = append(q.permissions, p)
		}
		q.candidates = append(q.candidates, capability{asked, c.name, from, len(q.permissions)})
	}
	return nil
}

// permissionFor returns the permission that a request on a route needs.
func (a *Adapter) permissionFor(r *Request, route *Route, params Params) (p transit.Permission, err error) {
	switch p.Action = route.Action; {
	case route.segments[0] == transitMount:
		p.Key = params.Name
	case route.InStore() && route.Action == rbac.ListSecretStores && route.Method == http.MethodPost: // changes the store's settings
		p.Action, p.Secret.Store = rbac.SetSecretMetadata, params.Mount
	case route.InStore():
		if p.Secret = (secrets.Ref{Store: params.Mount, Path: params.Path}); route.Method == MethodList && params.Path != "" {
			p.Secret.Path = strings.TrimSuffix(params.Path, "/") + "/"
		}
	case route.Action == rbac.ListSecretStores: // describes the mount in its path, if any
		if kind, _, _ := a.splitMount(params.Path); kind != transitMount {
			p.Secret.Store, err = a.storeName(r, params.Path)
		}
	}
	return p, err
}
