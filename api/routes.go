package api

import (
	"net/http"
	"slices"
	"time"

	"cryptoserve/engine/access/rbac"
)

// access says who may call a route at all. The engine authorizes subjects.
type access uint8

const (
	accessPublic access = iota + 1
	accessAuthenticated
)

// route is one row of the API.
type route struct {
	method, path string
	// action is what a refusal is recorded as. A route without one is not audited: its answer is public.
	action rbac.Action
	access access
	// bodyBytes is the largest body; 0 means that the route takes none.
	bodyBytes int64
	// timeout bounds the engine's work. 0 leaves it to the bounded waits inside the engine: operations with data are
	// too many to arm a timer for each.
	timeout time.Duration
	// secretResponse marks an answer that must not stay in a pooled buffer.
	secretResponse bool
	// query marks a route that reads its query. All others refuse one.
	query bool
	// sdkCookie lets programs, and no browser, bring their session in the cookie upstreamSDKCookie.
	sdkCookie bool
	// exact marks a row that is found by its whole path, before the router is asked: httprouter has no place for a
	// fixed segment beside a parameter.
	exact  bool
	handle handler
	// stream, if set, is what serves a request that brings a stream instead of JSON.
	stream *route
	// streams marks such a route: it reads query and body itself, in constant memory, and its answer can break off.
	streams bool
	// stats counts its answers; a server makes one for each row.
	stats *routeStats
}

// audited reports whether each request to the route has a record in the audit log.
func (r *route) audited() bool { return r.action != "" }

// methods returns the methods that the row answers: HEAD too where there is GET (RFC 9110 section 9.1). Package http
// leaves the body of its answer out.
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
	notFoundRoute         = route{action: rbac.Request, access: accessPublic, handle: (*Server).notFound}
	methodNotAllowedRoute = route{action: rbac.Request, access: accessPublic, handle: (*Server).methodNotAllowed}
)

// routes returns the route table. Each row is an operation of openapi.yaml, and the other way round.
func routes(l Limits) []route {
	return slices.Concat(dataRoutes(l), keyUseRoutes(l), computeRoutes(l), managementRoutes(l),
		tenantRoutes(l), applicationRoutes(l), accountRoutes(l), policyRoutes(l), lifecycleRoutes(l), settingsRoutes(l),
		clusterRoutes(l), backupRoutes(l), incidentRoutes(l), planRoutes(l),
		auditRoutes(l), auditProofRoutes(l), auditHoldRoutes(l), []route{
			{
				method: http.MethodPost, path: "/api/v1/auth/refresh", action: rbac.RefreshToken,
				access: accessPublic, bodyBytes: l.BodyBytes, timeout: l.ChangeTimeout, secretResponse: true,
				handle: (*Server).refreshToken,
			},
			{method: http.MethodGet, path: "/health/live", access: accessPublic, handle: (*Server).live},
			{method: http.MethodGet, path: "/health/ready", access: accessPublic, handle: (*Server).ready},
			{method: http.MethodGet, path: "/health/state", access: accessPublic, handle: (*Server).getState},
			{method: http.MethodGet, path: "/openapi.yaml", access: accessPublic, handle: (*Server).getOpenAPI},
		})
}

// dataRoutes protect data in contexts.
func dataRoutes(l Limits) []route {
	limit := l.CryptoBodyBytes
	encrypt := withStream(cryptoRoute("encrypt", rbac.Encrypt, limit, (*Server).encrypt), rbac.EncryptStream,
		(*Server).encryptStream)
	decrypt := withSecretResponse(cryptoRoute("decrypt", rbac.Decrypt, limit, (*Server).decrypt))
	decrypt = withStream(decrypt, rbac.DecryptStream, (*Server).decryptStream)
	return []route{
		encrypt,
		decrypt,
		cryptoRoute("rewrap", rbac.Rewrap, limit, (*Server).rewrap),
		cryptoRoute("batch/encrypt", rbac.EncryptBatch, limit, (*Server).encryptBatch),
		withSecretResponse(cryptoRoute("batch/decrypt", rbac.DecryptBatch, limit, (*Server).decryptBatch)),
		cryptoRoute("batch/rewrap", rbac.RewrapBatch, limit, (*Server).rewrapBatch),
		withSecretResponse(cryptoRoute("datakey", rbac.DataKey, limit, (*Server).dataKey)),
		cryptoRoute("datakey/wrapped", rbac.DataKeyWrapped, limit, (*Server).dataKeyWrapped),
		withSecretResponse(cryptoRoute("message-key", rbac.MessageKey, l.BodyBytes, withBody((*Server).messageKey))),
		withSecretResponse(cryptoRoute("message-key/open", rbac.OpenMessageKey, l.BodyBytes,
			withBody((*Server).openMessageKey))),
	}
}

