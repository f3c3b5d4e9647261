package vault

import (
	"net/http"
	"strings"
	"time"

	"encoding/json/jsontext"
	"encoding/json/v2"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/secrets"
)

// defaultLease is Vault's default TTL of 32 days, in seconds. Clients read a secret again after its lease duration, but
// nothing expires.
const defaultLease = 32 * 24 * 60 * 60

// unversionedRoutes returns the routes of KV version 1, where the whole path after the mount names a secret.
func unversionedRoutes() []Route {
	const path = unversionedStore + "/{path...}"
	return []Route{
		{Method: http.MethodGet, Path: path, Action: rbac.ReadSecret, Handle: (*Adapter).readUnversioned},
		{Method: http.MethodPost, Path: path, Action: rbac.WriteSecret, Class: ClassSecret, RawBody: true, Handle: (*Adapter).writeUnversioned},
		{Method: http.MethodDelete, Path: path, Action: rbac.DeleteSecret, Handle: (*Adapter).deleteUnversioned},
		{Method: MethodList, Path: path, Action: rbac.ListSecrets, Handle: (*Adapter).listSecrets},
		{Path: path, Action: rbac.Request, Unsupported: true, Handle: (*Adapter).rejectUnversioned},
	}
}

// directoryAsMissing turns the error for a path that names a directory into that for a missing secret.
func (r *Request) directoryAsMissing(err error) error {
	if err != nil && fault.Of(err) == fault.Malformed && (r.Path == "" || strings.HasSuffix(r.Path, "/")) {
		return secrets.ErrNoSecret
	}
	return err
}

func (a *Adapter) readUnversioned(r *Request) error {
	version, err := r.queryInt("recovered_version") // an overwritten value that a user has recovered
	if err != nil {
		return err
	}
	v, err := a.Engine.Secrets.ReadSecret(r.Context(), r.Call, r.secretRef(), uint32(version)) // #nosec G115 -- 31 bits
	if err != nil {
		return r.directoryAsMissing(err)
	}
	defer v.Data.Destroy()
	value := v.Data.Reveal()
	r.lease = r.leaseOf(value)
	r.beginEnvelope(len(value))
	r.Out = append(codec.Extend(r.Out, len(value)), value...)
	r.endEnvelope()
	return nil
}

// leaseOf returns the duration in a secret's member "ttl", or else "lease", in seconds. Both are ordinary data, so an
// invalid duration is not an error.
func (r *Request) leaseOf(value []byte) int64 {
	var hints struct {
		TTL   jsontext.Value `json:"ttl"`
		Lease jsontext.Value `json:"lease"`
	}
	err := json.Unmarshal(value, &hints)
	defer clear(hints.TTL)
	defer clear(hints.Lease)
	hint := hints.TTL
	if hint == nil {
		hint = hints.Lease
	}
	f := Fields{parser: &r.parser, members: []member{{name: []byte("ttl"), value: hint}}}
	if d := f.Duration("ttl"); err == nil && hint != nil && f.Err() == nil {
		return int64(d / time.Second)
	}
	return defaultLease
}

var errNoFields = codec.InvalidField("data", `must be a JSON object with at least one field, as in {"password":"..."}`)

func (a *Adapter) writeUnversioned(r *Request) error {
	value := jsontext.Value(r.rawBody)
	if value.Kind() != '{' || !value.IsValid() || value.Compact() != nil || len(value) == len("{}") {
		return errNoFields
	}
	_, err := a.Engine.Secrets.WriteSecret(r.Context(), r.Call, r.secretRef(), value, nil)
	return r.NoContent(err)
}

func (a *Adapter) deleteUnversioned(r *Request) error {
	return r.respondChanged(r.directoryAsMissing(a.Engine.Secrets.RemoveSecret(r.Context(), r.Call, r.secretRef())))
}

var errUnversionedMethod = WithStatus(http.StatusMethodNotAllowed, fault.New(fault.Malformed, "vault.kv",
	"unsupported operation: KV version 1 can only read, write, list and delete; write the whole secret instead"))

func (a *Adapter) rejectUnversioned(r *Request) error {
	if _, err := a.Engine.Secrets.SecretStore(r.Context(), r.Call, r.Mount); err != nil {
		return err
	}
	r.nextCall()
	return errUnversionedMethod
}
