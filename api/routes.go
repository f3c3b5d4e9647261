package api

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/julienschmidt/httprouter"

	"cryptoserve/engine/access/rights"
)

// access says who may call a route at all. The engine authorizes subjects.
type access uint8

const (
	anybody access = iota + 1
	subjects
)

// route is one row of the API.
type route struct {
	method, path string
	// action is what a refusal is recorded as. A route without one is not audited: its answer is public.
	action rights.Action
	access access
	// bodyBytes is the largest body; 0 means that the route takes none.
	bodyBytes int64
	// timeout bounds the engine's work. 0 leaves it to the bounded waits inside the engine: operations with data are too
	// many to arm a timer for each.
	timeout time.Duration
	// secretAnswer marks an answer that must not stay in a pooled buffer.
	secretAnswer bool
	// query marks a route that reads its query. All others refuse one.
	query bool
	// sdkCookie lets programs, and no browser, bring their session in the cookie originalCookie.
	sdkCookie bool
	// exact marks a row that is found by its whole path, before the router is asked: httprouter has no place for a fixed
	// segment beside a parameter.
	exact  bool
	handle handler
	// stream, if set, is what serves a request that brings a stream instead of JSON.
	stream *route
	// streams marks such a route: it reads query and body itself, in constant memory, and its answer can break off.
	streams bool
	// tally counts its answers; a server makes one for each row.
	tally *tally
}

// audited reports whether each request to the route has a record in the audit log.
func (r *route) audited() bool { return r.action != "" }

// methods returns the methods that the row answers: HEAD too where there is GET (RFC 9110 section 9.1). Package http leaves the body of its
// answer out.
func (r *route) methods() []string {
	if r.method == http.MethodGet {
		return []string{http.MethodGet, http.MethodHead}
	}
	return []string{r.method}
}

// known reports whether the route is a row of the table.
func (r *route) known() bool { return r.path != "" }

// The rows that catch what the table has no row for. They are the two that have no path.
var (
	unknownRoute = route{action: rights.Request, access: anybody, handle: (*Server).noRoute}
	unknownVerb  = route{action: rights.Request, access: anybody, handle: (*Server).noMethod}
)

// routes returns the route table. Each row is an operation of openapi.yaml, and the other way round.
func routes(l Limits) []route {
	return slices.Concat(dataRoutes(l), keyUseRoutes(l), computeRoutes(l), managementRoutes(l),
		tenantRoutes(l), applicationRoutes(l), accountRoutes(l), policyRoutes(l), lifecycleRoutes(l), settingsRoutes(l),
		clusterRoutes(l), backupRoutes(l), incidentRoutes(l), actRoutes(l), auditRoutes(l), proofRoutes(l), holdRoutes(l), []route{
			{
				method: http.MethodPost, path: "/api/v1/auth/refresh", action: rights.RefreshToken, access: anybody,
				bodyBytes: l.BodyBytes, timeout: l.ChangeTimeout, secretAnswer: true, handle: (*Server).refresh,
			},
			{method: http.MethodGet, path: "/health/live", access: anybody, handle: (*Server).live},
			{method: http.MethodGet, path: "/health/ready", access: anybody, handle: (*Server).ready},
			{method: http.MethodGet, path: "/health/state", access: anybody, handle: (*Server).state},
			{method: http.MethodGet, path: "/openapi.yaml", access: anybody, handle: (*Server).openAPI},
		})
}

// crypto returns a row of an operation with data.
func crypto(name string, action rights.Action, bodyBytes int64, handle handler) route {
	return route{
		method: http.MethodPost, path: "/api/v1/crypto/" + name, action: action, access: subjects, bodyBytes: bodyBytes, handle: handle,
	}
}

