package api

import (
	"net/http"
	"slices"
	"time"

	"cryptoserve/engine/access/rights"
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
	action rights.Action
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
	notFoundRoute         = route{action: rights.Request, access: accessPublic, handle: (*Server).notFound}
	methodNotAllowedRoute = route{action: rights.Request, access: accessPublic, handle: (*Server).methodNotAllowed}
)

// routes returns the route table. Each row is an operation of openapi.yaml, and the other way round.
func routes(l Limits) []route {
	return slices.Concat(dataRoutes(l), keyUseRoutes(l), computeRoutes(l), managementRoutes(l),
		tenantRoutes(l), applicationRoutes(l), accountRoutes(l), policyRoutes(l), lifecycleRoutes(l), settingsRoutes(l),
		clusterRoutes(l), backupRoutes(l), incidentRoutes(l), planRoutes(l),
		auditRoutes(l), auditProofRoutes(l), auditHoldRoutes(l), []route{
			{
				method: http.MethodPost, path: "/api/v1/auth/refresh", action: rights.RefreshToken,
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
	encrypt := withStream(cryptoRoute("encrypt", rights.Encrypt, limit, (*Server).encrypt), rights.EncryptStream,
		(*Server).encryptStream)
	decrypt := withSecretResponse(cryptoRoute("decrypt", rights.Decrypt, limit, (*Server).decrypt))
	decrypt = withStream(decrypt, rights.DecryptStream, (*Server).decryptStream)
	return []route{
		encrypt,
		decrypt,
		cryptoRoute("rewrap", rights.Rewrap, limit, (*Server).rewrap),
		cryptoRoute("batch/encrypt", rights.EncryptBatch, limit, (*Server).encryptBatch),
		withSecretResponse(cryptoRoute("batch/decrypt", rights.DecryptBatch, limit, (*Server).decryptBatch)),
		cryptoRoute("batch/rewrap", rights.RewrapBatch, limit, (*Server).rewrapBatch),
		withSecretResponse(cryptoRoute("datakey", rights.DataKey, limit, (*Server).dataKey)),
		cryptoRoute("datakey/wrapped", rights.DataKeyWrapped, limit, (*Server).dataKeyWrapped),
		withSecretResponse(cryptoRoute("message-key", rights.MessageKey, l.BodyBytes, withBody((*Server).messageKey))),
		withSecretResponse(cryptoRoute("message-key/open", rights.OpenMessageKey, l.BodyBytes,
			withBody((*Server).openMessageKey))),
	}
}

// keyUseRoutes work with key objects.
func keyUseRoutes(l Limits) []route {
	limit := l.CryptoBodyBytes
	return []route{
		cryptoRoute("sign", rights.Sign, limit, withBody((*Server).sign)),
		cryptoRoute("verify", rights.Verify, limit, withBody((*Server).verify)),
		cryptoRoute("mac", rights.MAC, limit, withBody((*Server).mac)),
		cryptoRoute("mac/verify", rights.VerifyMAC, limit, withBody((*Server).verifyMAC)),
		withSecretResponse(cryptoRoute("kem/encapsulate", rights.Encapsulate, l.BodyBytes,
			withBody((*Server).encapsulate))),
		withSecretResponse(cryptoRoute("kem/decapsulate", rights.Decapsulate, l.BodyBytes,
			withBody((*Server).decapsulate))),
		withSecretResponse(cryptoRoute("agree", rights.Agree, l.BodyBytes, withBody((*Server).agree))),
		cryptoRoute("key/encrypt", rights.KeyEncrypt, limit, withBody((*Server).keyEncrypt)),
		withSecretResponse(cryptoRoute("key/decrypt", rights.KeyDecrypt, limit, withBody((*Server).keyDecrypt))),
	}
}

// computeRoutes compute with what the request holds.
func computeRoutes(l Limits) []route {
	return []route{
		cryptoRoute("hash", rights.Hash, l.CryptoBodyBytes, withBody((*Server).hash)),
		withSecretResponse(cryptoRoute("kdf", rights.DeriveKey, l.BodyBytes, withBody((*Server).deriveKey))),
		withSecretResponse(cryptoRoute("random", rights.Random, l.BodyBytes, withBody((*Server).random))),
		cryptoRoute("password/hash", rights.HashPassword, l.BodyBytes, (*Server).hashPassword),
		cryptoRoute("password/verify", rights.VerifyPassword, l.BodyBytes, (*Server).verifyPassword),
	}
}

// managementRoutes list and change what there is.
func managementRoutes(l Limits) []route {
	imports := func(r route) route {
		r.bodyBytes = l.ImportBodyBytes
		return r
	}
	public := getRoute(l, keysPath+"/:key/public", rights.ReadKey, (*Server).getPublicKey)
	public.query = true
	return []route{
		getRoute(l, "/api/v1/algorithms", rights.ListAlgorithms, (*Server).listAlgorithms),
		getRoute(l, "/api/v1/system/fips", rights.ReadFIPS, (*Server).getFIPSStatus),
		getRoute(l, "/api/v1/overview", rights.ReadOverview, (*Server).getOverview),
		listRoute(l, contextsPath, rights.ListContexts, (*Server).listContexts),
		writeRoute(l, http.MethodPost, contextsPath, rights.CreateContext, withBody((*Server).createContext)),
		writeRoute(l, http.MethodPost, contextsPath+"/:context/rotate", rights.RotateContext,
			withoutBody((*Server).rotateContext)),
		listRoute(l, keysPath, rights.ListKeys, (*Server).listKeys),
		keygenRoute(l, keysPath, rights.CreateKey, withBody((*Server).createKey)),
		getRoute(l, keysPath+"/:key", rights.ReadKey, (*Server).getKey),
		public,
		keygenRoute(l, keysPath+"/:key/rotate", rights.RotateKey, withoutBody((*Server).rotateKey)),
		writeRoute(l, http.MethodPost, keysPath+"/:key/disable", rights.DisableKey, setKeyDisabled(true)),
		writeRoute(l, http.MethodPost, keysPath+"/:key/enable", rights.EnableKey, setKeyDisabled(false)),
		listRoute(l, importsPath, rights.ListImports, (*Server).listImports),
		deleteRoute(l, importsPath+"/:import", rights.DropImport, (*Server).deleteImport),
		keygenRoute(l, importsPath, rights.CreateImport, withOptionalBody((*Server).createImport)),
		imports(keygenRoute(l, importsPath+"/:import", rights.ImportKey, withBody((*Server).importKey))),
		imports(keygenRoute(l, legacyPath, rights.ImportLegacy, withBody((*Server).importLegacy))),
		getRoute(l, legacyPath, rights.ListVersions, (*Server).listLegacyImports),
		keygenRoute(l, legacyPath+"/:master/destroy", rights.DestroyVersion, withBody((*Server).destroyLegacy)),
		keygenRoute(l, legacyPath+"/:master/cancel-destroy", rights.CancelDestruction,
			withoutBody((*Server).cancelLegacyDestruction)),
	}
}
