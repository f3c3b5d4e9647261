package vault

import (
	"cmp"
	"errors"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/secrets"
)

// kvRoutes returns the routes of KV version 2. Each secret store of the caller's tenant is a mount.
func kvRoutes() []Route {
	route := func(method, endpoint string, action rbac.Action, handle func(*Adapter, *Request) error) Route {
		r := Route{Method: method, Path: "{mount}/" + endpoint, Action: action, Handle: handle}
		if action == rbac.WriteSecret {
			r.Class = ClassSecret
		}
		return r
	}
	const data, metadata = "data/{path...}", "metadata/{path...}"
	return []Route{
		route(http.MethodGet, data, rbac.ReadSecret, (*Adapter).readSecret),
		route(http.MethodGet, "subkeys/{path...}", rbac.ReadSecret, (*Adapter).readSubkeys),
		route(http.MethodPost, data, rbac.WriteSecret, (*Adapter).writeSecret),
		route(http.MethodPatch, data, rbac.WriteSecret, (*Adapter).patchSecret),
		route(http.MethodDelete, data, rbac.DeleteSecret, (*Adapter).deleteLatestSecretVersion),
		route(http.MethodPost, "delete/{path...}", rbac.DeleteSecret, (*Adapter).deleteSecretVersions),
		route(http.MethodPost, "undelete/{path...}", rbac.UndeleteSecret, (*Adapter).undeleteSecretVersions),
		route(http.MethodPost, "destroy/{path...}", rbac.DestroySecret, (*Adapter).destroySecretVersions),
		route(MethodList, metadata, rbac.ListSecrets, (*Adapter).listSecrets),
		route(http.MethodGet, metadata, rbac.ReadSecretMetadata, (*Adapter).readSecretMetadata),
		route(http.MethodPost, metadata, rbac.SetSecretMetadata, (*Adapter).writeSecretMetadata),
		route(http.MethodPatch, metadata, rbac.SetSecretMetadata, (*Adapter).patchSecretMetadata),
		route(http.MethodDelete, metadata, rbac.DestroySecret, (*Adapter).destroySecret),
		route(http.MethodGet, "config", rbac.ListSecretStores, (*Adapter).readStoreConfig),
		route(http.MethodPost, "config", rbac.ListSecretStores, (*Adapter).writeStoreConfig),
	}
}

func (r *Request) secretRef() secrets.Ref { return secrets.Ref{Store: r.Mount, Path: r.Path} }

// secretVersion describes a version in a secret's metadata.
type secretVersion struct {
	CreatedTime  string `json:"created_time"`
	DeletionTime string `json:"deletion_time"` // empty unless the version is deleted or expires
	Destroyed    bool   `json:"destroyed"`
}

// valueMetadata describes the version that a request read or wrote.
type valueMetadata struct {
	secretVersion
	Version        uint32             `json:"version"`
	CustomMetadata *map[string]string `json:"custom_metadata"`
}

func secretTime(unixMilli int64) string {
	return time.UnixMilli(unixMilli).UTC().Format(time.RFC3339Nano)
}

func secretVersionOf(v secrets.Version) secretVersion {
	out := secretVersion{CreatedTime: secretTime(v.CreatedAt), Destroyed: v.Destroyed}
	if at := cmp.Or(v.DeletedAt, v.ExpiresAt); at != 0 {
		out.DeletionTime = secretTime(at)
	}
	return out
}

func valueMetadataOf(v *secrets.Value) valueMetadata {
	return valueMetadata{secretVersionOf(v.Version), v.Number, customMetadata(v.Labels)}
}

// queryInt returns a query parameter that is a non-negative integer, or 0 if it is absent or empty.
func (r *Request) queryInt(name string) (int, error) {
	values := r.HTTP.URL.Query()[name]
	if len(values) == 0 || len(values) == 1 && values[0] == "" {
		return 0, nil
	}
	n, ok := parseInt(values[0])
	if !ok || len(values) > 1 {
		return 0, codec.InvalidField(name, "must be "+wantInt)
	}
	return n, nil
}

func isNegative(number string) bool {
	n, err := strconv.ParseInt(strings.Trim(number, `"`), 10, 64)
	return err == nil && n < 0
}

// querySigned is like queryInt, but returns a substitute for a negative number.
func (r *Request) querySigned(name string, ifNegative int) (int, error) {
	n, err := r.queryInt(name)
	if err != nil && isNegative(strings.Join(r.HTTP.URL.Query()[name], ",")) {
		return ifNegative, nil
	}
	return n, err
}

// signed is like Int, but returns a substitute for a negative number.
func (f *Fields) signed(name string, ifNegative uint32) uint32 {
	if isNegative(string(f.find(name))) {
		return ifNegative
	}
	return uint32(f.Int(name)) // #nosec G115 -- 31 bits
}

func (a *Adapter) readSecret(r *Request) error {
	return a.respondValue(r, "data", func(value []byte) ([]byte, error) { return value, nil })
}

// respondValue responds with a version's metadata, and with a view of its value in the given field.
func (a *Adapter) respondValue(r *Request, field string, view func(value []byte) ([]byte, error)) error {
	version, err := r.querySigned("version", 0)
	if err != nil {
		return err
	}
	v, err := a.Engine.Secrets.ReadSecret(r.Context(), r.Call, r.secretRef(), uint32(version)) // #nosec G115 -- 31 bits
	value := []byte("null")
	switch {
	case errors.Is(err, secrets.ErrUnreadable): // clients tell a deleted version from a missing one by its metadata
		r.Status = http.StatusNotFound
	case err != nil:
		return r.directoryAsMissing(err)
	default:
		defer v.Data.Destroy()
		if value, err = view(v.Data.Reveal()); err != nil {
			return err
		}
	}
	// The value is copied as it was written. Decoding it would round large numbers and leave copies in memory.
	r.beginEnvelope(len(value))
	r.write(`{"` + field + `":`)
	r.Out = append(codec.Extend(r.Out, len(value)), value...)
	r.write(`,"metadata":`)
	if err := r.appendJSON(valueMetadataOf(&v)); err != nil {
		return err
	}
	r.write("}")
	r.endEnvelope()
	return nil
}