// keyUseRoutes work with key objects.
func keyUseRoutes(l Limits) []route {
	limit := l.CryptoBodyBytes
	return []route{
		cryptoRoute("sign", rbac.Sign, limit, withBody((*Server).sign)),
		cryptoRoute("verify", rbac.Verify, limit, withBody((*Server).verify)),
		cryptoRoute("mac", rbac.MAC, limit, withBody((*Server).mac)),
		cryptoRoute("mac/verify", rbac.VerifyMAC, limit, withBody((*Server).verifyMAC)),
		withSecretResponse(cryptoRoute("kem/encapsulate", rbac.Encapsulate, l.BodyBytes,
			withBody((*Server).encapsulate))),
		withSecretResponse(cryptoRoute("kem/decapsulate", rbac.Decapsulate, l.BodyBytes,
			withBody((*Server).decapsulate))),
		withSecretResponse(cryptoRoute("agree", rbac.Agree, l.BodyBytes, withBody((*Server).agree))),
		cryptoRoute("key/encrypt", rbac.KeyEncrypt, limit, withBody((*Server).keyEncrypt)),
		withSecretResponse(cryptoRoute("key/decrypt", rbac.KeyDecrypt, limit, withBody((*Server).keyDecrypt))),
	}
}

// computeRoutes compute with what the request holds.
func computeRoutes(l Limits) []route {
	return []route{
		cryptoRoute("hash", rbac.Hash, l.CryptoBodyBytes, withBody((*Server).hash)),
		withSecretResponse(cryptoRoute("kdf", rbac.DeriveKey, l.BodyBytes, withBody((*Server).deriveKey))),
		withSecretResponse(cryptoRoute("random", rbac.Random, l.BodyBytes, withBody((*Server).random))),
		cryptoRoute("password/hash", rbac.HashPassword, l.BodyBytes, (*Server).hashPassword),
		cryptoRoute("password/verify", rbac.VerifyPassword, l.BodyBytes, (*Server).verifyPassword),
	}
}

// managementRoutes list and change what there is.
func managementRoutes(l Limits) []route {
	imports := func(r route) route {
		r.bodyBytes = l.ImportBodyBytes
		return r
	}
	public := getRoute(l, keysPath+"/:key/public", rbac.ReadKey, (*Server).getPublicKey)
	public.query = true
	return []route{
		getRoute(l, "/api/v1/algorithms", rbac.ListAlgorithms, (*Server).listAlgorithms),
		getRoute(l, "/api/v1/system/fips", rbac.ReadFIPS, (*Server).getFIPSStatus),
		getRoute(l, "/api/v1/overview", rbac.ReadOverview, (*Server).getOverview),
		listRoute(l, contextsPath, rbac.ListContexts, (*Server).listContexts),
		writeRoute(l, http.MethodPost, contextsPath, rbac.CreateContext, withBody((*Server).createContext)),
		writeRoute(l, http.MethodPost, contextsPath+"/:context/rotate", rbac.RotateContext,
			withoutBody((*Server).rotateContext)),
		listRoute(l, keysPath, rbac.ListKeys, (*Server).listKeys),
		keygenRoute(l, keysPath, rbac.CreateKey, withBody((*Server).createKey)),
		getRoute(l, keysPath+"/:key", rbac.ReadKey, (*Server).getKey),
		public,
		keygenRoute(l, keysPath+"/:key/rotate", rbac.RotateKey, withoutBody((*Server).rotateKey)),
		writeRoute(l, http.MethodPost, keysPath+"/:key/disable", rbac.DisableKey, setKeyDisabled(true)),
		writeRoute(l, http.MethodPost, keysPath+"/:key/enable", rbac.EnableKey, setKeyDisabled(false)),
		listRoute(l, importsPath, rbac.ListImports, (*Server).listImports),
		deleteRoute(l, importsPath+"/:import", rbac.DropImport, (*Server).deleteImport),
		keygenRoute(l, importsPath, rbac.CreateImport, withOptionalBody((*Server).createImport)),
		imports(keygenRoute(l, importsPath+"/:import", rbac.ImportKey, withBody((*Server).importKey))),
		imports(keygenRoute(l, legacyPath, rbac.ImportLegacy, withBody((*Server).importLegacy))),
		getRoute(l, legacyPath, rbac.ListVersions, (*Server).listLegacyImports),
		keygenRoute(l, legacyPath+"/:master/destroy", rbac.DestroyVersion, withBody((*Server).destroyLegacy)),
		keygenRoute(l, legacyPath+"/:master/cancel-destroy", rbac.CancelDestruction,
			withoutBody((*Server).cancelLegacyDestruction)),
	}
}
