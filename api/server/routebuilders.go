package server

import (
	"net/http"

	"cryptoserve/engine/access/rbac"
)

// getRoute returns a GET route that reads records.
func getRoute(l Limits, path string, action rbac.Action, handle handler) route {
	return route{
		method: http.MethodGet, path: path, action: action, access: accessAuthenticated, timeout: l.ChangeTimeout,
		handle: handle,
	}
}

// writeRoute returns a route that modifies records.
func writeRoute(l Limits, method, path string, action rbac.Action, handle handler) route {
	return route{
		method: method, path: path, action: action, access: accessAuthenticated, bodyBytes: l.BodyBytes,
		timeout: l.ChangeTimeout, handle: handle,
	}
}

// deleteRoute returns a DELETE route that takes no body.
func deleteRoute(l Limits, path string, action rbac.Action, handle handler) route {
	return route{
		method: http.MethodDelete, path: path, action: action, access: accessAuthenticated, timeout: l.ChangeTimeout,
		handle: handle,
	}
}

// listRoute returns a GET route whose handler reads the query, usually with parsePage.
func listRoute(l Limits, path string, action rbac.Action, handle handler) route {
	r := getRoute(l, path, action, handle)
	r.query = true
	return r
}

// keygenRoute returns a route that generates or imports a key, which takes longer than other writes.
func keygenRoute(l Limits, path string, action rbac.Action, handle handler) route {
	r := writeRoute(l, http.MethodPost, path, action, handle)
	r.timeout = l.KeyTimeout
	return r
}

// withSecretResponse marks a route's response as secret, so that its buffer is zeroized before reuse.
func withSecretResponse(r route) route {
	r.secretResponse = true
	return r
}

// withStream lets a JSON route also accept a streamed body (application/octet-stream). Streamed requests use the given
// handler and audit action.
func withStream(r route, action rbac.Action, handle handler) route {
	r.stream = &route{
		method: r.method, path: r.path, action: action, access: r.access, query: true, handle: handle, streams: true,
	}
	return r
}

// cryptoRoute returns the route of a cryptographic operation.
func cryptoRoute(name string, action rbac.Action, bodyBytes int64, handle handler) route {
	return route{
		method: http.MethodPost, path: "/api/v1/crypto/" + name, action: action, access: accessAuthenticated,
		bodyBytes: bodyBytes + overheadBytes(action), handle: handle,
	}
}

// overheadBytes returns the additional body size for an action whose request holds the result of another request.
// Without it, the largest plaintexts would encrypt to ciphertexts that are too large to send back.
func overheadBytes(action rbac.Action) int64 {
	switch action {
	case rbac.Decrypt, rbac.DecryptBatch, rbac.Rewrap, rbac.RewrapBatch, rbac.KeyDecrypt, rbac.Verify, rbac.VerifyMAC:
		return 16 << 10 // more than any ciphertext header or signature in base64
	default:
		return 0
	}
}
