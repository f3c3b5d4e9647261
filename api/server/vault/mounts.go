package vault

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/usecase"
)

// mountRoutes returns the routes with which clients find out the type of a mount.
func mountRoutes(development bool) []Route {
	get := func(path string, handle func(*Adapter, *Request) error) Route {
		return Route{Method: http.MethodGet, Path: path, Action: rbac.ListSecretStores, Handle: handle}
	}
	routes := []Route{
		get("sys/mounts", (*Adapter).listMounts),
		get("sys/mounts/{path...}", (*Adapter).readMount),
		get("sys/internal/ui/mounts", (*Adapter).listVisibleMounts),
		get("sys/internal/ui/mounts/{path...}", (*Adapter).findMount),
	}
	if development {
		routes = append(routes, Route{
			Method: http.MethodPost, Path: "sys/mounts/{path...}", Action: rbac.ListSecretStores, Handle: (*Adapter).enableMount,
		})
	}
	return routes
}

// Types of mounts.
const (
	mountKV      = "kv"
	mountTransit = "transit"
)

// mount is a transit mount or a secret store.
type mount struct {
	kind, name string
	id         string // unique, and the same on every node
	version    string // of KV
}

func storeMount(s *entity.SecretStore) mount {
	m := mount{kind: mountKV, name: s.Name, id: s.ID, version: "2"}
	if s.Unversioned {
		m.version = "1"
	}
	return m
}

func (r *Request) transitAt(name string) mount {
	return mount{kind: mountTransit, name: name, id: r.Call.Tenant() + "/" + name}
}

// config returns the mount's tunable settings. Only KV version 1 reports a lease duration.
func (m mount) config() map[string]any {
	lease := 0
	if m.version == "1" {
		lease = defaultLease
	}
	return map[string]any{"default_lease_ttl": lease, "max_lease_ttl": lease, "force_no_cache": false}
}

func (m mount) options() map[string]string {
	if m.version == "" {
		return map[string]string{}
	}
	return map[string]string{"version": m.version}
}

func (m mount) describe() map[string]any {
	h := sha256.Sum256([]byte(m.id))
	return map[string]any{
		"type": m.kind, "description": "", "config": m.config(), "options": m.options(), "local": false, "seal_wrap": false,
		"accessor": fmt.Sprintf("%s_%x", m.kind, h[16:20]),
		"uuid":     fmt.Sprintf("%x-%x-%x-%x-%x", h[:4], h[4:6], h[6:8], h[8:10], h[10:16]),

		"external_entropy_access": false, "deprecation_status": "supported",
		"plugin_version": "", "running_plugin_version": "v1.0.0+builtin", "running_sha256": "",
	}
}

// describeTokenMount describes auth/token, the only login mount that has a fixed path.
func (r *Request) describeTokenMount() map[string]any {
	m := mount{kind: "auth_token", id: r.Call.Tenant() + "/auth/token"}
	fields, config := m.describe(), m.config()
	config["token_type"] = "default-service"
	fields["type"], fields["options"], fields["config"] = "token", nil, config
	delete(fields, "deprecation_status")
	return fields
}

// mounts describes the transit mounts and the secret stores that the caller can see, by path.
func (a *Adapter) mounts(r *Request) (map[string]any, error) {
	stores, err := a.Engine.Secrets.ListSecretStores(r.Context(), r.Call, usecase.Range{})
	if err == nil {
		err = r.pace() // a tenant has at most 1,000 stores, so one turn suffices
	}
	if err != nil {
		return nil, err
	}
	all := map[string]any{}
	for _, store := range stores {
		if kind, _, _ := a.splitMount(store.Record.Name); !store.Record.KMIP && kind != transitMount {
			all[store.Record.Name+"/"] = storeMount(store.Record).describe()
		}
	}
	for _, name := range a.TransitMounts {
		all[name+"/"] = r.transitAt(name).describe()
	}
	return all, nil
}

