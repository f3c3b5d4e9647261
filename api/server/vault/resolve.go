package vault

import (
	"context"
	"net/http"
	"strings"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// The placeholders for a mount in Route.Path.
const (
	transitMount     = "{transit}"
	versionedStore   = "{mount}"
	unversionedStore = "{kv1}"
)

// InStore reports whether the route is served by a secret store.
func (r *Route) InStore() bool {
	return r.segments[0] == versionedStore || r.segments[0] == unversionedStore
}

// CatchAll reports whether the route matches paths that show no sign of being meant for this API.
func (r *Route) CatchAll() bool { return r.Unsupported || r.segments[0] == unversionedStore }

// Resolve returns the final route of an authenticated request in a store. Where the store's name ends, and which KV
// version it has, depends on the caller's tenant. If the caller can see no such store, the provisional route stands and
// its operation denies the request, so the response does not reveal whether the store exists.
func (a *Adapter) Resolve(ctx context.Context, c *usecase.Call, q *http.Request) (*Route, Params, error) {
	path := pathOf(q)
	store, err := a.findStore(ctx, c, path)
	route, params := a.matchStore(store, methodOf(q), path)
	return route, params, err
}

// findStore returns the store that serves a path for the caller, or nil. A transit mount hides a store.
func (a *Adapter) findStore(ctx context.Context, c *usecase.Call, path string) (*entity.SecretStore, error) {
	if kind, _, _ := a.splitMount(path); kind != versionedStore {
		return nil, nil
	}
	return a.Engine.Secrets.FindSecretStore(ctx, c, path)
}

// matchStore returns the route for a path, given the result of findStore.
func (a *Adapter) matchStore(store *entity.SecretStore, method, path string) (*Route, Params) {
	if store == nil {
		return a.match(method, path)
	}
	kind := versionedStore
	if store.Unversioned {
		kind = unversionedStore
	}
	return a.matchIn(kind, store.Name, strings.TrimPrefix(path[len(store.Name):], "/"), method, path)
}
