package api

import (
	"net/http"

	"cryptoserve/engine/access/rights"
)

// reading returns a row that lists or shows records.
func reading(l Limits, path string, action rights.Action, handle handler) route {
	return route{method: http.MethodGet, path: path, action: action, access: subjects, timeout: l.ChangeTimeout, handle: handle}
}

// changing returns a row that changes records.
func changing(l Limits, method, path string, action rights.Action, handle handler) route {
	return route{
		method: method, path: path, action: action, access: subjects, bodyBytes: l.BodyBytes, timeout: l.ChangeTimeout, handle: handle,
	}
}

// ending returns a row that deletes something and takes no body.
func ending(l Limits, path string, action rights.Action, handle handler) route {
	return route{method: http.MethodDelete, path: path, action: action, access: subjects, timeout: l.ChangeTimeout, handle: handle}
}

// listRow returns a row that answers with a list, whose query its handler reads with page.
func listRow(l Limits, path string, action rights.Action, handle handler) route {
	r := reading(l, path, action, handle)
	r.query = true
	return r
}

// withKey returns a row that makes or brings a key, which takes longer than other changes.
func withKey(l Limits, path string, action rights.Action, handle handler) route {
	r := changing(l, http.MethodPost, path, action, handle)
	r.timeout = l.KeyTimeout
	return r
}

// secretly marks the answer of a row as a secret.
func secretly(r route) route {
	r.secretAnswer = true
	return r
}

// orStream lets a row also take a stream.
func orStream(r route, action rights.Action, handle handler) route {
	r.stream = &route{
		method: r.method, path: r.path, action: action, access: r.access, query: true, handle: handle, streams: true,
	}
	return r
}
