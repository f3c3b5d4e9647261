package server

import (
	"context"
	"net/http"
	"strings"

	"cryptoserve/api/server/auth"
	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/server/internal/problem"
	"cryptoserve/api/server/vault"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
)

// VaultConfig configures the Vault-compatible API.
type VaultConfig struct {
	// TransitMounts lists the paths under which transit is served.
	TransitMounts []string
}

// vaultDisabledRoute tells a Vault client how to enable the API.
var vaultDisabledRoute = route{
	action: rbac.Request, access: accessPublic, vault: true,
	handle: func(*Server, *exchange) error { return vault.ErrDisabled },
}

// vaultAPI is the adapter for one set of transit mounts.
type vaultAPI struct {
	*vault.Adapter
	routes []route // indexed like Adapter.Routes
}

// newVaultAPI creates the adapter, and a route for each of its routes. It continues the statistics of previous, which
// may be nil.
func (s *Server) newVaultAPI(settings *VaultConfig, previous *vaultAPI) *vaultAPI {
	c := &s.config
	a := &vaultAPI{Adapter: vault.New(vault.Config{
		Engine: c.Engine, Auth: c.Auth, TransitMounts: settings.TransitMounts, Status: s.vaultStatus, Now: c.Now,
		KeyTimeout: c.Limits.KeyTimeout, Development: c.DevelopmentCA != nil,
	})}
	for i, v := range a.Routes() {
		a.routes = append(a.routes, newVaultRoute(c.Limits, a, v))
		if previous != nil {
			a.routes[i].stats = previous.routes[i].stats
		}
	}
	return a
}

func newVaultRoute(l Limits, a *vaultAPI, v *vault.Route) route {
	r := writeRoute(l, v.Method, "", v.Action, func(_ *Server, x *exchange) error { return x.serveVault(v) })
	r.vault, r.adapter, r.adapted, r.query, r.secretResponse = true, a, v, true, true
	if !v.Unsupported {
		r.path, r.stats = vault.Prefix+v.Path, newRouteStats()
	}
	if v.Public {
		r.access = accessPublic
	}
	switch v.Class {
	case vault.ClassData:
		r.bodyBytes, r.timeout = l.CryptoBodyBytes+overheadBytes(v.Action), 0
	case vault.ClassKey:
		r.timeout = l.KeyTimeout
	case vault.ClassSecret:
		r.bodyBytes = l.ImportBodyBytes
	case vault.ClassRecord:
	}
	return r
}

func (s *Server) vaultStatus() vault.Status {
	return vault.Status{
		Initialized: true, Sealed: s.readiness() != nil,
		Standby: s.isStandby(), Cluster: s.config.State().Cluster,
	}
}

// dispatchVault serves a request if it is meant for the Vault-compatible API, and reports whether it was.
//
// The native API is also served under /v1/ (see canonicalPath). A request with the headers of a Vault client goes to
// the adapter. Any other request goes to the native route for its path and method, if there is one, so neither enabling
// the adapter nor the name of a mount can break a native client.
func (s *Server) dispatchVault(w http.ResponseWriter, q *http.Request) bool {
	if !vault.Owns(q.URL.Path) {
		return false
	}
	a, fromClient := s.vault.Load(), vault.FromClient(q.Header)
	if a == nil {
		// A mount can be named like a native resource, whose status 401 or 405 would hide a failed KV write.
		vaultWrite := q.Method != http.MethodGet && q.Method != http.MethodHead && len(q.Header["Authorization"]) == 0
		if !fromClient || !vaultWrite && s.allowedMethods(canonicalPath(q.URL.Path)) != "" {
			return false
		}
		s.serve(&vaultDisabledRoute, w, q, nil)
		return true
	}
	v, params := a.Match(q)
	if !fromClient {
		// If neither API supports the method on a native path, the native API reports that.
		if native := s.allowedMethods(canonicalPath(q.URL.Path)); native != "" && (v.CatchAll() || strings.Contains(native, q.Method)) {
			return false
		}
	}
	x := s.exchanges.Get().(*exchange)
	x.vault.Params = params
	s.serveExchange(x, &a.routes[v.Index], w, q, nil)
	return true
}

// resolveVaultRoute replaces the provisional route of an authenticated request in a secret store.
func (x *exchange) resolveVaultRoute(ctx context.Context) error {
	a := x.route.adapter
	if a == nil || !x.route.adapted.InStore() {
		return nil
	}
	v, params, err := a.Resolve(ctx, &x.call, x.r)
	if err != nil {
		return err
	}
	x.route, x.vault.Params = &a.routes[v.Index], params
	if refuses := x.server.config.Refuses; refuses != nil { // admission checked the provisional action
		return refuses(v.Action)
	}
	return nil
}

// verifyVaultToken authenticates a request to the adapter. Cookies and client certificates do not count.
func (x *exchange) verifyVaultToken() (*rbac.Subject, error) {
	token := vault.Token(x.r.Header)
	if token == "" || strings.HasPrefix(token, auth.SessionPrefix) {
		return x.server.config.Auth.Authenticate("Bearer " + token)
	}
	return x.server.config.Auth.Verify(token)
}

func (x *exchange) serveVault(v *vault.Route) error {
	if v.Public && x.r.TLS != nil && len(x.r.TLS.PeerCertificates) > 0 { // a browser sends its certificate to any site
		if err := x.checkSameOrigin(); err != nil {
			return err
		}
	}
	r := &x.vault
	r.HTTP, r.Call, r.Out, r.Quotas = x.r, &x.call, x.out, (*vaultQuotas)(x)
	if cap(x.body) > codec.MaxRetainedBytes {
		r.ReleaseBody = x.releaseBody
	}
	err := x.route.adapter.Serve(v, r, x.body)
	x.status, x.out = r.Status, r.Out
	if err != nil {
		clear(x.out)
		return err
	}
	for _, failure := range r.Failures {
		x.route.stats.failedItems[problem.Index(fault.Of(failure).Code())].Add(1)
	}
	for range r.Invalid {
		x.recordVerification(false)
	}
	return nil
}

// vaultQuotas implements vault.Quotas with the limits of the native API.
type vaultQuotas exchange

func (q *vaultQuotas) Reserve(bytes int) error { return (*exchange)(q).reserveResult(bytes) }

func (q *vaultQuotas) Pace(out []byte) ([]byte, error) {
	x := (*exchange)(q)
	x.out = out
	err := x.paceList(x.route.method == vault.MethodList)
	return x.out, err
}

// vaultTraffic returns the response statistics of the adapter's routes.
func (s *Server) vaultTraffic() (list []Traffic) {
	a := s.vault.Load()
	if a == nil {
		return nil
	}
	for i := range a.routes {
		if r := &a.routes[i]; r.known() {
			list = append(list, r.stats.snapshot(r.displayName(), a.Routes()[i].Operation))
		}
	}
	return list
}