// storeName returns the name of the store that contains a path, or the first segment if the caller can see none.
func (a *Adapter) storeName(r *Request, path string) (string, error) {
	store, err := a.findStore(r.Context(), r.Call, path)
	if store != nil {
		return store.Name, nil
	}
	first, _, _ := strings.Cut(path, "/")
	return first, err
}

// lookUpMount returns the mount that the request's path starts with.
func (a *Adapter) lookUpMount(r *Request) (mount, error) {
	if kind, name, _ := a.splitMount(r.Path); kind == transitMount {
		_, err := a.Engine.Secrets.ListSecretStores(r.Context(), r.Call, usecase.Range{}) // verifies the token and audits the request
		return r.transitAt(name), err
	}
	name, err := a.storeName(r, r.Path)
	if err != nil {
		return mount{}, err
	}
	store, err := a.Engine.Secrets.SecretStore(r.Context(), r.Call, name)
	if err == nil && store.Record.KMIP { // the engine shows KMIP stores to users
		err = secrets.ErrKMIPStore
	}
	if errors.Is(err, fault.NotFound) {
		err = WithStatus(http.StatusBadRequest, err) // clients take status 404 to mean KV version 1
	}
	if err != nil {
		return mount{}, err
	}
	return storeMount(store.Record), nil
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
	return r.Data(map[string]any{"secret": all, "auth": map[string]any{"token/": r.describeTokenMount()}})
}

// findMount describes the mount that contains a path.
func (a *Adapter) findMount(r *Request) error {
	m, err := a.lookUpMount(r)
	if err != nil {
		return err
	}
	fields := m.describe()
	fields["path"] = m.name + "/"
	return r.Data(fields)
}

// readMount serves sys/mounts/PATH and sys/mounts/PATH/tune for any path in a mount.
func (a *Adapter) readMount(r *Request) error {
	m, err := a.lookUpMount(r)
	if err != nil {
		return err
	}
	if !strings.HasSuffix(strings.TrimSuffix(r.Path[len(m.name):], "/"), "/tune") {
		return r.dataAndTopLevel(m.describe())
	}
	tuning := m.config()
	if tuning["description"] = ""; m.kind == mountKV {
		tuning["options"] = m.options()
	}
	return r.dataAndTopLevel(tuning)
}

// enableMount succeeds if the requested mount exists, and changes nothing.
func (a *Adapter) enableMount(r *Request) error {
	kind := r.Body.Text("type")
	options := r.Body.Object("options")
	version := options.Text("version")
	if err := cmp.Or(r.Body.Err(), options.Err()); err != nil {
		return err
	}
	if base, suffix, found := strings.Cut(kind, "-v"); found && base == mountKV {
		kind = mountKV
		version = suffix
	}

	m, err := a.lookUpMount(r)
	invisible := errors.Is(err, fault.NotFound) || errors.Is(err, fault.Forbidden)
	insideMount := err == nil && m.name != strings.TrimSuffix(r.Path, "/")
	switch {
	case invisible, insideMount:
		return fault.New(fault.Malformed, "vault.mount", "a development node accepts only a request to enable a mount "+
			"that exists and that the token may use; declare KV mounts as secret_stores in its manifest, "+
			"and transit mounts in its configuration")
	case err != nil:
		return err
	case kind != m.kind:
		return fault.BadField("type", "must be "+m.kind+", the type of the existing mount")
	case m.kind == mountKV && version != "" && version != m.version:
		return fault.BadField("options.version", "must be "+m.version+", the version of the existing mount")
	default:
		return r.NoContent(nil)
	}
}

// dataAndTopLevel responds like Data, but also puts the fields at the top level, where MariaDB looks for them.
func (r *Request) dataAndTopLevel(fields map[string]any) error {
	response := map[string]any{
		"request_id": r.Call.RequestID, "lease_id": "", "renewable": false, "lease_duration": 0, "data": fields,
		"wrap_info": nil, "warnings": nil, "auth": nil, "mount_type": r.mountType(),
	}
	all := maps.Clone(fields)
	maps.Copy(all, response) // a field never replaces a part of the envelope
	return r.Respond(all)
}
