package vault

import (
	"context"
	"net/http"
	"strings"

	"encoding/json/jsontext"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/transit"
	"cryptoserve/engine/usecase"
)

const (
	tokenHeader     = "X-Vault-Token" // #nosec G101 -- the name of a header
	namespaceHeader = "X-Vault-Namespace"
	rootNamespace   = "root" // Vault's name for the absence of a namespace
)

// Request holds the state and buffers of one request and its response. Package server pools it, so a handler must not
// retain it or any bytes that it returns.
type Request struct {
	Params
	HTTP *http.Request
	Call *usecase.Call
	// Body is the parsed request body. An absent or null body has no fields.
	Body Fields
	// ReleaseBody, if not nil, zeroizes and releases a large body. The caller still owns the body if it is never called.
	ReleaseBody func()
	Quotas      Quotas

	// Status and Out are the response. The status is 200 unless the handler changes it.
	Status int
	Out    []byte
	// Failures holds the errors of failed batch items, and Invalid counts failed verifications. Both are for metrics.
	Failures []error
	Invalid  int

	route    *Route
	warnings []string
	parser   parser
	transit  transit.Request
	result   []byte // destination buffer for the engine's result
	rawBody  []byte // see Route.RawBody
	lease    int64  // the lease_duration of the response, in seconds
}

// Quotas applies the limits of the native API to a response that can be much larger than its request.
type Quotas interface {
	// Reserve charges the caller's memory quota for a response of the given size.
	Reserve(bytes int) error
	// Pace must precede each item of a list. It may send the response so far, and returns the buffer to continue with.
	Pace(out []byte) ([]byte, error)
}

// Context returns the request's context, which includes the route's timeout.
func (r *Request) Context() context.Context { return r.HTTP.Context() }

// Token returns the token in the X-Vault-Token header or, without that header, the bearer token. It returns "" if the
// header is repeated with different values, because a proxy and this node could pick different ones.
func Token(h http.Header) string {
	if token, ok := soleValue(h[tokenHeader]); token != "" || !ok {
		return token
	}
	const scheme = "Bearer "
	value, _ := soleValue(h["Authorization"])
	if len(value) < len(scheme) || !strings.EqualFold(value[:len(scheme)], scheme) {
		return ""
	}
	return strings.TrimLeft(value[len(scheme):], " ")
}

// soleValue returns the value of a header, and false if its lines differ. Ceph RGW sends its token twice.
func soleValue(lines []string) (value string, ok bool) {
	for i, line := range lines {
		if i > 0 && line != value {
			return "", false
		}
		value = line
	}
	return value, true
}

// Namespace returns the tenant that the X-Vault-Namespace header names, or "" for the credential's own tenant. Serve
// checks it for authenticated requests; a login must check it before it issues a token.
func (r *Request) Namespace() string {
	lines := r.HTTP.Header[namespaceHeader]
	name, ok := soleValue(lines)
	if !ok {
		return strings.Join(lines, ",") // names no tenant
	}
	if name = strings.Trim(name, "/"); name == rootNamespace {
		return ""
	}
	return name
}

// Preauthorize denies an application that has no grant for the key or secret in the path. It runs before a large body is
// read.
func (a *Adapter) Preauthorize(ctx context.Context, route *Route, p *Params, c *usecase.Call) error {
	switch {
	case route.Class == ClassData && p.Name != "":
		return a.Engine.Transit.Preauthorize(ctx, c, route.Action, p.Name)
	case route.Class == ClassSecret:
		return a.Engine.Admission.PreauthorizeTarget(ctx, c, route.Action, func() entity.Target {
			return entity.Target{Store: p.Mount, Path: p.Path}
		})
	default:
		return nil
	}
}

// Serve checks the headers of a request, parses its body and runs the route's handler. The caller has set Params, HTTP,
// Call and Out, and has authenticated the request unless the route is public.
func (a *Adapter) Serve(route *Route, r *Request, body []byte) error {
	r.Status, r.route = http.StatusOK, route
	if route.Action != "" {
		if err := checkHeaders(r.HTTP.Header); err != nil {
			return err
		}
	}
	if namespace := r.Namespace(); namespace != "" && r.Call.Subject != nil && !a.Engine.Tenants.IsTenant(r.Call.Tenant(), namespace) {
		return errNamespace
	}
	if isForm(r.HTTP.Header, body) {
		var err error
		if body, err = r.parser.formToJSON(body); err != nil {
			return err
		}
	}
	if route.RawBody {
		if v := jsontext.Value(body); !v.IsValid() && v.IsValid(jsontext.AllowInvalidUTF8(true)) {
			return errSyntax // Vault would store this value, so the status must not be 400; see failedWriteStatus
		}
		r.rawBody, body = body, nil
	}
	if err := r.parser.parse(body, &r.Body); err != nil {
		return err
	}
	return route.Handle(a, r)
}

var errNamespace = fault.New(fault.Forbidden, "vault.namespace",
	namespaceHeader+" does not name the token's tenant; set it to the tenant's name, or omit it")

// largeInput returns the owner of the request's input if that is worth releasing before the response is built.
func (r *Request) largeInput() encryption.Wiper {
	if r.ReleaseBody == nil {
		return nil
	}
	return (*input)(r)
}

// input is the body of a Request and everything decoded from it.
type input Request

func (r *input) Wipe() {
	(*Request)(r).warnUnread()
	r.parser.wipe()
	clear(r.Body.members)
	r.transit = transit.Request{Dst: r.transit.Dst}
	r.ReleaseBody()
}

// Wipe zeroizes and releases everything that the request holds, except the response.
func (r *Request) Wipe() {
	r.parser.wipe()
	clear(r.result)
	clear(r.Body.members)
	*r = Request{parser: r.parser, result: codec.Recycle(r.result), Body: Fields{members: r.Body.members[:0]}}
}
