package server

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/julienschmidt/httprouter"

	"cryptoserve/api/server/internal/problem"
)

// newRouter returns a router for the route table. It never redirects, because a redirected client may drop or leak its
// access token.
func (s *Server) newRouter() *httprouter.Router {
	r := httprouter.New()
	r.RedirectTrailingSlash = false
	r.RedirectFixedPath = false
	r.HandleOPTIONS = false
	s.exactRoutes = map[string][]*route{}
	for i := range s.routes {
		row := &s.routes[i]
		if row.exact {
			s.exactRoutes[row.path] = append(s.exactRoutes[row.path], row)
			continue
		}
		for _, method := range row.methods() {
			r.Handle(method, row.path,
				func(w http.ResponseWriter, q *http.Request, p httprouter.Params) { s.serve(row, w, q, p) })
		}
	}
	r.NotFound = http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) { s.serve(&notFoundRoute, w, q, nil) })
	r.MethodNotAllowed = http.HandlerFunc(func(w http.ResponseWriter,
		q *http.Request) {
		s.serve(&methodNotAllowedRoute, w, q, nil)
	})
	return r
}

// dispatch routes a request, trying exact path matches before the router.
func (s *Server) dispatch(w http.ResponseWriter, q *http.Request) {
	if s.dispatchNestedStore(w, q) {
		return
	}
	if path := canonicalPath(q.URL.Path); path != q.URL.Path {
		address := *q.URL
		address.Path, address.RawPath = path, ""
		q.URL = &address
	}
	rows, ok := s.exactRoutes[q.URL.Path]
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
	s.serve(&methodNotAllowedRoute, w, q, nil)
}

// dispatchNestedStore serves a request for a secret store whose name has an encoded slash, and reports whether it was
// one. The router works on the decoded path, where it would take that slash for a separator.
func (s *Server) dispatchNestedStore(w http.ResponseWriter, q *http.Request) bool {
	path := canonicalPath(q.URL.RawPath)
	if !strings.HasPrefix(path, secretStoresPath+"/") || !strings.Contains(strings.ToUpper(path), "%2F") {
		return false
	}
	handle, params, _ := s.router.Lookup(q.Method, path)
	if handle == nil {
		s.serve(&notFoundRoute, w, q, nil)
		return true
	}
	params[0].Value, _ = url.PathUnescape(params[0].Value) // net/http has validated the encoding
	handle(w, q, params)
	return true
}

// canonicalPath maps the paths that upstream CryptoServe clients use to the paths in the route table. Some clients omit
// the /api prefix and send /v1/... instead. Others send /api/api/v1/... because their server URL already ends in /api.
func canonicalPath(path string) string {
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

func (s *Server) notFound(*exchange) error { return problem.ErrNoRoute }

func (s *Server) methodNotAllowed(x *exchange) error {
	// Replace the router's Allow header, which wrongly includes OPTIONS.
	x.w.Header()["Allow"] = []string{s.allowedMethods(x.r.URL.Path)}
	return problem.ErrNoMethod
}

// routeMethods returns the sorted, distinct methods of a route table.
func routeMethods(table []route) []string {
	var list []string
	for _, r := range table {
		list = append(list, r.methods()...)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// allowedMethods returns the Allow header value for a path.
func (s *Server) allowedMethods(path string) string {
	var list []string
	for _, row := range s.exactRoutes[path] {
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
