package vault

import (
	"net/http"
	"strconv"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
)

// Prefix is the path prefix of all routes.
const Prefix = "/v1/"

// MethodList is the method of list requests. Clients may also send GET with ?list=true.
const MethodList = "LIST"

// Class selects the body size limit and the timeout of a route from the native API's limits.
type Class uint8

// The classes of routes.
const (
	ClassRecord Class = iota // reads or writes records
	ClassData                // a cryptographic operation: a large body and no timeout
	ClassKey                 // generates a key: a longer timeout
	ClassSecret              // stores a secret: the body size of a key import
)

// Route is an entry in the route table.
type Route struct {
	// Method is GET (which includes HEAD), LIST, POST (which includes PUT), PATCH or DELETE. If it is empty, the route
	// matches every method.
	Method string
	// Path is the pattern of the path after Prefix. Apart from literal segments, it may contain:
	//
	//	{transit}  first segment: a transit mount, stored in Request.Mount
	//	{mount}    first segment: a KV version 2 store, stored in Request.Mount
	//	{kv1}      first segment: a KV version 1 store, likewise
	//	{name}     one segment, stored in Request.Name
	//	{arg}      one segment, stored in Request.Arg
	//	{path...}  the rest of the path, which may be empty or end in a slash, stored in Request.Path
	Path string
	// Action is the audit action recorded for rejected requests. A route without an action is public and not audited.
	Action rbac.Action
	// Public routes need no token.
	Public bool
	Class  Class
	// Operation names a cryptographic operation in metrics. No two routes may have the same one.
	Operation string
	// Unsupported routes only return an error. They read no body and have no metrics of their own.
	Unsupported bool
	// RawBody routes take the whole body as a value, so it is not split into fields.
	RawBody bool
	Handle  func(*Adapter, *Request) error

	// Index is the route's position in Adapter.Routes.
	Index    int
	segments []string
}

func (a *Adapter) add(r Route) {
	r.Index, r.segments = len(a.routes), strings.Split(r.Path, "/")
	a.routes = append(a.routes, &r)
}

// Routes returns the route table. The caller must not modify it.
func (a *Adapter) Routes() []*Route { return a.routes }

// Params holds the variable parts of a request's path. See Route.Path.
type Params struct{ Mount, Name, Arg, Path string }

// Resource returns the resource name for the audit record of a rejected request.
func (p *Params) Resource() string {
	if p.Name != "" {
		return p.Name
	}
	return strings.Trim(p.Mount+"/"+p.Path, "/")
}

// Owns reports whether a path is under Prefix.
func Owns(path string) bool { return strings.HasPrefix(collapseSlashes(path), Prefix) }

// FromClient reports whether a request has a header that only Vault clients send.
func FromClient(h http.Header) bool { return len(h[tokenHeader]) > 0 || len(h["X-Vault-Request"]) > 0 }

func collapseSlashes(path string) string {
	for strings.Contains(path, "//") {
		path = strings.ReplaceAll(path, "//", "/")
	}
	return path
}

// Match returns the route of a request under Prefix. Every request has one, because the table ends with a route that
// matches everything. A route in a store is provisional; see Resolve.
func (a *Adapter) Match(q *http.Request) (*Route, Params) { return a.match(methodOf(q), pathOf(q)) }

func pathOf(q *http.Request) string { return strings.TrimPrefix(collapseSlashes(q.URL.Path), Prefix) }

func (a *Adapter) match(method, path string) (*Route, Params) {
	kind, mount, rest := a.splitMount(path)
	r, p := a.matchIn(kind, mount, rest, method, path)
	if kind == versionedStore && r.Unsupported {
		return a.matchIn(unversionedStore, mount, rest, method, path)
	}
	return r, p
}

// matchIn returns the route for a path that consists of a mount of the given kind and a rest.
func (a *Adapter) matchIn(kind, mount, rest, method, path string) (*Route, Params) {
	for _, r := range a.routes {
		if r.Method != method && r.Method != "" {
			continue
		}
		if r.segments[0] == kind {
			if p, ok := matchSegments(r.segments[1:], rest); ok {
				p.Mount = mount
				return r, p
			}
		} else if p, ok := matchSegments(r.segments, path); ok {
			return r, p
		}
	}
	panic("vault: the route table has no fallback")
}

// splitMount returns the placeholder that the start of a path matches, if any, with the mount and the rest of the path.
func (a *Adapter) splitMount(path string) (placeholder, mount, rest string) {
	for _, m := range a.TransitMounts {
		if rest, ok := strings.CutPrefix(path, m); ok && (rest == "" || rest[0] == '/') {
			return transitMount, m, strings.TrimPrefix(rest, "/")
		}
	}
	mount, rest, _ = strings.Cut(path, "/")
	if mount == "" || mount == "sys" || mount == "auth" {
		return "", "", path
	}
	return versionedStore, mount, rest
}

func matchSegments(pattern []string, path string) (p Params, ok bool) {
	for _, want := range pattern {
		if want == "{path...}" {
			p.Path = path
			return p, true
		}
		var segment string
		segment, path, _ = strings.Cut(path, "/")
		switch {
		case segment == "":
			return p, false
		case want == "{name}":
			p.Name = segment
		case want == "{arg}":
			p.Arg = segment
		case want != segment || want[0] == '{':
			return p, false
		}
	}
	return p, path == ""
}

func methodOf(q *http.Request) string {
	switch q.Method {
	case http.MethodPut:
		return http.MethodPost
	case http.MethodGet, http.MethodHead:
		if q.URL.RawQuery != "" {
			if list, _ := strconv.ParseBool(q.URL.Query().Get("list")); list {
				return MethodList
			}
		}
		return http.MethodGet
	default:
		return q.Method
	}
}

// ErrDisabled is the error for a Vault client when the adapter is not enabled. Clients would report status 404 as a
// missing secret.
var ErrDisabled = WithStatus(http.StatusBadRequest, fault.New(fault.NotFound, "vault.route",
	"the Vault-compatible API is disabled on this node; "+
		"ask an operator to run 'cryptoserve cluster settings set vault.enabled=true'"))
