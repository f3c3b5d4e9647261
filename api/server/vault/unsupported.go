package vault

import (
	"net/http"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
)

// Reasons that several calls and options share.
const (
	reasonExport   = "keys never leave the appliance; an operator can use 'cryptoserve backup create' for disaster recovery"
	reasonImport   = "an administrator can import Vault key backups with 'cryptoserve vault import FILE'"
	reasonWrapping = "responses cannot be wrapped; request the value directly"
	reasonTokens   = "an administrator issues and revokes the tokens of an application with the cryptoserve CLI"
	reasonLogin    = "log in with approle, cert, jwt or kubernetes, and manage credentials with the cryptoserve CLI"
	reasonPolicies = "permissions are the grants of an application; manage them with the cryptoserve CLI"
)

// unsupportedCalls lists the Vault calls that the adapter rejects with status 400. The first match applies, and only if
// no supported route matches.
var unsupportedCalls = []struct{ path, reason string }{
	{"{transit}/export/{path...}", reasonExport},
	{"{transit}/byok-export/{path...}", reasonExport},
	{"{transit}/backup/{path...}", reasonExport},
	{"{transit}/restore/{path...}", reasonImport},
	{"{transit}/datakey/{arg}/{name}", "send POST to datakey/plaintext or datakey/wrapped"},
	{"{transit}/wrapping_key", reasonImport},
	{"{transit}/keys/{name}/import", reasonImport},
	{"{transit}/keys/{name}/import_version", reasonImport},
	{"{transit}/keys/{name}/csr", "create the request on the client, and sign it with the sign endpoint"},
	{"{transit}/keys/{name}/set-certificate", "certificates are not stored with keys"},
	{"{transit}/cmac/{path...}", "use the hmac endpoint"},
	{"auth/token/{path...}", reasonTokens},
	{"auth/{path...}", reasonLogin},
	{"sys/auth/{path...}", reasonLogin},
	{"sys/wrapping/{path...}", reasonWrapping},
	{"sys/policy/{path...}", reasonPolicies},
	{"sys/policies/{path...}", reasonPolicies},
	{"sys/mounts/{path...}", "set transit mounts in the cluster settings, and have an owner create KV mounts with " +
		"'cryptoserve secret store create NAME'"},
	{"sys/leases/{path...}", "no secret has a lease"},
	{"sys/{path...}", "administer the appliance with the cryptoserve CLI or the console"},
}

// unsupportedHeaders lists the request headers that must not be ignored.
var unsupportedHeaders = []struct{ key, name, reason string }{
	{"X-Vault-Wrap-Ttl", "X-Vault-Wrap-TTL", reasonWrapping},
	{"X-Vault-Mfa", "X-Vault-MFA", "applications authenticate with a single credential"},
	{"X-Vault-Policy-Override", "X-Vault-Policy-Override", "policies cannot be overridden"},
	{"X-Vault-Inline-Auth-Path", "X-Vault-Inline-Auth-Path", "log in first, and send the token"},
}

var errNoRoute = WithStatus(http.StatusNotFound, fault.New(fault.NotFound, "vault.route",
	"unsupported path or method; the appliance serves transit and KV, so check the mount name and the path"))

var errNoMethod = WithStatus(http.StatusMethodNotAllowed, fault.New(fault.NotFound, "vault.route",
	"unsupported operation; this path needs another HTTP method"))

// warningKVPath accompanies errKVPath, because Vault's Go client and CLI drop the errors of a read with status 404.
const warningKVPath = "Invalid path for a versioned K/V secrets engine. Use MOUNT/data/PATH for a value and " +
	"MOUNT/metadata/PATH for a list, or the 'vault kv' commands"

var errKVPath = WithStatus(http.StatusNotFound, fault.New(fault.NotFound, "vault.route",
	"unsupported path or method for KV version 2; use MOUNT/data/PATH for a value and MOUNT/metadata/PATH for a list"))

// rejectUnknown responds to a request that no other route matches.
func (a *Adapter) rejectUnknown(r *Request) error {
	for _, method := range []string{http.MethodGet, http.MethodPost, MethodList} {
		if route, _ := a.match(method, pathOf(r.HTTP)); !route.Unsupported && !route.InStore() {
			return errNoMethod
		}
	}
	return errNoRoute
}

func unsupportedRoutes() (routes []Route) {
	reject := func(path string, public bool, err error) {
		routes = append(routes, Route{
			Path: path, Action: rbac.Request, Public: public, Unsupported: true,
			Handle: func(*Adapter, *Request) error { return err },
		})
	}
	reject("sys/health", true, errNoMethod)
	reject("{mount}/config", false, errNoMethod)
	reject("{mount}/{path...}", false, errKVPath)
	for _, c := range unsupportedCalls {
		// Transit calls are authenticated, so that the audit log shows who tried to export a key.
		reject(c.path, c.path[0] != '{', fault.New(fault.Malformed, "vault.route", "this call is not supported: "+c.reason))
	}
	return append(routes, Route{
		Path: "{path...}", Action: rbac.Request, Public: true, Unsupported: true, Handle: (*Adapter).rejectUnknown,
	})
}

func checkHeaders(h http.Header) error {
	for _, u := range unsupportedHeaders {
		for _, v := range h[u.key] {
			if v != "" && v != "0" && v != "false" {
				return codec.Malformed("the header " + u.name + " is not supported: " + u.reason)
			}
		}
	}
	return nil
}
