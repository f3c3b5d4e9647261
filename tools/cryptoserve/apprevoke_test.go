package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

func TestIncidentThatKeepsAKeyFailsUnlessItDisables(t *testing.T) {
	const id = "app_shop_0123456789abcdef"
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body any = wire.Application{ID: id, CertificateKey: "pinned"}
		if r.Method == http.MethodPost {
			body = wire.IncidentPlan{ID: id, Done: true, Stays: []wire.IncidentItem{{What: "client certificates"}}}
		}
		writeResponse(w, http.StatusOK, "application/json", body)
	}))
	defer server.Close()

	code, out := runAgainst(t, server, server.Certificate(), "incident", "application", id, "--yes")
	if code == 0 || !strings.Contains(out, "app disable") {
		t.Errorf("got exit code %d, want a failure that recommends disabling:\n%s", code, out)
	}

	code, out = runAgainst(t, server, server.Certificate(), "incident", "application", id, "--yes", "--disable")
	if code != 0 || !strings.Contains(out, "client certificates") {
		t.Errorf("with --disable: got exit code %d, want 0 and the remaining certificate:\n%s", code, out)
	}
}