var (
	// Clients such as Percona Server for MongoDB recognize these errors by their exact text.
	errCAS         = fault.Wrap(fault.Conflict, "vault.kv", "check-and-set parameter did not match the current version", secrets.ErrCAS)
	errCASRequired = fault.Wrap(fault.Conflict, "vault.kv", "check-and-set parameter required for this call", secrets.ErrCASRequired)
)

// parseWrite returns the compact JSON object and the check-and-set version of a write.
func (r *Request) parseWrite() (data []byte, cas *uint32, err error) {
	value, options := r.Body.Raw("data"), r.Body.Object("options")
	if value.Kind() != '{' || value.Compact() != nil {
		r.Body.Fail("data", `must be a JSON object, as in {"data":{"password":"..."}}`)
	}
	if options.Has("cas") {
		cas = new(options.signed("cas", math.MaxUint32)) // no version has that number
	} else { // Terraform sends its cas argument here, and relies on Vault ignoring it
		r.warnIgnored(r.Body, "cas", "put it in options")
	}
	for _, f := range []*Fields{&r.Body, options} {
		for _, name := range []string{"max_versions", "delete_version_after", "cas_required"} {
			r.warnIgnored(*f, name, "set it in the secret's metadata")
		}
		if f.Err() != nil {
			return nil, nil, f.Err()
		}
	}
	return value, cas, nil
}

// warnIgnored warns of a misplaced option that is set. It works on a copy of the fields, so the request does not fail.
func (r *Request) warnIgnored(f Fields, name, fix string) {
	f.err = nil
	if f.Reject(name, fix); f.Err() != nil {
		r.Warn(name + " has no effect here; " + fix)
	}
}

func (a *Adapter) writeSecret(r *Request) error {
	data, cas, err := r.parseWrite()
	if err != nil {
		return err
	}
	return r.respondWritten(a.Engine.Secrets.WriteSecret(r.Context(), r.Call, r.secretRef(), data, cas))
}

// patchSecret leaves reading the old value and retrying after a concurrent write to the engine, so that a patch needs
// only the write permission.
func (a *Adapter) patchSecret(r *Request) error {
	patch, cas, err := r.parseWrite()
	if err != nil {
		return err
	}
	merge := func(old []byte) ([]byte, error) {
		return mergePatch(r.parser.allocate(len(old) + len(patch))[:0], old, patch, maxPatchDepth)
	}
	v, err := a.Engine.Secrets.PatchSecret(r.Context(), r.Call, r.secretRef(), cas, len(patch), merge)
	if errors.Is(err, secrets.ErrUnreadable) {
		r.Status, err = http.StatusNotFound, nil
	}
	if errors.Is(err, fault.NotFound) {
		return WithStatus(http.StatusNotFound, err)
	}
	return r.respondWritten(v, err)
}

func (r *Request) respondWritten(v secrets.Value, err error) error {
	switch {
	case errors.Is(err, secrets.ErrCAS):
		return errCAS
	case errors.Is(err, secrets.ErrCASRequired):
		return errCASRequired
	case err != nil:
		return err
	}
	return r.Data(valueMetadataOf(&v))
}

// respondChanged responds to a request that changes the state of versions. Clients expect it to succeed if the secret
// does not exist.
func (r *Request) respondChanged(err error) error {
	if errors.Is(err, secrets.ErrNoSecret) {
		err = nil
	}
	return r.NoContent(err)
}

// changeVersions calls change with the versions that the request lists.
func (r *Request) changeVersions(change func(versions []uint32) error) error {
	var versions []uint32
	for _, n := range r.Body.Ints("versions") {
		versions = append(versions, uint32(n)) // #nosec G115 -- 31 bits
	}
	if len(versions) == 0 {
		r.Body.Fail("versions", "must list at least one version")
	}
	if err := r.Body.Err(); err != nil {
		return err
	}
	return r.respondChanged(change(versions))
}

func (a *Adapter) deleteLatestSecretVersion(r *Request) error {
	return r.respondChanged(a.Engine.Secrets.DeleteSecretVersions(r.Context(), r.Call, r.secretRef(), nil))
}

func (a *Adapter) deleteSecretVersions(r *Request) error {
	return r.changeVersions(func(versions []uint32) error {
		return a.Engine.Secrets.DeleteSecretVersions(r.Context(), r.Call, r.secretRef(), versions)
	})
}

func (a *Adapter) undeleteSecretVersions(r *Request) error {
	return r.changeVersions(func(versions []uint32) error {
		return a.Engine.Secrets.UndeleteSecretVersions(r.Context(), r.Call, r.secretRef(), versions)
	})
}

func (a *Adapter) destroySecretVersions(r *Request) error {
	return r.changeVersions(func(versions []uint32) error { return a.destroy(r, secrets.Destruction{Versions: versions}) })
}

func (a *Adapter) destroySecret(r *Request) error {
	return r.respondChanged(a.destroy(r, secrets.Destruction{All: true}))
}

// destroy schedules a destruction. Only users can request approval, and they must give a reason, which these requests
// lack, so a destruction is never left pending.
func (a *Adapter) destroy(r *Request, d secrets.Destruction) error {
	_, err := a.Engine.Secrets.DestroySecret(r.Context(), r.Call, r.secretRef(), d)
	return err
}
