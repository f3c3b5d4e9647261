package vault

import (
	"errors"
	"maps"
	"net/http"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/secrets"
	"cryptoserve/engine/usecase"
)

// mountRoutes returns the routes with which clients find out the type of a mount.
func mountRoutes() []Route {
	get := func(path string, handle func(*Adapter, *Request) error) Route {
		return Route{Method: http.MethodGet, Path: path, Action: rbac.ListSecretStores, Handle: handle}
	}
	return []Route{
		get("sys/mounts", (*Adapter).listMounts),
		get("sys/mounts/{path...}", (*Adapter).readMount),
		get("sys/internal/ui/mounts", (*Adapter).listVisibleMounts),
		get("sys/internal/ui/mounts/{path...}", (*Adapter).findMount),
	}
}

// Types of mounts.
const (
	mountKV      = "kv"
	mountTransit = "transit"
)

// mountConfig returns the tunable settings of every mount. Nothing has a lease.
func mountConfig() map[string]any {
	return map[string]any{"default_lease_ttl": 0, "max_lease_ttl": 0, "force_no_cache": false}
}

func describeMount(kind string) map[string]any {
	m := map[string]any{
		"type": kind, "description": "", "config": mountConfig(), "options": nil, "local": false, "seal_wrap": false,
	}
	if kind == mountKV {
		m["options"] = map[string]string{"version": "2"}
	}
	return m
}

// mounts describes the transit mounts and the secret stores that the caller can see, by path.
func (a *Adapter) mounts(r *Request) (map[string]any, error) {
	stores, err := a.Engine.ListSecretStores(r.Context(), r.Call, usecase.Range{})
	if err == nil {
		err = r.pace() // a tenant has at most 1,000 stores, so one turn suffices
	}
	if err != nil {
		return nil, err
	}
	all := map[string]any{}
	for _, store := range stores {
		if !store.Record.KMIP {
			all[store.Record.Name+"/"] = describeMount(mountKV)
		}
	}
	for _, name := range a.TransitMounts { // hides a store of the same name, as in Match
		all[name+"/"] = describeMount(mountTransit)
	}
	return all, nil
}

// lookUpMount describes the mount that the request's path starts with. It also returns the mount's name and the rest of
// the path.
func (a *Adapter) lookUpMount(r *Request) (m map[string]any, name, rest string, err error) {
	placeholder, name, rest := a.splitMount(r.Path)
	if placeholder == "{transit}" {
		_, err = a.Engine.ListSecretStores(r.Context(), r.Call, usecase.Range{}) // verifies the token and audits the request
		return describeMount(mountTransit), name, rest, err
	}
	store, err := a.Engine.SecretStore(r.Context(), r.Call, name)
	if err == nil && store.Record.KMIP { // the engine shows KMIP stores to users
		err = secrets.ErrKMIPStore
	}
	if errors.Is(err, fault.NotFound) {
		err = WithStatus(http.StatusBadRequest, err) // clients take status 404 to mean KV version 1
	}
	return describeMount(mountKV), name, rest, err
}

func (a *Adapter) listMounts(r *Request) error {
	all, err := a.mounts(r)
	if err != nil {
		return err
	}
	return r.dataAndTopLevel(all)
}

func (a *Adapter) listVisibleMounts(r *Request) error {
	all, err := a.mounts(r)
	if err != nil {
		return err
	}
	return r.Data(map[string]any{"secret": all, "auth": map[string]any{}})
}

// findMount describes the mount that contains a path.
func (a *Adapter) findMount(r *Request) error {
	m, name, _, err := a.lookUpMount(r)
	if err != nil {
		return err
	}
	m["path"] = name + "/"
	return r.Data(m)
}

// readMount serves sys/mounts/MOUNT and sys/mounts/MOUNT/tune.
func (a *Adapter) readMount(r *Request) error {
	m, _, rest, err := a.lookUpMount(r)
	if err != nil {
		return err
	}
	switch strings.TrimSuffix(rest, "/") {
	case "":
		return r.dataAndTopLevel(m)
	case "tune":
		tuning := mountConfig()
		tuning["description"], tuning["options"] = m["description"], m["options"]
		return r.dataAndTopLevel(tuning)
	default:
		return errNoRoute
	}
}

// dataAndTopLevel responds like Data, but also puts the fields at the top level, where MariaDB looks for them.
func (r *Request) dataAndTopLevel(fields map[string]any) error {
	response := map[string]any{
		"request_id": r.Call.RequestID, "lease_id": "", "renewable": false, "lease_duration": 0, "data": fields,
		"wrap_info": nil, "warnings": nil, "auth": nil, "mount_type": r.mountType(),
	}
	maps.Copy(response, fields)
	return r.Respond(response)
}