// dataRoutes protect data in contexts.
func dataRoutes(l Limits) []route {
	most := l.CryptoBodyBytes
	encrypt := orStream(crypto("encrypt", rights.Encrypt, most, (*Server).encrypt), rights.EncryptStream, (*Server).encryptStream)
	decrypt := secretly(crypto("decrypt", rights.Decrypt, most, (*Server).decrypt))
	decrypt = orStream(decrypt, rights.DecryptStream, (*Server).decryptStream)
	return []route{
		encrypt,
		decrypt,
		crypto("rewrap", rights.Rewrap, most, (*Server).rewrap),
		crypto("batch/encrypt", rights.EncryptBatch, most, (*Server).encryptBatch),
		secretly(crypto("batch/decrypt", rights.DecryptBatch, most, (*Server).decryptBatch)),
		crypto("batch/rewrap", rights.RewrapBatch, most, (*Server).rewrapBatch),
		secretly(crypto("datakey", rights.DataKey, most, (*Server).dataKey)),
		crypto("datakey/wrapped", rights.DataKeyWrapped, most, (*Server).dataKeyWrapped),
		secretly(crypto("message-key", rights.MessageKey, l.BodyBytes, body((*Server).messageKey))),
		secretly(crypto("message-key/open", rights.OpenMessageKey, l.BodyBytes, body((*Server).openMessageKey))),
	}
}

// keyUseRoutes work with key objects.
func keyUseRoutes(l Limits) []route {
	most := l.CryptoBodyBytes
	return []route{
		crypto("sign", rights.Sign, most, body((*Server).sign)),
		crypto("verify", rights.Verify, most, body((*Server).verify)),
		crypto("mac", rights.MAC, most, body((*Server).mac)),
		crypto("mac/verify", rights.VerifyMAC, most, body((*Server).verifyMAC)),
		secretly(crypto("kem/encapsulate", rights.Encapsulate, l.BodyBytes, body((*Server).encapsulate))),
		secretly(crypto("kem/decapsulate", rights.Decapsulate, l.BodyBytes, body((*Server).decapsulate))),
		secretly(crypto("agree", rights.Agree, l.BodyBytes, body((*Server).agree))),
		crypto("key/encrypt", rights.KeyEncrypt, most, body((*Server).keyEncrypt)),
		secretly(crypto("key/decrypt", rights.KeyDecrypt, most, body((*Server).keyDecrypt))),
	}
}

// computeRoutes compute with what the request holds.
func computeRoutes(l Limits) []route {
	return []route{
		crypto("hash", rights.Hash, l.CryptoBodyBytes, body((*Server).hash)),
		secretly(crypto("kdf", rights.DeriveKey, l.BodyBytes, body((*Server).deriveKey))),
		secretly(crypto("random", rights.Random, l.BodyBytes, body((*Server).random))),
		crypto("password/hash", rights.HashPassword, l.BodyBytes, (*Server).hashPassword),
		crypto("password/verify", rights.VerifyPassword, l.BodyBytes, (*Server).verifyPassword),
	}
}

// managementRoutes list and change what there is.
func managementRoutes(l Limits) []route {
	imports := func(r route) route {
		r.bodyBytes = l.ImportBodyBytes
		return r
	}
	public := reading(l, keysPath+"/:key/public", rights.ReadKey, (*Server).publicKey)
	public.query = true
	return []route{
		reading(l, "/api/v1/algorithms", rights.ListAlgorithms, (*Server).algorithms),
		reading(l, "/api/v1/system/fips", rights.ReadFIPS, (*Server).fips),
		reading(l, "/api/v1/overview", rights.ReadOverview, (*Server).overview),
		listRow(l, contextsPath, rights.ListContexts, (*Server).contexts),
		changing(l, http.MethodPost, contextsPath, rights.CreateContext, body((*Server).createContext)),
		changing(l, http.MethodPost, contextsPath+"/:context/rotate", rights.RotateContext, noBody((*Server).rotateContext)),
		listRow(l, keysPath, rights.ListKeys, (*Server).keys),
		withKey(l, keysPath, rights.CreateKey, body((*Server).createKey)),
		reading(l, keysPath+"/:key", rights.ReadKey, (*Server).key),
		public,
		withKey(l, keysPath+"/:key/rotate", rights.RotateKey, noBody((*Server).rotateKey)),
		changing(l, http.MethodPost, keysPath+"/:key/disable", rights.DisableKey, setKeyDisabled(true)),
		changing(l, http.MethodPost, keysPath+"/:key/enable", rights.EnableKey, setKeyDisabled(false)),
		listRow(l, importsPath, rights.ListImports, (*Server).imports),
		ending(l, importsPath+"/:import", rights.DropImport, (*Server).dropImport),
		withKey(l, importsPath, rights.CreateImport, optionalBody((*Server).createImport)),
		imports(withKey(l, importsPath+"/:import", rights.ImportKey, body((*Server).importKey))),
		imports(withKey(l, legacyPath, rights.ImportLegacy, body((*Server).importLegacy))),
		reading(l, legacyPath, rights.ListVersions, (*Server).legacies),
		withKey(l, legacyPath+"/:master/destroy", rights.DestroyVersion, body((*Server).destroyLegacy)),
		withKey(l, legacyPath+"/:master/cancel-destroy", rights.CancelDestruction, noBody((*Server).cancelLegacyDestruction)),
	}
}

