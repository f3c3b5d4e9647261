package main

import (
	"net/http"
	"testing"

	"cryptoserve/api/client"
)

// With --if-exists, a server that lacks the route must not make a revocation look successful.
func TestUnknownRouteIsNoMissingObject(t *testing.T) {
	for detail, want := range map[string]bool{"application not found": true, "there is no such route": false} {
		err := &client.Error{Status: http.StatusNotFound, Code: "not-found", Detail: detail}
		if got := isMissing(err); got != want {
			t.Errorf("%s: isMissing = %t, want %t", detail, got, want)
		}
	}
}