// newRouter returns a router over the table that never redirects: a client that is sent elsewhere may drop its token, or
// send it.
func (s *Server) newRouter() *httprouter.Router {
	r := httprouter.New()
	r.RedirectTrailingSlash = false
	r.RedirectFixedPath = false
	r.HandleOPTIONS = false
	s.exact = map[string][]*route{}
	for i := range s.routes {
		row := &s.routes[i]
		if row.exact {
			s.exact[row.path] = append(s.exact[row.path], row)
			continue
		}
		for _, method := range row.methods() {
			r.Handle(method, row.path, func(w http.ResponseWriter, q *http.Request, p httprouter.Params) { s.serve(row, w, q, p) })
		}
	}
	r.NotFound = http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) { s.serve(&unknownRoute, w, q, nil) })
	r.MethodNotAllowed = http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) { s.serve(&unknownVerb, w, q, nil) })
	return r
}

// dispatch answers a request: by a row that is found by its path, or else by what the router finds.
func (s *Server) dispatch(w http.ResponseWriter, q *http.Request) {
	if path := ownPath(q.URL.Path); path != q.URL.Path {
		address := *q.URL
		address.Path, address.RawPath = path, ""
		q.URL = &address
	}
	rows, ok := s.exact[q.URL.Path]
	if !ok {
		s.router.ServeHTTP(w, q)
		return
	}
	for _, row := range rows {
		if slices.Contains(row.methods(), q.Method) {
			s.serve(row, w, q, nil)
			return
		}
	}
	s.serve(&unknownVerb, w, q, nil)
}

// ownPath returns the path of a route for one that clients of the public original ask for: they put /v1 behind the address that
// they are given, or /api/v1 behind one that ends in /api.
func ownPath(path string) string {
	switch {
	case strings.HasPrefix(path, "/v1/"):
		path = "/api" + path
	case strings.HasPrefix(path, "/api/api/v1/"):
		path = path[len("/api"):]
	}
	switch path {
	case "/health", "/api/health":
		return "/health/live"
	case "/api/v1/signatures/sign", "/api/v1/signatures/verify":
		return "/api/v1/crypto/" + path[len("/api/v1/signatures/"):]
	default:
		return path
	}
}

func (s *Server) noRoute(*exchange) error { return errNoRoute }

func (s *Server) noMethod(x *exchange) error {
	// The router counts OPTIONS among what is allowed, which it is not.
	x.w.Header()["Allow"] = []string{s.allowed(x.r.URL.Path)}
	return errNoMethod
}

// methods returns the methods of a table, each once and in order.
func methods(table []route) []string {
	var list []string
	for _, r := range table {
		list = append(list, r.methods()...)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// allowed returns the methods that the table has for a path, as the header Allow lists them.
func (s *Server) allowed(path string) string {
	var list []string
	for _, row := range s.exact[path] {
		list = append(list, row.methods()...)
	}
	if list != nil {
		return strings.Join(list, ", ")
	}
	for _, method := range s.methods {
		if h, _, _ := s.router.Lookup(method, path); h != nil {
			list = append(list, method)
		}
	}
	return strings.Join(list, ", ")
}
